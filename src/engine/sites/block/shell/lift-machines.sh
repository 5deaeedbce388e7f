# Removes routing rules against whole machines, which the reports of releases up to 0.5.0 advise, and prints their
# addresses. Takes IP addresses.
. ../../shell/state.sh
for address; do
  case $address in *:*) family=-6 ;; *) family=-4 ;; esac
  while case $(ip "$family" rule show 2>/dev/null) in *7:?"from all to $address unreachable"*) ;; *) false ;; esac do
    ip "$family" rule del priority 7 unreachable to "$address" || exit
    echo "$address"
    lifted=1
  done
done
# That command takes the first rule that fits, which may have been one for a single port.
for load in "$state"/block_*/load.sh; do [ -z "$lifted" ] || [ ! -f "$load" ] || sh "$load" || exit; done
