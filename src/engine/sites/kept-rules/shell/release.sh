# Removes the unit and the rules, and leaves their directory.
# shellcheck disable=SC2154 # The scripts that include this file include common.sh too.
release_rules() {
  for link in "$units"/*.requires/"$unit" "$units"/*.wants/"$unit"; do
    [ -L "$link" ] || continue
    rm -f -- "$link" || return
    case $link in *.requires/*) rmdir -- "${link%/*}" 2>/dev/null ;; esac
  done
  if [ -e "$kept/load.sh" ] || [ -e "$units/$unit" ]; then
    rm -f -- "$units/$unit" "$units/$unit.new" || return
    if [ -d /run/systemd/system ]; then
      systemctl reset-failed -- "$unit" 2>/dev/null
      systemctl daemon-reload || return
    fi
  fi
  remove_rules && rm -f -- "$kept/rules" "$kept/held" "$kept/load.sh"
}
