# Prints nothing on a host without remains of a cut. Otherwise the first line is `stands` or `fallen`, and the second
# is `record` if the record follows.
. ./place.sh
has_remains || exit 0
if [ ! -e "$cut/broken" ] && stands; then echo stands; else echo fallen; fi
[ -e "$cut/record" ] || exit 0
echo record
cat -- "$cut/record"
