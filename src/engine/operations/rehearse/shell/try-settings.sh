# Runs a server's program as its user and without a network, and prints the end of its output. The input is shell code
# that exports its variables and sets the command as the arguments, which keeps both out of the list of processes.
. ./room.sh
isolated timeout 10 true 2>/dev/null || skip no-namespace
{ command=$(cat) && output=$(mktemp) && cd /; } || skip no-room
trap 'rm -f "$output"' EXIT
# A file does not wait for the children that a wrapper may leave behind, as a pipe would.
(eval "$command" && isolated timeout -s KILL 30 "$@") </dev/null >"$output" 2>&1
tail -c 16384 "$output"
