# Is stored beside the rules. systemd runs it at boot, and before each start of the server.
kept=${0%/*}
. ./common.sh
! is_in_force "$kept/rules" || exit 0
# Something has removed the rules since the boot, so the server may have run without them.
[ ! -e "$loaded" ] || : >"$kept/broken"
load_rules "$kept/rules"
