# What the scripts of the cut share. `cut` is its directory, which holds the record and the rules.
cut=${cut:?}
# The rules as the kernel listed them when they were loaded. A reboot removes this file, as it removes them.
loaded=/run/raft-inspector-cut
units=/etc/systemd/system
unit=restore-drill-cut.service
chains='INPUT OUTPUT FORWARD'

has() { command -v "$1" >/dev/null; }
is_nft() { read -r first <"$1" && [ "$first" != '*filter' ]; }

# Prints the programs of iptables that this kernel needs.
iptables_programs() {
  echo iptables
  [ ! -e /proc/net/if_inet6 ] || ! has ip6tables || echo ip6tables
}

# Prints the rules that are in force, given their file. With iptables, a rule ahead of ours could let anything pass.
list_rules() {
  if is_nft "$1"; then
    nft -s -n list table inet raft_inspector_cut
  else
    for program in $(iptables_programs); do
      for chain in $chains; do
        "$program" -w -S "$chain" 1 && "$program" -w -S "RAFT-CUT-$chain" || return
      done
    done
  fi
}

is_in_force() { [ -s "$loaded" ] && [ "$(list_rules "$1" 2>/dev/null)" = "$(cat "$loaded")" ]; }

# Puts the rules of a file in the place of earlier ones, without a moment in which there are none.
load_rules() {
  if is_nft "$1"; then
    nft -f "$1" || return
  else
    for program in $(iptables_programs); do
      # The program takes its lock before it reads, so its input has to be complete.
      text=$(
        while IFS= read -r line; do [ "$line" = COMMIT ] || printf '%s\n' "$line"; done <"$1"
        for chain in $chains; do
          ! "$program" -w -C "$chain" -j "RAFT-CUT-$chain" 2>/dev/null || echo "-D $chain -j RAFT-CUT-$chain"
          echo "-I $chain 1 -j RAFT-CUT-$chain"
        done
      )
      printf '%s\nCOMMIT\n' "$text" | "$program-restore" -w --noflush || return
    done
  fi
  list_rules "$1" >"$loaded.$$" && mv -f "$loaded.$$" "$loaded"
}

remove_rules() {
  if has nft && nft list table inet raft_inspector_cut >/dev/null 2>&1; then
    nft delete table inet raft_inspector_cut || return
  fi
  for program in iptables ip6tables; do
    has "$program" || continue
    for chain in $chains; do
      "$program" -w -S "RAFT-CUT-$chain" >/dev/null 2>&1 || continue
      while "$program" -w -D "$chain" -j "RAFT-CUT-$chain" 2>/dev/null; do :; done
      "$program" -w -F "RAFT-CUT-$chain" && "$program" -w -X "RAFT-CUT-$chain" || return
    done
  done
  rm -f "$loaded" "$loaded".*
}

# Ends the trial with this id, unless it was kept. Only one of the two can rename its file.
take_back() {
  mv "$cut/trial.$1" "$cut/ended.$1" 2>/dev/null || return 0
  rm -f "$cut/ended.$1"
  if [ -f "$cut/rules" ]; then load_rules "$cut/rules"; else remove_rules; fi
}

# Whether systemd loads the rules before it starts the unit that `keep.sh` was given.
is_held() {
  [ -f "$cut/load.sh" ] && [ -f "$units/$unit" ] && read -r held <"$cut/held" && [ -L "$units/$held.requires/$unit" ]
} 2>/dev/null
