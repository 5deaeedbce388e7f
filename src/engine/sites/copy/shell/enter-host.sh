# Makes the namespaces of a copy. Further arguments: the script that runs in them, and the further arguments of that.
. ./host-common.sh
find_program || { echo "failed the server's program is gone"; exit 1; }
exec 5<"$program"
# If the host runs out of memory, the kernel ends the copy first.
echo 1000 >/proc/self/oom_score_adj
script=$4
shift 4
cd / || exit
exec unshare --net --mount --pid --ipc --fork --propagation slave /bin/sh -c "$script" sh "$program" '' "$group" "$@"
