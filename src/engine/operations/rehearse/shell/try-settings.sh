# Runs a server's program as its user, and prints its exit code and the end of its output. It has no network, unless the
# third argument is "check". The input is shell code that exports its variables, writes further files into the directory
# $files, and sets the command as the arguments, which keeps all of that out of the list of processes.
. ./room.sh
confined() {
  if [ "$mode" != check ]; then isolated "$@"
  elif [ "${owner%:*}" = "$(id -u)" ]; then "$@"
  else setpriv --reuid "${owner%:*}" --regid "${owner#*:}" --clear-groups "$@"
  fi
}
mode=$3
confined timeout 10 true 2>/dev/null || skip no-namespace
{ command=$(cat) && output=$(mktemp) && files=$(mktemp -d) && cd /; } || skip no-room
trap 'rm -rf "$output" "$files"' EXIT
# A file does not wait for the children that a wrapper may leave behind, as a pipe would.
(
  { eval "$command" && chown -R "$owner" "$files"; } || skip no-room
  confined timeout -s KILL 30 "$@" </dev/null >"$output" 2>&1
  printf 'exit\t%s\n' "$?"
)
tail -c 65536 "$output"
