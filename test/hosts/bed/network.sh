#!/bin/sh
# Holds one bed: a bridge without a route out, and a pid namespace that contains all machines, so that they end with it.
# It ends after SECONDS, or with "stdin" also when its input is closed, and then removes the directory and the cgroup.
# Usage: network.sh DIRECTORY CGROUP SECONDS stdin|timer
set -eu
if [ "$1" = inside ]; then
  # /proc is still that of the real machine, so this is the pid by which the tests know this process.
  read -r pid _ </proc/self/stat
  ip link add bridge0 type bridge
  ip link set bridge0 up
  echo "$pid" >"$2/pid"
  if [ "$5" = stdin ]; then exec timeout --foreground "$4" cat; else exec timeout --foreground "$4" sleep "$4"; fi
fi

trap '' HUP INT TERM PIPE
env --default-signal unshare --mount --net --pid --fork --kill-child sh "$0" inside "$@" || true
if [ -n "$2" ]; then
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    [ -d "$2" ] || break
    find "$2" -depth -type d -exec rmdir {} + || sleep 0.2
  done
fi
rm -rf --one-file-system "$1"
