# Prints the mark of the machine, and then the name and the content of each file of a record. A zero byte follows each.
# Takes the name of the record, and the limit in bytes for a file.
. ./state.sh
. ./machine-mark.sh
printf '\0'
for file in "$state/changes/$1"/*.json; do
  [ -f "$file" ] || continue
  printf '%s\0' "${file##*/}"
  head -c "$2" -- "$file" | tr -d '\000' || exit
  printf '\0'
done
