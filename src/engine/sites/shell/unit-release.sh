# Lets a unit start again. If it was held, this prints "held" and the units that were stopped with it.
. ./unit-common.sh
if [ -f "$retired" ]; then
  rm -f -- "$retired" || exit
  sync "${retired%/*}" 2>/dev/null
  rmdir -- "${retired%/*}" 2>/dev/null
  systemctl daemon-reload || exit
fi
[ -f "$drop_in" ] || exit 0
rm -f -- "$hold" || exit
echo held
recorded
