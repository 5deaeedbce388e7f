# Shared by the scripts of a copy in a pod or a container of its own. They need BusyBox.

# Prints the interfaces that are up, except for the loopback.
list_ways_out() {
  for flags in /sys/class/net/*/flags; do
    name=${flags%/flags}
    name=${name##*/}
    if ! read -r value <"$flags" || [ $((value & 1)) = 1 ]; then [ "$name" = lo ] || printf '%s ' "$name"; fi
  done
}
