# Prints the end of a unit's journal. Takes the unit, the two numbers of last_lines, and optionally a time to begin at.
. ./log-tail.sh
unit=$1 since=$4
read_log() { journalctl --no-pager --quiet --all -o cat -n "$1" ${since:+"--since=@$since"} -u "$unit"; }
last_lines "$2" "$3" read_log
