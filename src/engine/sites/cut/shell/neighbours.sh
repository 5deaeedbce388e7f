# Prints who runs the server of a host, and what else uses its network, one fact on each line. Takes the server's own
# systemd unit, if any.
. ./place.sh
. ./unit-processes.sh
! has_remains || echo remains yes
if [ -n "$1" ]; then
  systemctl show -p User,DynamicUser,PrivateNetwork,NetworkNamespacePath,NeedDaemonReload,NoNewPrivileges,MainPID,ControlPID \
    -- "$1" | tr '=' ' '
  start=$(systemctl show -p ExecStart -- "$1")
  printf 'start %s\n' "$start"
  start=${start#*path=}
  start=${start%% ;*}
  # Such a program may start the server under any user.
  case $(head -c 80 -- "$start" 2>/dev/null | tr -d '\0' | head -n 1) in '#!'*sh | '#!'*sh\ *) echo wrapper yes ;; esac
  [ ! -u "$start" ] || echo wrapper yes
  # With these prefixes, a command keeps the rights of root.
  systemctl cat -- "$1" | while IFS='= ' read -r key command; do
    [ "$key" != ExecStart ] || case ${command%%/*} in *[+!]*) echo privileged yes ;; esac
  done
  list_unit_processes "$1" | while read -r pid; do
    read -r stat <"/proc/$pid/stat" || continue
    stat=${stat##*) ? }
    echo child "$pid" "${stat%% *}"
  done 2>/dev/null
  user=$(systemctl show -p User -- "$1")
  if [ "$user" != User= ] && uid=$(id -u -- "${user#*=}" 2>/dev/null); then
    echo account "$uid" "$(id -g -- "${user#*=}")"
    for p in /proc/[0-9]*; do
      while read -r key real effective _; do
        [ "$key" = Uid: ] || continue
        case $uid in "$real" | "$effective") echo owned "${p#/proc/}" ;; esac
        break
      done <"$p/status"
    done 2>/dev/null
  fi
fi
! has setpriv || echo has setpriv
if has ss; then
  echo has ss
  # The listeners come first, because a busy host has more connections than are read.
  { ss -n -p -e -t -u -w -l && ss -n -p -e -t -u -w; } | head -n 5000 | while IFS= read -r line; do
    printf 'socket %s\n' "$line"
  done
fi
# A server that keeps failing has a new process by now.
if [ -n "$1" ]; then
  list_unit_processes "$1" | while read -r pid; do echo inside "$pid"; done
  systemctl show -p MainPID,ControlPID -- "$1" | tr '=' ' '
fi
ip -o link show type veth 2>/dev/null | while read -r _ link rest; do
  case "$link $rest" in cali* | lxc* | *' master '*) echo container "$link" ;; esac
done
cat /etc/keepalived/*.conf /etc/keepalived/*/* 2>/dev/null | while read -r word _; do
  case $word in vrrp_script | vrrp_track_process) echo tracks keepalived ;; esac
done
