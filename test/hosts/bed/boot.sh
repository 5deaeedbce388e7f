#!/bin/sh
# Boots one machine. It starts as pid 1 of new namespaces, and becomes systemd or a shell that only reaps processes.
# The machine shares the kernel with the real one. It therefore gets a root directory, /dev and /run of its own, a
# read-only /sys and /proc/sys, none of the distribution's units or generators, and no right to set the clock, load
# modules or reboot.
# Usage: boot.sh DIRECTORY NAME ADDRESS MAC PORT NETWORK-PID systemd|scripts CGROUP
set -eu
[ $$ = 1 ]
if [ "$7" = systemd ] && [ -n "$8" ]; then
  echo 0 >"$(mktemp -d "$8/$2.XXXXXX")/cgroup.procs"
  exec unshare --cgroup sh "$0" "$1" "$2" "$3" "$4" "$5" "$6" "$7" ''
fi
cd "$1"
read -r pid _ </proc/self/stat
echo "$pid" >pid
echo "$2" >/proc/sys/kernel/hostname

ip -batch - <<END
link set lo up
link add eth0 address $4 type veth peer name $5 netns /proc/$6/ns/net
address add $3/24 dev eth0
link set eth0 up
END
nsenter --net="/proc/$6/ns/net" ip link set "$5" master bridge0 up

{
  cat <<END
root root none bind
overlay root/usr overlay lowerdir=/usr,upperdir=usr,workdir=usr.work
proc root/proc proc nosuid,nodev,noexec
root/proc/sys root/proc/sys none bind,ro
sysfs root/sys sysfs ro,nosuid,nodev,noexec
tmpfs root/run tmpfs mode=755
tmpfs root/dev tmpfs mode=755
devpts root/dev/pts devpts newinstance,ptmxmode=666,mode=620,gid=5,X-mount.mkdir
tmpfs root/dev/shm tmpfs mode=1777,X-mount.mkdir
END
  [ "$7" != systemd ] || echo 'cgroup2 root/sys/fs/cgroup cgroup2 nosuid,nodev,noexec'
  cat mounts
} >fstab
while read -r source target type options; do
  mount --no-mtab -t "$type" -o "$options" "$(printf %b "$source")" "$(printf %b "$target")"
done <fstab
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty root/dev
cp -a devices/. root/dev
mkdir root/run/sshd

cd root
pivot_root . bed/old
umount --no-mtab --lazy /bed/old
cd /

init=/bed/init
[ "$7" != systemd ] || init='/usr/lib/systemd/systemd --unit=multi-user.target'
exec setpriv --bounding-set=-sys_time,-sys_module,-sys_boot,-sys_rawio,-syslog,-audit_control,-mac_admin,-wake_alarm \
  env -i container=bed PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin $init
