# Finds the directory of the cut, and includes what its scripts share.
. ../../shell/state.sh
cut=$state/cut
. ./trial.sh
