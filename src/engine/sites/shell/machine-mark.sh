# Prints one line: what names the installation and the hardware, a tab, and the addresses of the network cards.
# Only a machine without cards, such as a system container, is known by its virtual links, which may not last.
mark_machine() {
  system='' cards='' links=''
  for file in /etc/machine-id /sys/class/dmi/id/product_uuid; do
    if read -r word < "$file"; then system="$system$word "; fi
  done
  for link in /sys/class/net/*; do
    read -r word < "$link/address" || continue
    if [ -e "$link/device" ]; then cards="$cards $word"; else links="$links $word"; fi
  done
  printf '%s\t%s\n' "$system" "${cards:-$links}"
} 2>/dev/null
mark_machine
