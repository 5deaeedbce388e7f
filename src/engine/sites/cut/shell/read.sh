# Prints nothing on a host without remains of a cut. Otherwise the first line is `stands` or `fallen`, and the second
# is `record` if the record follows.
. ./place.sh
[ -e "$cut" ] || [ -e "$loaded" ] || [ -e "$units/$unit" ] || exit 0

stands() {
  [ -f "$cut/rules" ] && [ ! -e "$cut/broken" ] || return
  if [ ! -e "$loaded" ]; then
    is_held
  else
    is_in_force "$cut/rules" && { [ ! -e "$cut/held" ] || is_held; }
  fi
}
if stands; then echo stands; else echo fallen; fi
[ -e "$cut/record" ] || exit 0
echo record
cat -- "$cut/record"
