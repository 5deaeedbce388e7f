# Sets `base` to the directory of this host's locks, and defines the tests of whether their processes still run.
. ./describe-process.sh
base=${RAFT_INSPECTOR_LOCK_DIR:-/var/run/raft-inspector}
# shellcheck disable=SC2034 # The scripts that include this file use it.
[ -n "$RAFT_INSPECTOR_LOCK_DIR" ] || [ ! -d /run ] || base=/run/raft-inspector
runs() { { read -r pid was < "$1"; } 2>/dev/null && describe "$pid" && [ "$born" = "$was" ]; }
is_held() {
  { read -r last < "$1/beat" && read -r limit < "$1/lease"; } 2>/dev/null || last=0 limit=0
  runs "$1/keeper" && [ $(($(date +%s) - last)) -le "$limit" ]
}
