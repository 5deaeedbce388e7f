# Prints the ids of the processes in the control group of a unit. With KillMode=process, they outlive its server, and
# systemd then no longer shows that group.
list_unit_processes() {
  slice=$(systemctl show -p Slice -- "$1") && id=$(systemctl show -p Id -- "$1") || return
  [ "$slice" != Slice= ] || return 0
  group=$(systemctl show -p ControlGroup -- "${slice#*=}") || return
  [ "$group" != ControlGroup= ] || return 0
  group=${group#*=}
  group=${group%/}/${id#*=}
  for p in /proc/[0-9]*; do
    while IFS= read -r line; do
      case $line in *":$group" | *":$group/"*) ;; *) continue ;; esac
      # A process that has ended only waits for its parent.
      read -r stat <"$p/stat" && case ${stat##*) } in [ZX]*) ;; *) echo "${p#/proc/}" ;; esac
      break
    done <"$p/cgroup"
  done 2>/dev/null
  return 0
}
