# Prints the end of a container's log. Takes the engine, the container, the two numbers of last_lines, and optionally a
# time to begin at.
. ./log-tail.sh
engine=$1 container=$2 since=$5
read_log() { "$engine" logs "--tail=$1" ${since:+"--since=$since"} "$container" 2>&1; }
last_lines "$3" "$4" read_log
