# Prints batches of file names, each followed by their owners and modes and by an empty field.
# Takes the most entries to list, the directory, and the names in it that count. Without names, all count.
left=$1
shift
walk() {
  for entry; do
    shift
    case $entry in */lost+found | */.raft-inspector | */.raft-inspector-*) continue ;; esac
    if [ "$left" -gt 0 ] && [ -e "$entry" ] && [ ! -L "$entry" ]; then left=$((left - 1)); set -- "$@" "$entry"; fi
  done
  [ $# -gt 0 ] || return 0
  printf '%s\0' "$@" "$(stat -c '%u %f' -- "$@")" ''
  for entry; do if [ -d "$entry" ]; then walk "$entry"/* "$entry"/.[!.]*; fi; done
}
[ -d "$1" ] || exit 0
cd -- "$1" || exit 1
printf '%s\0' . "$(stat -c '%u %f' .)" ''
shift
if [ $# -gt 0 ]; then walk "$@"; else walk ./* ./.[!.]*; fi
