# Stores a block, and puts it in force. Takes its name, the record, the rules (which may be empty), the unit that must
# not start without them (which may be empty), and the texts of `load.sh` and `lift.sh`.
. ../../shell/make-state.sh
. ./place.sh
. ../../kept-rules/shell/hold.sh
. ../../kept-rules/shell/release.sh
umask 077
store() { printf '%s\n' "$2" >"$kept/$1.new" && { sync "$kept/$1.new" 2>/dev/null || :; } && mv -f -- "$kept/$1.new" "$kept/$1"; }

mkdir -p -- "$kept" && : >"$kept/unfinished" && store record "$2" && store lift.sh "$6" || exit
if [ -z "$3" ]; then
  [ ! -e "$kept/rules" ] || release_rules || exit
else
  # Rules that do not load must never reach the unit, because the server could then not start.
  printf '%s\n' "$3" >"$kept/trial" && load_rules "$kept/trial" || exit
  # A firewall program may have been installed since the earlier rules were made.
  now=$(program_of "$kept/trial")
  [ ! -f "$kept/rules" ] || [ "$(program_of "$kept/rules")" = "$now" ] || remove_filters "$now" || exit
  store rules "$3" || exit
  { is_held && [ "$held" = "$4" ]; } || hold_rules "$4" "$5" || exit
fi
rm -f -- "$kept/trial" "$kept/broken" "$kept/unfinished" || exit
sync "$kept" "$state" 2>/dev/null || :
