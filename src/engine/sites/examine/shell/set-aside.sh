# Prints the size in KiB and the path of each of the given directories that exists.
for directory; do
  [ -d "$directory" ] || continue
  size=$(du -sk -- "$directory" 2>/dev/null)
  printf '%s\0' "${size%%[!0-9]*}" "$directory"
done
