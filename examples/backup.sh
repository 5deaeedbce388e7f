#!/bin/sh
# Saves a snapshot of a running cluster, verifies it, and keeps the newest KEEP good ones (default 14).
# Name the cluster with --profile, or with the variables of its own client, such as ETCDCTL_ENDPOINTS.
#
#   backup.sh /var/backups/etcd --profile prod
set -eu

directory=$1
shift
keep=${KEEP:-14}
[ "$keep" -ge 1 ] || { echo "KEEP=$keep would keep no backup at all" >&2; exit 2; }

umask 077 # a snapshot holds every secret of the cluster
mkdir -p "$directory"
new=$directory/new-$$.snap
trap 'rm -f -- "$new"' EXIT
trap 'exit 143' HUP INT TERM

# A snapshot gets its final name only after it was verified. A failure ends the script here, and every old backup stays.
raft-inspector snapshot save -o "$new" --quiet "$@" || {
  status=$?
  # No majority has confirmed it. It may be all that is left of the newest writes, but it replaces no good backup.
  if [ "$status" -eq 11 ]; then mv -- "$new" "$directory/unconfirmed-$(date -u +%Y-%m-%dT%H%M%SZ).snap"; fi
  exit "$status"
}
raft-inspector snapshot verify "$new" --quiet
mv -- "$new" "$directory/$(date -u +%Y-%m-%dT%H%M%SZ).snap"

find "$directory" -maxdepth 1 -name '????-??-??T??????Z.snap' | sort -r | tail -n "+$((keep + 1))" | while read -r old; do
  rm -- "$old"
done
