# Prints nothing on a host without a block. Otherwise it prints the state, the directory and the record, one on each line.
. ./place.sh
has_remains || exit 0
if [ -e "$kept/unfinished" ] || [ ! -d "$kept" ]; then
  echo fallen
elif [ ! -f "$kept/rules" ]; then
  echo open
elif stands; then
  echo stands
else
  echo fallen
fi
printf '%s\n' "$kept"
[ ! -f "$kept/record" ] || cat -- "$kept/record"
