# What the scripts about a server's unit share. Their first argument is the full name of the unit.
unit=$1

# While the server is stopped, this drop-in lists the units that have to start with it, and keeps it down.
drop_in=/run/systemd/system/$unit.d/00-raft-inspector-stopped.conf
# The unit of a member that was taken out does not start while this drop-in exists.
# shellcheck disable=SC2034 # Only some of the scripts that include this file use it.
retired=/etc/systemd/system/$unit.d/00-raft-inspector-retired.conf
# A link to the directory of the locks. The unit does not start while there is a lock behind this link.
# shellcheck disable=SC2034 # Only some of the scripts that include this file use it.
hold=/run/raft-inspector-holds/$unit

# Prints the units in some properties of a unit, one on each line. systemctl quotes a name that has a backslash.
related() {
  systemctl show -p "$2" -- "$1" | while IFS='=' read -r _ names; do
    for name in $names; do
      case $name in
      \"*\")
        name=${name#?}
        printf '%b\n' "${name%?}"
        ;;
      *) printf '%s\n' "$name" ;;
      esac
    done
  done
}

# Whether the first word is among the others.
is_among() {
  wanted=$1
  shift
  for other; do [ "$other" != "$wanted" ] || return 0; done
  return 1
}

# Prints those of the units that run, or are about to.
only_running() {
  for name; do
    case $(systemctl show -p ActiveState -p Job -- "$name") in
    *ActiveState=activ* | *ActiveState=reloading*) printf '%s\n' "$name" ;;
    *ActiveState=deactivating*) ;;
    *Job=[1-9]*) printf '%s\n' "$name" ;;
    esac
  done
}

# Prints the units that an earlier stop has recorded.
recorded() {
  [ ! -f "$drop_in" ] || while IFS='=' read -r key name; do
    [ "$key" != Wants ] || printf '%s\n' "$name"
  done <"$drop_in"
}

# Sets `dependents` to the running units that systemd stops with this one, `triggers` to its active sockets, paths and
# timers, and `starters` to the units that may start it. The targets of the boot are left out, because their start would
# also start units that somebody has stopped.
# shellcheck disable=SC2034 # The scripts that include this file use the results.
# shellcheck disable=SC2046,SC2086 # The lists are split into names, which have no blanks or wildcards.
find_neighbours() {
  seen='' starters='' of_boot='multi-user.target graphical.target default.target'
  set -- "$unit"
  while [ $# -gt 0 ]; do
    for found in $(related "$1" RequiredBy,RequisiteOf,BoundBy,ConsistsOf,PropagatesStopTo); do
      ! is_among "$found" "$unit" $of_boot $seen || continue
      seen="$seen $found"
      set -- "$@" "$found"
    done
    shift
  done
  dependents=$(only_running $seen)
  triggers=$(only_running $(related "$unit" TriggeredBy))
  for found in $(related "$unit" WantedBy,RequiredBy,BoundBy,UpheldBy,OnFailureOf,OnSuccessOf); do
    is_among "$found" $of_boot $starters || starters="$starters $found"
  done
}
