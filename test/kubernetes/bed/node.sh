#!/bin/sh
# Boots a machine of the cluster. It starts as pid 1 of new namespaces, and finds its settings in DIRECTORY, whose name
# it takes. The kernel is that of the real machine, so the kubelet gets copies of the kernel's settings that it would
# otherwise change.
# Usage: node.sh DIRECTORY CGROUP PROGRAMS ROLE ADDRESS [ETCD API-ADDRESS]
#   control  the control plane and the cluster's DNS, in the network of the bed
#   worker   containerd, and a kubelet for each SIGUSR1, in a network of its own; it can boot again from DIRECTORY
#   single   the control plane, the DNS, containerd and the kubelet, in the network of the bed
set -eu
[ $$ = 1 ]
home=$1 cgroup=$2
shift 2
if [ -n "$cgroup" ]; then
  echo 0 >"$(mktemp -d "$cgroup/node.XXXXXX")/cgroup.procs"
  exec unshare --cgroup sh "$0" "$home" '' "$@"
fi
programs=$1 role=$2 address=$3 etcd=${4-} api_address=${5-}
PATH=$programs/bin:$programs/dns/bin:$programs/runtime/usr/bin:$programs/runtime/usr/sbin:$PATH
cd "$home"
read -r pid _ </proc/self/stat
echo "$pid" >pid

mkdir -p state kernel log pod-logs
mount --no-mtab -t proc proc /proc
mount --no-mtab -t sysfs sysfs /sys
mount --no-mtab -t cgroup2 cgroup2 /sys/fs/cgroup
mount --no-mtab -t tmpfs tmpfs /run
if [ "$role" = worker ]; then mount --no-mtab --bind pod-logs /var/log; else mount --no-mtab -t tmpfs tmpfs /var/log; fi
mount --no-mtab --bind state /var/lib
mount --no-mtab --make-rshared /
echo "${home##*/}" >/proc/sys/kernel/hostname
while read -r name value; do
  echo "$value" >"kernel/${name##*/}"
  mount --no-mtab --bind "kernel/${name##*/}" "/proc/sys/$name"
done <<END
kernel/panic 10
kernel/panic_on_oops 1
kernel/keys/root_maxkeys 1000000
kernel/keys/root_maxbytes 25000000
kernel/random/boot_id $(cat /proc/sys/kernel/random/uuid)
vm/overcommit_memory 1
vm/panic_on_oom 0
END

# The machine ends with any of these servers. Memory is cheaper here than the time that Go takes to collect it.
trap 'exit 1' TERM
start() {
  {
    GOGC=300 "$@" >>"log/${1##*/}" 2>&1 || echo "$1 failed"
    kill $$
  } &
}

await() {
  until "$@" >/dev/null 2>&1; do sleep 0.2; done
}

start_containerd() {
  start containerd --config containerd.toml
  await test -S /run/containerd/containerd.sock
  [ -e state/has-images ] || ctr --namespace k8s.io images import images/images.tar
  touch state/has-images
}

set -- kubelet --config kubelet.json --kubeconfig kubeconfig --node-ip "$address" --housekeeping-interval 1m

if [ "$role" = worker ]; then
  echo 1 >/proc/sys/net/ipv4/ip_forward
  start_containerd
  trap 'GOGC=300 "$@" --node-labels "topology.kubernetes.io/zone=zone-${home##*-}" >>log/kubelet 2>&1 &' USR1
  touch /run/booted
  while :; do wait || :; done
fi

# There is no kube-proxy, so this machine answers at the address of the service "kubernetes".
ip -batch - <<END
link set lo up
address add $address/16 dev bridge0
address add 10.96.0.1/32 dev lo
END
echo 0 >/proc/sys/net/ipv4/ip_forward

controllers=statefulset,deployment,replicaset,job,disruption,endpointslice,namespace,garbagecollector,resourcequota
controllers=$controllers,persistentvolume-binder,pvc-protection,pv-protection,ephemeral-volume
controllers=$controllers,serviceaccount,root-ca-cert-publisher,clusterrole-aggregation
if [ "$role" = single ]; then
  # No controller watches the health of a single node, which could evict the pods on a busy machine.
  unused_plugins=TaintNodesByCondition
else
  unused_plugins=
  controllers=$controllers,node-lifecycle-controller,taint-eviction-controller,pod-garbage-collector-controller
fi

start "$etcd" --data-dir /run/etcd --unsafe-no-fsync --log-level warn --listen-peer-urls http://127.0.0.1:2380 \
  --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --secure-port 443 --advertise-address "$api_address" \
  --service-cluster-ip-range 10.96.0.0/16 --authorization-mode RBAC --token-auth-file tokens.csv \
  --tls-cert-file node.crt --tls-private-key-file node.key --kubelet-preferred-address-types InternalIP \
  --kubelet-client-certificate node.crt --kubelet-client-key node.key --kubelet-certificate-authority ca.crt \
  --service-account-issuer https://kubernetes.default.svc --service-account-key-file accounts.key \
  --service-account-signing-key-file accounts.key --disable-admission-plugins="$unused_plugins" \
  --enable-priority-and-fairness=false --profiling=false
if [ "$role" = single ]; then start_containerd; fi
await curl --fail --config api.curl https://127.0.0.1/readyz

# A worker renews its lease every three seconds, so it is given up after it has missed six renewals.
start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --root-ca-file ca.crt \
  --controllers "$controllers" --kube-api-qps 200 --kube-api-burst 400 --flex-volume-plugin-dir /run/flex \
  --node-monitor-grace-period 20s --node-monitor-period 2s --node-eviction-rate 10
start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
if [ "$role" = single ]; then start "$@"; fi
start coredns -conf Corefile

# A shell reaps the orphans that it inherits while it waits.
wait
