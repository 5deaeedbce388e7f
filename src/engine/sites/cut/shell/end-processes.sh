# Kills what a stopped unit has left behind, and fails unless all of it is gone. Takes the unit.
. ./unit-processes.sh
for _ in 1 2 3 4 5 6 7 8 9 10; do
  pids=$(list_unit_processes "$1") || exit
  [ -n "$pids" ] || exit 0
  # shellcheck disable=SC2086 # These are numbers.
  kill -s KILL $pids 2>/dev/null
  sleep 1
done
# shellcheck disable=SC2086
echo "the processes" $pids "of $1 do not end" >&2
exit 1
