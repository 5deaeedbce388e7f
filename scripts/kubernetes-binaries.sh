#!/bin/sh
# Fetches the programs for the tests under Kubernetes into a directory of their own, and prints where they are. Nothing
# is installed. Kubernetes, Helm and CoreDNS come from conda-forge, through micromamba. containerd, runc, the network plugins,
# iptables and the shells of the test images come from Debian. Without them the tests are skipped, and say so.
# With the argument `policies`, it also builds kube-router with Go, which takes minutes. The tests of restore drills run
# only its controller of NetworkPolicies, in a network without a route out. It is an old version, and not for other use.
set -eu

target=${RAFT_INSPECTOR_KUBERNETES_CACHE:-${TMPDIR:-/tmp}/raft-inspector-kubernetes}

from_conda() {
  prefix=$1
  shift
  command -v micromamba >/dev/null || { echo 'micromamba is not installed' >&2; exit 1; }
  [ -d "$prefix/conda-meta" ] && verb=install || verb=create
  micromamba "$verb" -y -q -p "$prefix" -c conda-forge "$@" >&2
}

from_debian() {
  "$(dirname "$0")/debian-unpack.sh" bookworm "$@"
}

if ! [ -x "$target/bin/kubeadm" ] || ! [ -x "$target/bin/kubectl" ]; then
  from_conda "$target" 'kubernetes-server=1.34' 'kubernetes-client=1.34'
fi
[ -x "$target/dns/bin/coredns" ] || from_conda "$target/dns" coredns
[ -x "$target/helm/bin/helm" ] || from_conda "$target/helm" 'kubernetes-helm=3'
[ -x "$target/runtime/usr/sbin/runc" ] || from_debian "$target/runtime" containerd runc
[ -x "$target/pods/bin/bash-static" ] ||
  from_debian "$target/pods" containernetworking-plugins busybox-static bash-static
[ -x "$target/firewall/usr/sbin/xtables-nft-multi" ] ||
  from_debian "$target/firewall" iptables libxtables12 libnftnl11 libmnl0 libnetfilter-conntrack3 libnfnetlink0
if [ "${1-}" = policies ]; then
  [ -x "$target/policies/usr/sbin/ipset" ] || from_debian "$target/policies" ipset libipset13 conntrack
  [ -x "$target/policies/bin/kube-router" ] || GOBIN=$target/policies/bin CGO_ENABLED=0 \
    go install -ldflags='-s -w' github.com/cloudnativelabs/kube-router/v2/cmd/kube-router@v2.1.0 >&2
fi
echo "$target/bin"
