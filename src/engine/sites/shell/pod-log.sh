# Prints the end of a pod's log. Takes the arguments of pod-find-log.sh, and the two numbers of last_lines.
. ./pod-find-log.sh
. ./log-tail.sh
read_log() { tail -n "$1" "$log"; }
[ -n "$log" ] && last_lines "$4" "$5" read_log | tail -c 262144
