# Removes the cut, and last of all the record.
. ./place.sh
. ../../kept-rules/shell/release.sh
has_remains || exit 0
# The directory shows that there are remains, until all else is gone.
(umask 077 && mkdir -p -- "$cut") || exit
rm -f -- "$cut"/trial.* "$cut/rules" && release_rules && rm -rf -- "$cut"
