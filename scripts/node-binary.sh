#!/bin/sh
# Fetches the Node that the executable of a release contains into a directory of its own, and prints the path of the
# program. Nothing is installed. The tests build their executables with it.
set -eu

target=${TMPDIR:-/tmp}/raft-inspector-release-node
mkdir -p "$target"
cd "$(dirname "$0")"
node --input-type=module -e "import { downloadNode } from './release/node.mjs';
console.log(downloadNode(process.argv[1], process.platform + '-' + process.arch));" "$target"
