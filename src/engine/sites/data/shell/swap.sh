# Carries out the stored steps, or those that are left. It reads no input, so it ends even if the connection is lost.
# Arguments: the data directory, the journal, the attempt to begin (or nothing, to continue), and `clear` to stop once the
# old files are out. The start is blocked from before the first file leaves until the last one has arrived.
. ./common.sh
root=$1 attempt=$3 until=$4
trap '' HUP PIPE
set -e
cd "$root"
find_journal "$PWD" "$2"
mkdir -p "$WORK"
lock
trap 'rm -f "$WORK/change.lock"' EXIT
[ ! -e "$journal/done" ] || exit 0
[ ! -e "$journal/abandoned" ] || [ "$until" = clear ] || refuse busy $$
if [ -n "$attempt" ]; then mv "$journal/steps.$attempt" "$journal/steps"; sync "$journal"; fi

each() {
  while IFS=$T read -r step a b c <&3; do
    if [ "$step" = "$1" ]; then "$2" "$a" "$b" "$c"; fi
  done 3<"$journal/steps"
}
mark() { : >"$journal/$1"; sync "$journal/$1" "$journal"; }

watched='' directories='' is_guarded=''
watch() { watched=$watched$1$NL; }
remember() { directories=$directories$1$NL; }
configure() { keep=$1 hasher=$2; }
each watch watch
each sync remember
each keep configure

guard() {
  [ -z "$is_guarded" ] || return 0
  find_user "$watched"
  [ -z "$user" ] || refuse in-use "$user"
  is_guarded=yes
}

settle() {
  set -f; set --
  for directory in $directories; do [ ! -d "$directory" ] || set -- "$@" "$directory"; done
  set +f
  sync . "$@"
}

same() { is_blocker "$1" || [ "$(stat -c '%s %i %y' "$1" 2>/dev/null)" = "$2" ] || refuse changed "$1"; }
absent() { ! exists "$1" || is_blocker "$1" || refuse changed "$1"; }
make_directory() { [ -d "$1" ] || (umask 022; mkdir -p "$1"); give "$2" "$1"; chmod "$3" "$1"; }

# Nothing is overwritten. A file that is in the way, for example after someone removed the blocker, is kept too.
make_way() {
  exists "$1" && ! is_blocker "$1" || return 0
  found=$(mktemp -d "$keep/found.XXXXXX")
  mv "$1" "$found/"
  sync "$found" "$keep"
}

part_of() { part=${1%/*}/$WORK-part-${1##*/}; }

# Copies $1 to the part file of $2.
copy() {
  part_of "$2"
  rm -f "$part"
  cp -a "$1" "$part"
  sync "$part" "${2%/*}"
  [ "$("$hasher" <"$1")" = "$("$hasher" <"$part")" ] || refuse differs "$1"
}

# The source is gone before the target appears. Otherwise a repetition could replace a file that a server has used.
move() {
  if exists "$1" && ! is_blocker "$1"; then
    guard
    make_way "$2"
    if [ "$3" = rename ]; then mv -f "$1" "$2"; return; fi
    copy "$1" "$2"
    rm "$1"
    sync "${1%/*}"
  fi
  part_of "$2"
  if [ "$3" = copy ] && exists "$part"; then mv -f "$part" "$2"; fi
}

block() {
  if is_blocker "$1"; then return 0; fi
  # shellcheck disable=SC3013 # dash and BusyBox have -ef.
  if [ -f "$1" ] && [ ! "$1" -ef "$2" ]; then
    make_way "$2"
    if ! ln "$1" "$2" 2>/dev/null; then copy "$1" "$2"; mv -f "$part" "$2"; fi
    settle
  fi
  part=${1%/*}/$WORK-blocker
  rm -f "$part"
  printf %s "$BLOCKER" >"$part"
  chmod 644 "$part"
  sync "$part"
  mv -f "$part" "$1"
}

unblock() { if is_blocker "$1"; then rm "$1"; fi; }
arrived() { part_of "$2"; exists "$1" || exists "$part" || { exists "$2" && ! is_blocker "$2"; } || refuse lost "$1"; }
prune() { [ -L "$1" ] || rmdir "$1" 2>/dev/null || true; }

if [ ! -e "$journal/blocked" ]; then
  guard
  if [ "$until" != clear ]; then each same same; each absent absent; fi
  each prepare make_directory
  each block block
  settle
  # A server may have opened its files just before the blocker came.
  is_guarded=
  guard
  mark blocked
fi
if [ ! -e "$journal/cleared" ]; then
  each out move
  settle
  mark cleared
fi
if [ "$until" = clear ]; then
  mark abandoned
  rm -rf "$keep"/new.*
  exit 0
fi
each in arrived
each last arrived
each directory make_directory
each in move
settle
each unblock unblock
each last move
each prune prune
settle
rm -rf "$keep"/new.*
mark 'done'
