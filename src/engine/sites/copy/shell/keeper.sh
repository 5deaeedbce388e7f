# Keeps a copy for as long as the operator's process is heard, and carries its connections to the copy's loopback. All of
# them share the input and the output of this script, because sshd allows few sessions, and each costs a login.
# The script that includes this one defines `start` and `find_danger`, and calls `keep` in a private directory.
#
# The lines of the input:
#   ping                         only shows that the process is there
#   directory PATH               PATH is below $files
#   file BYTES PATH              makes a file of zeros
#   put BYTES BLOCK PATH         is followed by that many bytes, which go to a block of 64 KiB and those after it
#   start
#   open ID PORT, send ID TEXT, close ID      TEXT has the escapes of printf %b
#   fetch ID PATH, hash ID PATH  answer like a connection, with a file or its SHA-256
# The lines of the output are `ready`, `started`, `data ID BASE64`, `closed ID`, `ended CODE` and `failed REASON`. They
# are short, so that each is written in one piece. The ID of the server's log is 0.

fail() { printf 'failed %s\n' "$1"; exit 1; }

emit() {
  while text=$(dd bs=65536 count=1 2>/dev/null | base64 -w 960) && [ -n "$text" ]; do
    for line in $text; do echo "data $1 $line"; done
  done
  echo "closed $1"
}

# It closes its output when the server does, and reads all of its input, so that `send` never waits for a lost reader.
connect() {
  # shellcheck disable=SC2016 # The inner shell expands these.
  ! command -v bash >/dev/null || exec bash --norc -c '
    exec 3<>"/dev/tcp/127.0.0.1/$1" && { cat <&3 & }
    exec >/dev/null
    cat >&3 || cat
    kill $!' bash "$1"
  nc 127.0.0.1 "$1"
  exec cat >/dev/null
}

# The input of a connection ends with the process that holds its pipe open.
open_connection() {
  mkfifo "$1" || fail 'no further connection could be opened'
  # shellcheck disable=SC2094 # Both ends of the pipe are opened.
  exec 6<>"$1" 7<"$1"
  sleep 2147483647 >/dev/null 7<&- &
  eval "holder_$1=$!"
  exec 6>&-
  connect "$2" <&7 2>/dev/null | emit "$1" 7<&- &
  exec 7<&-
}

close_connection() {
  eval "kill \$holder_$1; unset holder_$1"
  rm -f "$1"
  # The shell forgets the jobs that it has reported.
  jobs >/dev/null
}

# shellcheck disable=SC2002 # A redirection from a missing file would leave the request without an answer.
serve() {
  files=$1
  shift
  echo ready
  while read -r verb a b c; do
    : >heard
    case $verb in
      directory) mkdir "$files/$a" || fail 'its files could not be written' ;;
      file) dd of="$files/$b" bs=1 seek="$a" count=0 </dev/null || fail 'its files could not be written' ;;
      put)
        dd of="$files/$c" ibs="$a" obs=65536 seek="$b" count=1 iflag=fullblock conv=notrunc ||
          fail 'there was no room for its files'
        ;;
      start) start "$@"; echo started ;;
      open) open_connection "$a" "$b" ;;
      send) printf %b "$b" 1<>"$a" ;;
      close) close_connection "$a" ;;
      fetch) cat "$files/$b" | emit "$a" & ;;
      hash) sha256sum "$files/$b" | emit "$a" & ;;
    esac
  done
}

# Fails when the input has been silent for half a minute, or when `find_danger` prints a reason.
watch() {
  silent=0
  while sleep 1; do
    if [ -e heard ]; then rm -f heard; silent=0; else silent=$((silent + 1)); fi
    [ "$silent" -lt 30 ] || fail 'this command was not heard for 30 s'
    danger=$(find_danger)
    [ -z "$danger" ] || fail "$danger"
  done
}

# Takes the directory for the files, and the arguments of `start`. Afterwards the caller has to end all processes.
keep() {
  umask 077
  exec 3<&0
  serve "$@" <&3 3<&- 2>/dev/null &
  serving=$!
  # The output may be blocked, so the end does not wait until the reason is written.
  { reason=$(watch); printf '%s\n' "$reason" & sleep 1; kill -9 "$serving"; } 3<&- 2>/dev/null &
  exec 3<&-
  wait "$serving" 2>/dev/null
}
