# Lists what the tool has left, changes nothing, and enters no symbolic link. The argument is a data directory, or nothing
# for the rest of the machine. Prints five fields for each entry: its area, its state, its size in KiB, its age in seconds
# and its path. A zero byte ends each of them.
. ./leftover-use.sh
. ../../shell/state.sh
now=$(date +%s) || exit 1

# Arguments: the area, the path, and the path that gives the age if that is another.
describe() {
  exists "$2" || return 0
  use=free size=0
  if [ -L "$2" ]; then use='link'
  elif [ "$1" != journal ]; then
    size=$(du -skx -- "$2" 2>/dev/null)
    if is_in_use "$2"; then use=used; fi
  fi
  # These were set aside by a rename, which keeps the time of the last write and sets that of the last change.
  case $1 in work | fenced) since=%Z ;; *) since=%Y ;; esac
  modified=$(stat -c "$since" -- "${3:-$2}") || { exists "$2" && exit 1; return 0; }
  printf '%s\0' "$1" "$use" "${size%%"$T"*}" $((now - modified)) "$2"
}

# Whether $1 is a directory whose entries can be listed. Anything else is described as it is.
enters() {
  if [ -L "$1" ] || [ ! -d "$1" ]; then describe other "$1"; return 1; fi
  { [ -r "$1" ] && [ -x "$1" ]; } || refuse unreadable "$1"
}

describe_all() {
  enters "$2" || return 0
  for each in "$2"/* "$2"/.[!.]*; do describe "$1" "$each"; done
}

describe_change() {
  enters "$1" || return 0
  [ ! -e "$1/steps" ] || describe journal "$1"
  for part in "$1"/* "$1"/.[!.]*; do
    case ${part##*/} in steps | blocked | cleared | done | abandoned) [ -e "$1/steps" ] && continue ;; esac
    describe change "$part" "$1"
  done
}

describe_work() {
  case $1 in
  *"$WORK-snapshots") describe_all volume-snapshots "$1" ;;
  *"$WORK"-replay | *"$WORK"-rehearsal | *"$WORK"-rehearsal-files | *.removing) describe scratch "$1" ;;
  *)
    enters "$1" || return 0
    for entry in "$1"/* "$1"/.[!.]*; do
      case ${entry##*/} in change-* | undo-* | copy-*) describe_change "$entry" ;; *) describe work "$entry" ;; esac
    done ;;
  esac
}

if [ -z "$1" ]; then
  units=/etc/systemd/system
  for file in "$units"/*.d/*raft-inspector*.conf /etc/*/zz-raft-inspector.* /etc/*/*.raft-inspector.*; do describe setting "$file"; done
  for file in "$units"/old-voters-block_*.service "$units"/*/old-voters-block_*.service; do describe block "$file"; done
  [ -d "$state" ] || exit 0
  state=$(cd -P -- "$state" && pwd) || refuse unreadable "$state"
  for entry in "$state"/* "$state"/.[!.]*; do
    case ${entry##*/} in changes | settings | snapshots) describe_all "${entry##*/}" "$entry" ;; *) describe state "$entry" ;; esac
  done
  exit 0
fi

# The way to the data directory is the server's own, so links on it are resolved.
[ -d "$1" ] || exit 0
root=$(cd -P -- "$1" && pwd) || refuse unreadable "$1"
beside=$(cd -P -- "$(dirname -- "$1")" && pwd) || refuse unreadable "$1"
beside=${beside%/}/${1##*/}
for work in "$root/$WORK" "$root/$WORK"-* "$beside$WORK" "$beside$WORK"-* "$root.ri"; do describe_work "$work"; done
for fenced in "$root".fenced*; do describe fenced "$fenced"; done
for work in "$root"/*/"$WORK"-* "$root"/*/*/"$WORK"-*; do
  exists "$work" || continue
  if [ "$(cd -P -- "${work%/*}" && pwd)" = "${work%/*}" ]; then describe_work "$work"
  else printf '%s\0' other link 0 0 "$work"
  fi
done
