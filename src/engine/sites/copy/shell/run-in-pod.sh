# Runs in the pod of a copy, which is never one of production: first to load the files, and again beside the server.
# Takes the directory of the files, and `no-network` if the pod must have no interface that is up.
. ./contained.sh
. ./keeper.sh

start() { : >loaded; }
find_danger() { : >alive; }

[ "$(id -u)" != 0 ] && cd /keeper || exit
ways=$(list_ways_out)
[ "$2" != no-network ] || [ -z "$ways" ] || fail "its pod still has a network ($ways)"
keep "$1"
if [ -e loaded ]; then
  mv loaded go
else
  rm -rf "${1:?}"/*
  # The containers of the pod share their processes and their user.
  kill -9 -1
fi
