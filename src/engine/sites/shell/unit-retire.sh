# Keeps a unit from starting until a drop-in is removed, and prints its path. Disabling the unit would not do, because
# other units and the upgrade of its package may start it.
. ./unit-common.sh
set -e
umask 022
mkdir -p -- "${retired%/*}"
{
  echo '# Added by raft-inspector, which has taken this server out of its cluster and set its data aside.'
  echo '# It is removed when that tool makes this host a member again. To use the unit for something else, delete it.'
  echo '[Unit]'
  printf 'AssertPathExists=!/etc/systemd/system/%%n.d/%s\n' "${retired##*/}"
} >"$retired.new"
sync "$retired.new" 2>/dev/null || :
mv -f -- "$retired.new" "$retired"
sync "${retired%/*}" /etc/systemd/system 2>/dev/null || :
systemctl daemon-reload
printf '%s\n' "$retired"
