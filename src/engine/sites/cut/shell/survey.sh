# Prints what the cut of a host depends on, one fact on each line. Takes the unit that starts the server, if any.
. ./place.sh
survey_rules "$1"
# systemd-resolved and NetworkManager keep the servers behind their local resolvers in files of their own.
cat /etc/resolv.conf /run/systemd/resolve/resolv.conf /run/NetworkManager/no-stub-resolv.conf 2>/dev/null |
  while read -r key address _; do [ "$key" != nameserver ] || echo resolver "$address"; done
ip -o address show 2>/dev/null | while read -r _ _ _ address rest; do
  case "$address $rest" in */32\ * | */128\ * | *\ secondary\ *) echo added "${address%/*}" ;; esac
done
while read -r _ place type _; do
  case $type in nfs | nfs4 | cifs | smb3 | ceph | fuse.glusterfs) printf 'mount %s\n' "$place" ;; esac
done </proc/mounts
for session in /sys/class/iscsi_session/*; do [ ! -e "$session" ] || echo mount iSCSI; done
