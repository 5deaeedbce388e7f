# Keeps the generation of the lock, which outlasts the lock itself. Takes the line `<generation> <call> <holder>`.
# The first copy can be written even if the disk is full, and the second survives a reboot.
. ./lock-common.sh
line=$1
put() { { printf '%s\n' "$line" > "$1.$$" && mv -f -- "$1.$$" "$1"; } || rm -f -- "$1.$$"; }
umask 077
put "$base.generation"
. ./make-state.sh
put "$state/generation"
