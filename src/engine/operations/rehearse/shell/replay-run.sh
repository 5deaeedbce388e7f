# Runs the server's program in the copy until it ends, and prints the end of its output. Further arguments: the installed
# program, the pid of the running server, the time limit in seconds, and the arguments of the program.
. ./room.sh
program=$3 pid=$4 seconds=$5
shift 5
enter_room
if [ -z "$program" ]; then
  program=$PWD/program
  cat "/proc/$pid/exe" >program && chmod 755 program || exit
fi
umask 077
# shellcheck disable=SC2016 # The inner shell expands these.
isolated timeout -s KILL "$seconds" sh -c 'cd run && exec env -i "$@"' sh "$program" "$@" </dev/null >log 2>&1
tail -n 20 log
