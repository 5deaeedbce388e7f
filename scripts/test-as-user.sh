#!/bin/sh
# Runs `npm test` as a newcomer would: as an ordinary user, on the oldest supported Node, in a path with a space. Call it
# as root after `npm ci`. The tests run in a copy of the checkout, which is removed afterwards.
#
#   scripts/test-as-user.sh install       only installs that Node, and prints the path of the program
#   scripts/test-as-user.sh [ARGUMENT…]   installs it if it is missing, and passes the arguments to `npm test`
set -eu

checkout=$(cd "$(dirname "$0")/.." && pwd)
cache=${RAFT_INSPECTOR_NODE_CACHE:-${TMPDIR:-/tmp}/raft-inspector-node}
node=$cache/node_modules/node/bin/node

install_node() (
  umask 022
  mkdir -p "$cache"
  # The package fetches the program in an install script, which npm 12 runs only if it is allowed.
  echo '{ "allowScripts": { "node": true } }' >"$cache/package.json"
  npm install --prefix "$cache" --no-audit --no-fund node@20.19 >&2
  "$node" --version >&2
)

if [ "${1:-}" = install ]; then
  install_node
  echo "$node"
  exit
fi

[ "$(id -u)" = 0 ] || { echo 'Only root can run the tests as another user. Use npm test instead.' >&2; exit 2; }
[ -x "$node" ] || install_node

work=$(mktemp -d "${TMPDIR:-/tmp}/raft-inspector-user.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM

home="$work/home of a user"
mkdir "$home" "$work/private files"
# As on macOS, the temporary directory has a long name and is reached through a symbolic link.
ln -s 'private files' "$work/temporary files"
cp -a "$checkout" "$home/raft inspector"
# The history of a linked worktree stays where it is, and belongs to root.
printf '[safe]\n\tdirectory = *\n' >"$home/.gitconfig"
chown -hR nobody: "$work"
cd "$home/raft inspector"

echo "Node $("$node" --version), as nobody, in $PWD"
setpriv --reuid=nobody --regid="$(id -g nobody)" --clear-groups env -i \
  PATH="$(dirname "$node"):$(dirname "$(command -v npm)"):/usr/local/bin:/usr/bin:/bin" \
  HOME="$home" TMPDIR="$work/temporary files" USER=nobody LOGNAME=nobody LANG=C.UTF-8 CI="${CI:-}" \
  npm_config_update_notifier=false npm test -- "$@"
