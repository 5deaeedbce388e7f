# Prints the end of the output of a launched command. Takes its name, and the two numbers of last_lines.
. ./state.sh
. ./log-tail.sh
log=$state/$1.log
read_log() { tail -c "$(($1 * 256 + 65536))" -- "$log" 2>/dev/null | tail -n "$1"; }
last_lines "$2" "$3" read_log
