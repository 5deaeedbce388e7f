# Prints who runs the server of a host, and what else uses its network, one fact on each line. Takes the server's own
# systemd unit, if any.
. ./place.sh
. ./unit-processes.sh
! has_remains || echo remains yes
if [ -n "$1" ]; then
  systemctl show -p User -p DynamicUser -p PrivateNetwork -p NetworkNamespacePath -p ActiveState -- "$1" | tr = ' '
  # With these prefixes, a command keeps the rights of root.
  ! systemctl cat -- "$1" | grep -q '^ *ExecStart *= *[-@:]*[+!]' || echo privileged yes
  list_unit_processes "$1" | while read -r pid; do printf 'inside %s\nleft %s\n' "$pid" "$pid"; done
  user=$(systemctl show -p User -- "$1")
  if [ "$user" != User= ] && uid=$(id -u -- "${user#*=}" 2>/dev/null); then
    echo account "$uid" "$(id -g -- "${user#*=}")"
    grep -l "^Uid:.${uid}[[:space:]]" /proc/[0-9]*/status 2>/dev/null | tr -dc '0-9\n' | while read -r pid; do
      echo owned "$pid"
    done
  fi
fi
! has setpriv || echo has setpriv
if has ss; then
  echo has ss
  # The listeners come first, because a busy host has more connections than are read.
  { ss -n -p -t -u -w -l && ss -n -p -t -u -w; } | head -n 5000 | while IFS= read -r line; do
    printf 'socket %s\n' "$line"
  done
fi
# A server that keeps failing has a new process by now.
[ -z "$1" ] || list_unit_processes "$1" | while read -r pid; do echo inside "$pid"; done
echo containers "$(ip -o link show type veth 2>/dev/null | grep -c -e ' master ' -e ': cali' -e ': lxc')"
! grep -r -q -E '^[[:space:]]*(vrrp_script|vrrp_track_process)' /etc/keepalived 2>/dev/null || echo tracks keepalived
