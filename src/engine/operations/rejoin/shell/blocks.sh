# Prints each of the addresses that a routing rule against old voters blocks. With "lift", it also removes the rules.
# With "set", it first adds those that are missing.
# Usage: blocks.sh find|lift|set PRIORITY ADDRESS...
action=$1
priority=$2
shift 2
for address; do
  case $address in
    *:*) family=-6 ;;
    *) family=-4 ;;
  esac
  if [ "$action" = lift ]; then
    # This fails if there is no such rule, or no ip with which one could have been added.
    while ip "$family" rule del priority "$priority" unreachable to "$address" 2>/dev/null; do
      echo "$address"
    done
  else
    if [ "$action" = set ]; then
      case $(ip "$family" rule show) in
        *"$priority:"*" to $address unreachable"*) ;;
        *) ip "$family" rule add priority "$priority" unreachable to "$address" ;;
      esac
    fi
    ip "$family" rule show 2>/dev/null | while read -r number _ _ _ target kind _; do
      if [ "$number $target $kind" = "$priority: $address unreachable" ]; then echo "$address"; fi
    done
  fi
done
