# The memory of the machine, for a copy that shares it with a real server.

# Prints a field of /proc/meminfo, in KiB.
memory() {
  while read -r name value _; do
    [ "$name" != "$1:" ] || echo "$value"
  done </proc/meminfo
}

# shellcheck disable=SC2154 # The script that keeps a copy sets the reserve, in KiB.
find_danger() {
  [ "$(memory MemAvailable)" -ge "$reserve" ] || echo 'the host was running out of memory'
}
