# The first process in the namespaces of a copy. When it ends in any way, the kernel ends the others. The files are in a
# tmpfs that only they have mounted, so those go too, and never reach a disk of the host.
# Takes the program, which is also open as descriptor 5, nothing, and its group. Further arguments: the size of the tmpfs
# in bytes, the KiB of memory that have to stay available, the directory of the files, and the arguments of the server.
. ./host-common.sh
. ./keeper.sh
program=$1 group=$3 size=$4 reserve=$5 root=/tmp/root directory=$6
shift 6
# shellcheck disable=SC3045 # dash and BusyBox have it.
ulimit -c 0

# All that the server sees of the host is read-only.
bind() { mount --bind "$1" "$root$2" && mount -o remount,bind,ro,nosuid "$root$2"; }
bind_directory() { [ ! -e "$1" ] || { mkdir -p "$root$1" && bind "$1" "$1"; }; }
bind_file() { : >"$root$2" && bind "$1" "$2"; }

make_root() {
  umask 022
  mount -t tmpfs -o "size=$size,mode=700,noswap" copy /tmp || mount -t tmpfs -o "size=$size,mode=700" copy /tmp || return
  mkdir -p /tmp/keeper /tmp/sys "$root/dev" "$root/proc" "$root/tmp" "$root$directory" || return
  chown -R "$user:$group" "$root" || return
  for each in /lib /lib64 /usr/lib /usr/lib64 /nix/store; do bind_directory "$each" || return; done
  bind_file /dev/null /dev/null && bind_file /dev/urandom /dev/urandom || return
  bind_file "$(command -v setpriv)" /setpriv && mount -t proc -o ro proc "$root/proc" || return
  # Under this name, no script of the host takes it for the real server.
  case $program in
    /proc/* | /tmp/*) cat <&5 >"$root/backup-copy" && chmod 755 "$root/backup-copy" ;;
    *) bind_file "$program" /backup-copy ;;
  esac
}

raise_loopback() {
  ip link set lo up || { mount -t sysfs sysfs /tmp/sys && echo 0x9 >/tmp/sys/class/net/lo/flags; }
}

# Vault makes the directory of an audit log with the mode of the file, and needs a capability to enter it then.
start() {
  chown -R "$user:$group" "$root$directory"
  {
    {
      nice -n 10 env -i HOME=/tmp GOMAXPROCS=2 "$(command -v chroot)" "$root" /setpriv --no-new-privs --clear-groups \
        --reuid "$user" --regid "$group" --inh-caps +dac_override --ambient-caps +dac_override /backup-copy "$@"
      echo $? >code
    } </dev/null 2>&1 | emit 0
    echo "ended $(cat code)"
  } &
}

said=$(make_root 2>&1 && raise_loopback 2>&1) || fail "its root could not be made ($(printf '%s\n' "$said" | tail -n 1))"
exec 5<&-
cd /tmp/keeper && keep "$root$directory" "$@"
