# Removes the cut, and last of all the record.
. ./place.sh
[ -e "$cut" ] || [ -e "$loaded" ] || [ -e "$units/$unit" ] || exit 0
# The directory shows that there are remains, until all else is gone.
(umask 077 && mkdir -p -- "$cut") || exit
rm -f -- "$cut"/trial.* "$cut/rules" || exit
for link in "$units"/*.requires/"$unit" "$units"/*.wants/"$unit"; do
  [ -L "$link" ] || continue
  rm -f -- "$link" || exit
  case $link in *.requires/*) rmdir -- "${link%/*}" 2>/dev/null ;; esac
done
if [ -e "$cut/load.sh" ] || [ -e "$units/$unit" ]; then
  rm -f -- "$units/$unit" "$units/$unit.new" || exit
  if [ -d /run/systemd/system ]; then
    systemctl reset-failed -- "$unit" 2>/dev/null
    systemctl daemon-reload || exit
  fi
fi
remove_rules || exit
rm -rf -- "$cut"
