# Prints what a block depends on, one fact on each line. Takes its name, and the unit that starts the server, if any.
. ./place.sh
survey_rules "$2"
# Routing rules know ports since Linux 4.17, and take the capability CAP_NET_ADMIN.
case $(ip rule help 2>&1) in *dport*) ;; *) exit 0 ;; esac
while read -r key value; do
  [ "$key" != CapEff: ] || [ $((0x$value >> 12 & 1)) = 0 ] || ! ip rule show >/dev/null 2>&1 || echo program ip
done </proc/self/status
