# Marks the directories of the copy of a restore drill, so that one that is replaced by hand can be told from them.
# Arguments: the data directory, the id of the drill, and the directories to mark. Without any, it prints the marks
# that are missing.
. ./common.sh
root=$1 run=$2
# The list has to last as long as the journals of the drill.
list=$root/$WORK/change-$run-marks/list
for own in "$root$WORK/change-$run"-*; do [ ! -d "$own" ] || list=$root$WORK/change-$run-marks/list; done
shift 2
set -e
if [ $# = 0 ]; then
  [ -f "$list" ] || exit 0
  while read -r directory; do exists "$root/$directory/$WORK-$run" || echo "$directory"; done <"$list"
  exit 0
fi
for directory; do
  # The directory belongs to the server's user, whose link must not be followed.
  ln -sn -- "$run" "$root/$directory/$WORK-$run"
  sync "$root/$directory"
done
mkdir -p -- "${list%/*}"
printf '%s\n' "$@" >"$list"
sync "$list" "${list%/*}"
