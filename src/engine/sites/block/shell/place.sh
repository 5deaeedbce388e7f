# Finds the directory of a block by the name in the first argument, and includes what its scripts share.
. ../../shell/state.sh
kept=$state/$1
. ../../kept-rules/shell/common.sh
