# Prints the summary of the cut on one line, and then the rule that counts the probes if the rules are in force.
. ./place.sh
cat -- "$cut/summary" || exit
echo
[ -f "$cut/rules" ] && is_in_force "$cut/rules" || exit 0
if [ "$(program_of "$cut/rules")" = nft ]; then
  nft -n list chain inet raft_inspector_cut output
else
  for program in $(iptables_programs); do "$program" -w -v -S RAFT-CUT-OUTPUT; done
fi | while read -r line; do
  case $line in *'dport 9 '*reset* | *'dport 9 '*REJECT*) printf '%s\n' "$line" ;; esac
done
