#!/bin/sh
# Fetches MinIO from conda-forge into a directory of its own, and prints the path of the program. Nothing is installed.
# Without it, the tests of repositories in S3 are skipped, and say so.
set -eu

target=${RAFT_INSPECTOR_MINIO_CACHE:-${TMPDIR:-/tmp}/raft-inspector-minio}
if ! [ -x "$target/bin/minio" ]; then
  command -v micromamba >/dev/null || { echo 'micromamba is not installed' >&2; exit 1; }
  micromamba create -y -q -p "$target" -c conda-forge minio-server >&2
fi
echo "$target/bin/minio"
