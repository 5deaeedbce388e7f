# Network rules that outlast a reboot: the cut of a restore drill, and the block of old voters. `kept` is the directory
# of one such set, and its name tells the set from others on the host.
kept=${kept:?}
name=${kept##*/}
# The rules as the kernel listed them when they were loaded. A reboot removes this file, as it removes them.
loaded=/run/raft-inspector-$name
units=/etc/systemd/system
table=raft_inspector_$name
chains='INPUT OUTPUT FORWARD'
if [ "$name" = cut ]; then
  unit=restore-drill-cut.service prefix=RAFT-CUT
else
  unit=old-voters-$name.service prefix=RAFT-$name
fi

has() { command -v "$1" >/dev/null; }

# Prints the program for a file of rules.
program_of() {
  read -r first _ <"$1" || return
  case $first in
    '*filter') echo iptables ;;
    route) echo ip ;;
    *) echo nft ;;
  esac
}

# Prints the programs of iptables that this kernel needs.
iptables_programs() {
  echo iptables
  [ ! -e /proc/net/if_inet6 ] || ! has ip6tables || echo ip6tables
}

# Prints the firewall program that works here, and whether the unit in the argument can be made to wait for rules.
survey_rules() {
  if has nft && nft list tables >/dev/null 2>&1; then
    echo program nft
  elif has iptables-restore && iptables -w -S OUTPUT >/dev/null 2>&1; then
    echo program iptables
    [ ! -e /proc/net/if_inet6 ] || has ip6tables || echo open ipv6
  fi
  [ -n "$1" ] && [ -w "$units" ] || return 0
  case $(systemctl show -p LoadState -- "$1" 2>/dev/null) in *=loaded) echo held "$1" ;; esac
}

# A routing rule is a line `route FAMILY ADDRESS dport|sport PORT`. The priority is ahead of the usual ones, and
# systemd-networkd leaves rules of the protocol `kernel` alone.
route() { ip "$2" rule "$1" priority 7 to "$3" "$4" "$5" protocol kernel unreachable; }
is_routed() { case $(ip "$1" rule show) in *" to $2 $3 $4 unreachable"*) ;; *) return 1 ;; esac }

# Removes the routing rules that were loaded, except for the lines in the argument.
remove_routes() {
  [ -f "$loaded" ] || return 0
  while read -r kind family address end port; do
    case "$1 " in *"route $family $address $end $port"[!0-9]*) continue ;; esac
    [ "$kind" != route ] || ! is_routed "$family" "$address" "$end" "$port" ||
      route del "$family" "$address" "$end" "$port" || return
  done <"$loaded"
}

# Prints the rules that are in force, given their file. With iptables, a rule ahead of those of a cut could let
# anything pass. Those of a block only bar, and several blocks may share a host.
list_rules() {
  case $(program_of "$1") in
    nft) nft -s -n list table inet "$table" ;;
    ip)
      while read -r kind family address end port; do
        is_routed "$family" "$address" "$end" "$port" && echo "$kind $family $address $end $port" || return
      done <"$1"
      ;;
    *)
      for program in $(iptables_programs); do
        for chain in $chains; do
          if [ "$name" = cut ]; then "$program" -w -S "$chain" 1; else "$program" -w -C "$chain" -j "$prefix-$chain"; fi &&
            "$program" -w -S "$prefix-$chain" || return
        done
      done
      ;;
  esac
}

is_in_force() { [ -s "$loaded" ] && [ "$(list_rules "$1" 2>/dev/null)" = "$(cat "$loaded")" ]; }

# Puts the rules of a file in the place of earlier ones, without a moment in which there are none.
load_rules() {
  case $(program_of "$1") in
    nft) nft -f "$1" || return ;;
    ip)
      while read -r _ family address end port; do
        is_routed "$family" "$address" "$end" "$port" || route add "$family" "$address" "$end" "$port" || return
      done <"$1"
      ;;
    *)
      for program in $(iptables_programs); do
        # The program takes its lock before it reads, so its input has to be complete.
        text=$(
          while IFS= read -r line; do [ "$line" = COMMIT ] || printf '%s\n' "$line"; done <"$1"
          for chain in $chains; do
            ! "$program" -w -C "$chain" -j "$prefix-$chain" 2>/dev/null || echo "-D $chain -j $prefix-$chain"
            echo "-I $chain 1 -j $prefix-$chain"
          done
        )
        printf '%s\nCOMMIT\n' "$text" | "$program-restore" -w --noflush || return
      done
      ;;
  esac
  remove_routes "$(cat "$1")" && list_rules "$1" >"$loaded.$$" && mv -f "$loaded.$$" "$loaded"
}

# Removes the table and the chains, except for those of the program in the argument.
remove_filters() {
  if [ "$1" != nft ] && has nft && nft list table inet "$table" >/dev/null 2>&1; then
    nft delete table inet "$table" || return
  fi
  [ "$1" != iptables ] || return 0
  for program in iptables ip6tables; do
    has "$program" || continue
    for chain in $chains; do
      "$program" -w -S "$prefix-$chain" >/dev/null 2>&1 || continue
      while "$program" -w -D "$chain" -j "$prefix-$chain" 2>/dev/null; do :; done
      "$program" -w -F "$prefix-$chain" && "$program" -w -X "$prefix-$chain" || return
    done
  done
}

remove_rules() { remove_filters '' && remove_routes '' && rm -f "$loaded" "$loaded".*; }

# Whether systemd loads the rules before it starts the unit that `hold_rules` was given.
is_held() {
  [ -f "$kept/load.sh" ] && [ -f "$units/$unit" ] && read -r held <"$kept/held" && [ -L "$units/$held.requires/$unit" ]
} 2>/dev/null

# Whether the rules are in force, or are loaded before the server can start.
stands() {
  [ -f "$kept/rules" ] || return
  if [ ! -e "$loaded" ]; then
    is_held
  else
    is_in_force "$kept/rules" && { [ ! -e "$kept/held" ] || is_held; }
  fi
}

has_remains() { [ -e "$kept" ] || [ -e "$loaded" ] || [ -e "$units/$unit" ]; }
