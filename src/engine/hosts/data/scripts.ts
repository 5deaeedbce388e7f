import { LOST_AND_FOUND, WORK_DIRECTORY } from '../../system/not-data.ts';
import { START_BLOCKER } from '../../system/start-blocker.ts';

// The scripts that read and change a member's data on its host. They exchange lines of fields that are separated by
// tabs, and never handle a name with a control character. A script that refuses prints `refused`, a reason and a detail.

/** Files are compared and fetched in blocks of this size. */
export const BLOCK_BYTES = 1 << 20;
/** New content is sent in pieces of this size. */
export const PIECE_BYTES = 1 << 16;

const COMMON = String.raw`
set -u
umask 077
export TZ=UTC0
unset CDPATH QUOTING_STYLE
T='${'\t'}'
NL='
'
IFS=$NL
WORK=${WORK_DIRECTORY}
BLOCKER='${START_BLOCKER}'

refuse() { printf 'refused\t%s\t%s\n' "$1" "$2"; exit 3; }
exists() { [ -e "$1" ] || [ -L "$1" ]; }

is_blocker() {
  [ -f "$1" ] && [ "$(stat -c %s "$1")" = ${START_BLOCKER.length} ] && [ "$(cat "$1")$NL" = "$BLOCKER" ]
}

# Names a process so that neither a reused pid nor a reboot can be mistaken for it.
identity() {
  { read -r fields <"/proc/$1/stat" && read -r boot </proc/sys/kernel/random/boot_id; } 2>/dev/null || return 1
  IFS=' '; set -- "$1" ${'${fields##*) }'}; IFS=$NL
  [ "$2" != Z ] && printf '%s:%s:%s' "$1" "${'${21}'}" "$boot"
}

# A swap goes on when its connection is lost, so the next call may find it still running.
await_swap() {
  waited=0
  while [ -L "$1" ] && holder=$(readlink "$1") && [ "$(identity "${'${holder%%:*}'}")" = "$holder" ]; do
    waited=$((waited + 1))
    [ $waited -le 600 ] || refuse busy "${'${holder%%:*}'}"
    sleep 1
  done
}

lock() {
  me=$(identity $$) || refuse no-proc /proc
  for _ in 1 2 3; do
    ln -sn "$me" "$WORK/change.lock" 2>/dev/null && return
    await_swap "$WORK/change.lock"
    rm -f "$WORK/change.lock"
  done
  ln -sn "$me" "$WORK/change.lock"
}

# Sets $state for a journal. Steps that have not blocked the start yet have changed nothing, and do not count.
read_state() {
  state=none
  [ -f "$1/steps" ] || return 0
  if [ -e "$1/done" ]; then state=done
  elif [ -e "$1/abandoned" ]; then state=abandoned
  elif [ -e "$1/blocked" ]; then state=begun
  else
    while IFS=$T read -r step file _; do
      if [ "$step" = block ] && (cd "$1/../.." && is_blocker "$file"); then state=begun; fi
    done <"$1/steps"
  fi
}

# Sets $user to the pid, the name and the file of a process that has one of the files in $1 open. Inodes are compared,
# because a container sees other paths, but only for known names, because stat hangs on a network disk that is down.
find_user() {
  user=
  [ -d /proc/self/fd ] || refuse no-proc /proc
  open=$(ls -ln /proc/[0-9]*/fd/ 2>/dev/null) || true
  set -f
  for line in $open; do
    case $line in
    /proc/*) fds=${'${line%:}'} ;;
    l*' -> /'*)
      base=${'${line##*/}'}
      base=${"${base% '(deleted)'}"}
      case $1 in *"/$base$NL"*) ;; *) continue ;; esac
      fd=${"${line%% '->' *}"}
      for file in $1; do
        [ "$fds/${'${fd##* }'}" -ef "$file" ] || continue
        pid=${'${fds#/proc/}'}
        pid=${'${pid%%/*}'}
        { read -r program <"/proc/$pid/comm"; } 2>/dev/null || continue
        # A read of ours can outlive its connection.
        case $program:$line in dd:lr-* | cp:lr-*) continue ;; esac
        user=$pid$T$program$T$file
        break 2
      done ;;
    esac
  done
  set +f
}
`;

/**
 * Lists a member's files, and changes nothing. Arguments: the data directory, the separate log directory, its place in
 * a copy, the member's names (one for each line), the names of directories that may be links, and the server's user.
 */
export const LIST = String.raw`${COMMON}
root=$1 log=$2 log_place=$3 only=$4 linkable=$5 owner=$6
FACTS="%s$T%b$T%u:%g$T%a$T%d$T%i$T%y$T%z$T%n"

belongs() {
  [ -n "$only" ] || return 0
  case $1 in "$root"/*) ;; *) return 0 ;; esac
  rest=$only$NL
  while [ -n "$rest" ]; do
    part=$root/${'${rest%%"$NL"*}'}
    rest=${'${rest#*"$NL"}'}
    case $1/ in "$part"/*) return 0 ;; esac
    case $part in "$1"/*) return 0 ;; esac
  done
  return 1
}

# The server's user must not be able to lead root to the files of another user.
check_link() {
  [ -d "$1" ] || refuse link "$1"
  maker=$(stat -c %u "$1")
  [ "$maker" = 0 ] || [ "$maker" = "$(stat -L -c %u "$1")" ] || refuse link "$1"
}

visit() {
  directory=$1
  [ -d "$directory" ] && [ -r "$directory" ] && [ -x "$directory" ] || refuse unreadable "$directory"
  stat -L -c "directory$T$FACTS" "$directory" && stat -f -c "free$T%a$T%S" "$directory/." || exit 1
  (cd -P "$directory" && printf 'real\t%s\n' "$PWD") || exit 1
  set --
  for entry in "$directory"/* "$directory"/.[!.]* "$directory"/..?*; do
    name=${'${entry##*/}'}
    case $name in *[[:cntrl:]]* | ${LOST_AND_FOUND} | "$WORK" | "$WORK"-*) continue ;; esac
    belongs "$entry" || continue
    if [ -n "$log" ] && { [ "$entry" -ef "$log" ] || [ "$entry" = "$root/$log_place" ]; }; then continue; fi
    if [ -L "$entry" ]; then
      if [ -f "$entry" ]; then printf 'link\t%s\n' "$entry"; continue; fi
      case $linkable in */"$name"/*) check_link "$entry" ;; *) continue ;; esac
    fi
    if [ -d "$entry" ]; then queue=$queue$entry$NL
    elif [ -f "$entry" ]; then set -- "$@" "$entry"; files=$files$entry$NL
    fi
  done
  count=$((count + $# + 1))
  [ $count -le 20000 ] || refuse too-many "$root"
  [ $# = 0 ] || stat -c "file$T$FACTS" "$@" || refuse changing "$directory"
}

await_swap "$root/$WORK/change.lock"
for journal in "$root/$WORK"/change-* "$root/$WORK"/undo-*; do
  read_state "$journal"
  [ $state != none ] && IFS=$T read -r _ note <"$journal/steps" || continue
  printf 'journal\t%s\t%s\t%s\n' "${'${journal##*/}'}" $state "$note"
done

queue= files= count=0
for top in "$root" "$log"; do
  if [ -L "$top" ] && [ ! -e "$top" ]; then refuse link "$top"; fi
  [ ! -e "$top" ] || queue=$queue$top$NL
done
while [ -n "$queue" ]; do
  next=${'${queue%%"$NL"*}'}
  queue=${'${queue#*"$NL"}'}
  visit "$next"
done

above=$root
while [ ! -e "$above" ]; do above=$(dirname "$above"); done
[ -x "$above" ] || refuse unreadable "$above"
stat -f -c "room$T%a$T%S" "$above/."
if [ -n "$owner" ]; then
  if uid=$(id -u -- "$owner" 2>/dev/null); then owner=$uid:$(id -g -- "$owner"); fi
  printf 'owner\t%s\n' "$owner"
fi
find_user "$files"
[ -z "$user" ] || printf 'user\t%s\n' "$user"
if command -v b2sum >/dev/null; then printf 'hasher\tb2sum\n'; fi
printf 'now\t%s\nmounts\n' "$(date +%s)"
cut -d ' ' -f 5 /proc/self/mountinfo
`;

/** Prints digests. The argument is the hash program. Each line of input has the first block, a count and a file. */
export const HASH_BLOCKS = String.raw`${COMMON}
while IFS=$T read -r first count file; do
  dd if="$file" bs=${BLOCK_BYTES} skip="$first" count="$count" 2>/dev/null | "$1" || exit 1
done
`;

/** Prints ranges of files. A file that has shrunk is padded, so that the next range begins where it is expected. */
export const READ_BLOCKS = String.raw`${COMMON}
while IFS=$T read -r first count bytes file; do
  { dd if="$file" bs=${BLOCK_BYTES} skip="$first" count="$count"; cat /dev/zero; } 2>/dev/null | head -c "$bytes" || exit 1
done
`;

/**
 * Builds the new files, and stores the steps of a swap, without touching the member's files. Arguments: the data
 * directory, the owner for it if it needs one, the journal, the name of this attempt, where files are kept, and the
 * hash program. Each attempt has its own files, because an earlier one may still be waiting for its input.
 */
export const STAGE = String.raw`${COMMON}
root=$1 owner=$2 journal=$WORK/$3 attempt=$4 keep=$5 hasher=$6
new=$keep/new.$attempt
set -e
if [ ! -d "$root" ]; then
  (umask 022; mkdir -p "$(dirname "$root")")
  mkdir "$root"
  if command -v restorecon >/dev/null; then restorecon "$root" || true; fi
  sync "$root/.."
fi
cd "$root"
[ -z "$owner" ] || chown "$owner" .
for place in "$WORK" "$journal" "${'${keep%/*}'}" "$keep"; do [ ! -L "$place" ] || refuse link "$root/$place"; done
mkdir -p "$journal" "$keep"
lock
read_state "$journal"
[ $state = none ] || refuse busy "$$"
rm -rf "$keep"/new.* "$journal"/steps*
mkdir "$new"
rm "$WORK/change.lock"

give_up() {
  if [ "$(stat -f -c %a "$keep")" -lt 16 ]; then printf 'refused\tfull\t%s\n' "$root"; fi
  rm -rf "$new" "$journal/steps.$attempt"
}
trap give_up EXIT
trap 'exit 1' HUP PIPE TERM
while IFS=$T read -r order a b; do
  case $order in
  file) file=$new/$a; if [ -n "$b" ]; then cp -a "$b" "$file"; else : >"$file"; fi ;;
  patch) dd of="$file" bs=${PIECE_BYTES} seek="$a" count="$b" iflag=fullblock conv=notrunc status=none ;;
  cut) dd if=/dev/null of="$file" bs=1 seek="$a" status=none ;;
  own) chown "$a" "$file"; chmod "$b" "$file" ;;
  verify) sync "$file"; [ "$("$hasher" <"$file")" = "$a  -" ] || refuse differs "$b" ;;
  step) printf '%s\t%s\n' "$a" "$b" >>"$journal/steps.$attempt" ;;
  end)
    sync "$journal/steps.$attempt" "$new" "$keep" "$keep/.." "$keep/../.." "$journal" "$WORK" .
    trap - EXIT
    exit 0 ;;
  esac
done
exit 1
`;

/**
 * Carries out the stored steps, or those that are left. It reads no input, so it ends even if the connection is lost.
 * Arguments: the data directory, the journal, the attempt to begin (or nothing, to continue), and `clear` to stop once
 * the old files are out. The start is blocked from before the first file leaves until the last one has arrived.
 */
export const SWAP = String.raw`${COMMON}
root=$1 journal=$WORK/$2 attempt=$3 until=$4
trap '' HUP PIPE
set -e
cd "$root"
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

watched= directories= is_guarded=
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
make_directory() { [ -d "$1" ] || (umask 022; mkdir -p "$1"); chown "$2" "$1"; chmod "$3" "$1"; }

# Nothing is overwritten. A file that is in the way, for example after someone removed the blocker, is kept too.
make_way() {
  exists "$1" && ! is_blocker "$1" || return 0
  found=$(mktemp -d "$keep/found.XXXXXX")
  mv "$1" "$found/"
  sync "$found" "$keep"
}

part_of() { part=${'${1%/*}'}/$WORK-part-${'${1##*/}'}; }

# Copies $1 to the part file of $2.
copy() {
  part_of "$2"
  rm -f "$part"
  cp -a "$1" "$part"
  sync "$part" "${'${2%/*}'}"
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
    sync "${'${1%/*}'}"
  fi
  part_of "$2"
  if [ "$3" = copy ] && exists "$part"; then mv -f "$part" "$2"; fi
}

block() {
  if is_blocker "$1"; then return 0; fi
  if [ -f "$1" ] && [ ! "$1" -ef "$2" ]; then
    make_way "$2"
    if ! ln "$1" "$2" 2>/dev/null; then copy "$1" "$2"; mv -f "$part" "$2"; fi
    settle
  fi
  part=${'${1%/*}'}/$WORK-blocker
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
mark done
`;
