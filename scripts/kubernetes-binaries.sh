#!/bin/sh
# Fetches the programs for the tests under Kubernetes into a directory of their own, and prints where they are. Nothing is
# installed. Kubernetes comes from conda-forge, through micromamba; containerd and runc come from Debian. Without them the
# tests are skipped, and say so.
set -eu

target=${RAFT_INSPECTOR_KUBERNETES_CACHE:-${TMPDIR:-/tmp}/raft-inspector-kubernetes}
if ! [ -x "$target/bin/kubeadm" ] || ! [ -x "$target/bin/kubectl" ]; then
  command -v micromamba >/dev/null || { echo 'micromamba is not installed' >&2; exit 1; }
  [ -d "$target/conda-meta" ] && verb=install || verb=create
  micromamba "$verb" -y -q -p "$target" -c conda-forge 'kubernetes-server=1.34' 'kubernetes-client=1.34' >&2
fi
[ -x "$target/runtime/usr/sbin/runc" ] || "$(dirname "$0")/debian-unpack.sh" bookworm "$target/runtime" containerd runc
echo "$target/bin"
