#!/bin/sh
# Brings Nomad and Vault for the tests of running clusters, into a directory of their own; nothing else is installed. Prints the directory of the
# binaries. `older`: versions to upgrade from, of Consul too. `newer`: Vault 2, which only the release tests use. They come from conda-forge,
# through micromamba; without it the tests are skipped, and say so.
set -eu

target=${RAFT_INSPECTOR_NOMAD_VAULT_CACHE:-${TMPDIR:-/tmp}/raft-inspector-nomad-vault}
set -- "${1:-}" 'nomad=1.11' 'vault=1.21'
if [ "$1" = older ]; then
  target=$target-older
  set -- older 'nomad=1.9' 'vault=1.19' 'consul=1.7'
elif [ "$1" = newer ]; then
  target=$target-newer
  set -- newer 'vault=2.0'
fi
shift
if ! [ -x "$target/bin/vault" ]; then
  command -v micromamba >/dev/null || { echo 'micromamba is not installed' >&2; exit 1; }
  micromamba create -y -q -p "$target" -c conda-forge "$@" >&2
fi
echo "$target/bin"
