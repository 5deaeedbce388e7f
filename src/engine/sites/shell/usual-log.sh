# Prints the end of a program's log in /var/log. Takes the name of the program, and the two numbers of last_lines.
. ./log-tail.sh
read_log() { tail -c "$(($1 * 256 + 65536))" -- "$log" | tail -n "$1"; }
for log in "/var/log/$1.log" "/var/log/$1/$1.log"; do
  [ ! -f "$log" ] || { last_lines "$2" "$3" read_log; break; }
done
