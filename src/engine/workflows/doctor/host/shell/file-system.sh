# Prints the first of the given directories that exists, the figures of its file system, and its device.
for directory; do
  if [ -d "$directory" ]; then printf '%s\0' "$directory" "$(stat -f -c '%t %S %b %a %c %d' -- "$directory")" \
    "$(stat -L -c %d -- "$directory")"; exit; fi
done
