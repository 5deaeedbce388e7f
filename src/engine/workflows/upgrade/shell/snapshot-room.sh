# Creates the directory for the snapshots of upgrades. Takes its path, or nothing for the usual place. Prints the number
# and the size of the free blocks there, and the path, each on a line.
. ../../../sites/shell/state.sh
directory=${1:-$state/snapshots}
(umask 077 && mkdir -p -- "$directory") || exit
stat -f -c %a "$directory" && stat -f -c %S "$directory" && printf '%s\n' "$directory"
