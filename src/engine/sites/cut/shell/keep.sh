# Makes the rules of a trial last. Takes its id, the unit that must not start without them (which may be empty), and the
# text of `load.sh`.
. ./place.sh
. ../../kept-rules/shell/hold.sh
if ! is_in_force "$cut/trial.$1" || ! mv -f -- "$cut/trial.$1" "$cut/rules"; then
  echo 'the rules were taken back or changed before a new login had succeeded' >&2
  exit 1
fi
rm -f -- "$cut/broken" && hold_rules "$2" "$3"
