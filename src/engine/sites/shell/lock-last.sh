# `read_last` sets `number`, `by` and `last` to the generation, the call and the holder of the last lock below `$base`.
# The copy on the disk is read only after a reboot, because that disk may hang.
# shellcheck disable=SC2034 # The scripts that include this file use the variables.
. ./state.sh
read_last() {
  read -r number by last < "${base:?}.generation" || read -r number by last < "$state/generation"
} 2>/dev/null
