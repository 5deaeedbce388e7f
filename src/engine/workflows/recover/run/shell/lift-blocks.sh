# Removes the routing rules that block old voters, and prints each address that was blocked.
# Usage: lift-blocks.sh PRIORITY ADDRESS...
priority=$1
shift
for address; do
  case $address in
    *:*) family=-6 ;;
    *) family=-4 ;;
  esac
  # This fails if there is no such rule, or no ip with which one could have been added.
  while ip "$family" rule del priority "$priority" unreachable to "$address" 2>/dev/null; do
    echo "$address"
  done
done
