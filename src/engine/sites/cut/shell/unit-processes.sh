# Prints the ids of the processes in the control group of a unit. With KillMode=process, they outlive its server.
list_unit_processes() {
  group=$(systemctl show -p ControlGroup -- "$1") || return
  group=${group#*=}
  [ -n "$group" ] || return 0
  grep -F -H -- ":$group" /proc/[0-9]*/cgroup 2>/dev/null | while IFS= read -r line; do
    case $line in *":$group" | *":$group/"*) ;; *) continue ;; esac
    line=${line#/proc/}
    pid=${line%%/*}
    # A process that has ended only waits for its parent.
    grep -q '^State:.[ZX]' "/proc/$pid/status" 2>/dev/null || echo "$pid"
  done | sort -u
}
