# Kills what a stopped unit has left behind, and fails unless all of it is gone. Takes the unit.
. ./unit-processes.sh
for _ in $(seq 50); do
  pids=$(list_unit_processes "$1") || exit
  [ -n "$pids" ] || exit 0
  # shellcheck disable=SC2086 # These are numbers.
  kill -s KILL $pids 2>/dev/null
  sleep 0.2
done
# shellcheck disable=SC2086
echo "the processes" $pids "of $1 do not end" >&2
exit 1
