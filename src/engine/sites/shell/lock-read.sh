# Prints the holder of this host's lock, if there is one.
. ./lock-common.sh
for lock in "$base"/held.*; do
  if is_held "$lock"; then exec cat "$lock/holder"; fi
done
