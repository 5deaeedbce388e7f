# Deletes what the changes of one restore drill have kept. Arguments: the data directory, the beginning of the ids of the
# changes, and further paths to delete. A journal loses its steps first, so that no part of it is taken for a whole.
. ./common.sh
root=$1 run=$2
shift 2
set -e
rm -rf -- "$root$WORK-replay" "$root/$WORK-replay" "$@"
for kind in change undo; do
  for work in "$root/$WORK" "$root$WORK" "$root"/*/"$WORK"-* "$root"/*/*/"$WORK"-*; do
    [ -d "$work" ] || continue
    [ ! -L "$work" ] || refuse link "$work"
    for kept in "$work/$kind-$run"-*; do
      exists "$kept" || continue
      [ -L "$kept" ] || rm -f -- "$kept/steps"
      rm -rf -- "$kept"
    done
  done
done
for mark in "$root"/*/"$WORK-$run"; do
  exists "$mark" || continue
  rm -f -- "$mark"
  rmdir -- "${mark%/*}" 2>/dev/null || true
done
rmdir -- "$root/$WORK" "$root$WORK" "$root"/*/"$WORK"-* "$root"/*/*/"$WORK"-* 2>/dev/null || true
[ ! -d "$root" ] || sync "$root"
