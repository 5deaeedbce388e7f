# What the scripts of the cut share. `cut` is its directory, which holds the record and the rules.
kept=${cut:?}
. ../../kept-rules/shell/common.sh

# Ends the trial with this id, unless it was kept. Only one of the two can rename its file.
take_back() {
  mv "$cut/trial.$1" "$cut/ended.$1" 2>/dev/null || return 0
  rm -f "$cut/ended.$1"
  if [ -f "$cut/rules" ]; then load_rules "$cut/rules"; else remove_rules; fi
}
