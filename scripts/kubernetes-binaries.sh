#!/bin/sh
# Brings kube-apiserver and kube-controller-manager for the test of a recovery under Kubernetes, into a directory of their own; nothing else is
# installed. Prints the directory of the binaries. They come from conda-forge, through micromamba; without it the test is skipped, and says so.
set -eu

target=${RAFT_INSPECTOR_KUBERNETES_CACHE:-${TMPDIR:-/tmp}/raft-inspector-kubernetes}
if ! [ -x "$target/bin/kube-apiserver" ]; then
  command -v micromamba >/dev/null || { echo 'micromamba is not installed' >&2; exit 1; }
  micromamba create -y -q -p "$target" -c conda-forge 'kubernetes-server=1.34' >&2
fi
echo "$target/bin"
