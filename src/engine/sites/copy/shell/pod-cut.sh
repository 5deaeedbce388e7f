# Takes the interfaces of a pod down. Nothing else in the pod has the capability to bring them up again.
. ./contained.sh
# These would be the interfaces of the node.
[ -n "$POD_IP" ] && [ "$POD_IP" != "$HOST_IP" ] || exit 1
for name in $(list_ways_out); do ip link set "$name" down || exit; done
