#!/bin/sh
# Unpacks the etcd of three Debian releases side by side, for tests that start each directory with the server of its minor:
# 3.3 (bullseye), 3.4 (bookworm), 3.5 (trixie), and a later patch level of 3.5 (sid), which only CI insists on. Nothing is installed. Prints one line per minor: `3.4 <directory of the binaries>`.
# They land below $RAFT_INSPECTOR_ETCD_CACHE (default: raft-inspector-etcd in the temporary directory) and are fetched once.
set -eu

cache=${RAFT_INSPECTOR_ETCD_CACHE:-${TMPDIR:-/tmp}/raft-inspector-etcd}

fetch() { # minor release
  target=$cache/$1
  if ! [ -x "$target/usr/bin/etcd" ] || ! [ -x "$target/usr/bin/etcdctl" ]; then
    "$(dirname "$0")/debian-unpack.sh" "$2" "$target" etcd-server etcd-client
  fi
  version=$("$target/usr/bin/etcd" --version | sed -n 's/^etcd Version: //p')
  case $version in
    "$1".*) echo "$1 $target/usr/bin" ;;
    *) echo "etcd of $1 was expected, $version came" >&2; exit 1 ;;
  esac
}

fetch 3.3 bullseye
fetch 3.4 bookworm
fetch 3.5 trixie

# Sid moves on: whatever version it has, under the name of the release.
sid=$cache/sid
if [ -x "$sid/usr/bin/etcd" ] || "$(dirname "$0")/debian-unpack.sh" sid "$sid" etcd-server etcd-client; then
  echo "sid $sid/usr/bin"
else
  echo 'etcd of Debian sid cannot be downloaded: the test of an upgrade between patch levels needs it' >&2
  [ "${CI:-}" != true ] || exit 1
fi
