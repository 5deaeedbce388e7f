# The first process of the container that keeps a copy. The server's container shares its network and its processes, and
# so ends with it. Takes the directory of the files, and the KiB of memory that have to stay available.
. ./contained.sh
. ./memory.sh
. ./keeper.sh
reserve=$2

start() { :; }

ways=$(list_ways_out)
[ -z "$ways" ] || fail "its container has a network ($ways)"
cd /keeper && keep "$1"
