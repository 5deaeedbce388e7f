# Makes systemd load the rules at every boot. Takes the unit that must not start without them (which may be empty), and
# the text of `load.sh`.
# shellcheck disable=SC2154 # The scripts that include this file include common.sh too.
hold_rules() (
  umask 022
  printf '%s\n' "$2" >"$kept/load.new" && mv -f -- "$kept/load.new" "$kept/load.sh" || exit
  sync "$kept/rules" "$kept/load.sh" "$kept" 2>/dev/null
  [ -d /run/systemd/system ] && [ -w "$units" ] || exit 0

  title='Block the old voters of a recovered cluster'
  [ "$name" != cut ] || title='Cut this host off for a restore drill'
  # The unit does not remain active, so each start of the server runs it again. The firewalls may flush all rules at boot.
  cat >"$units/$unit.new" <<END || exit
[Unit]
Description=$title
After=nftables.service firewalld.service iptables.service ip6tables.service netfilter-persistent.service ufw.service
Before=${1:-docker.service podman-restart.service}
RequiresMountsFor=$kept
StartLimitIntervalSec=0

[Service]
Type=oneshot
ExecStart=/bin/sh $kept/load.sh
END
  mv -f -- "$units/$unit.new" "$units/$unit" || exit
  for directory in multi-user.target.wants ${1:+"$1.requires"}; do
    mkdir -p -- "$units/$directory" && ln -sfn -- "$units/$unit" "$units/$directory/$unit" || exit
    sync "$units/$directory" 2>/dev/null
  done
  systemctl daemon-reload || exit
  [ -z "$1" ] || printf '%s\n' "$1" >"$kept/held" || exit
  sync "$units/$unit" "$units" "$kept/held" "$kept" 2>/dev/null || :
)
