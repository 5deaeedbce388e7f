# Makes the rules of a trial last. Takes its id, the unit that must not start without them (which may be empty), and the
# text of `load.sh`.
. ./place.sh
if ! is_in_force "$cut/trial.$1" || ! mv -f -- "$cut/trial.$1" "$cut/rules"; then
  echo 'the rules were taken back or changed before a new login had succeeded' >&2
  exit 1
fi
set -e
umask 022
rm -f -- "$cut/broken"
printf '%s\n' "$3" >"$cut/load.new"
mv -f -- "$cut/load.new" "$cut/load.sh"
sync "$cut/rules" "$cut/load.sh" "$cut" 2>/dev/null || :
[ -d /run/systemd/system ] && [ -w "$units" ] || exit 0

# The unit does not remain active, so each start of the server runs it again. The firewalls may flush all rules at boot.
cat >"$units/$unit.new" <<END
[Unit]
Description=Cut this host off for a restore drill
After=nftables.service firewalld.service iptables.service ip6tables.service netfilter-persistent.service ufw.service
Before=$2
RequiresMountsFor=$cut
StartLimitIntervalSec=0

[Service]
Type=oneshot
ExecStart=/bin/sh $cut/load.sh
END
mv -f -- "$units/$unit.new" "$units/$unit"
for directory in multi-user.target.wants ${2:+"$2.requires"}; do
  mkdir -p -- "$units/$directory"
  ln -sfn -- "$units/$unit" "$units/$directory/$unit"
  sync "$units/$directory" 2>/dev/null || :
done
systemctl daemon-reload
[ -z "$2" ] || printf '%s\n' "$2" >"$cut/held"
sync "$units/$unit" "$units" "$cut/held" "$cut" 2>/dev/null || :
