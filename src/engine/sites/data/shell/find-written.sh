# Prints the first of the files that was written after the last step of a change. Both times are those of this host.
# Takes the data directory, the name of the change's journal, and the files.
. ./common.sh
find_journal "$1" "$2"
shift 2
for file; do
  for note in "$journal" "$journal"/*; do
    # shellcheck disable=SC3013 # dash and BusyBox have -nt.
    [ "$file" -nt "$note" ] || continue 2
  done
  printf '%s\n' "$file"
  break
done
