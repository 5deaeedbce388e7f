# Removes a block, and last of all its record. It is stored in the block's directory, for an operator to run. The tool
# gives it the name of that directory instead.
. ../../shell/state.sh
kept=${1:+$state/$1}
kept=${kept:-$(cd -- "$(dirname -- "$0")" && pwd)}
. ../../kept-rules/shell/common.sh
. ../../kept-rules/shell/release.sh
case $name in block_*) ;; *) exit 2 ;; esac
has_remains || exit 0
(umask 077 && mkdir -p -- "$kept") && : >"$kept/unfinished" && release_rules && rm -rf -- "$kept"
