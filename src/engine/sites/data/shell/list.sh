# Lists a member's files, and changes nothing. Arguments: the data directory, the separate log directory, its place in a
# copy, the member's names (one for each line), the names of directories that may be links, and the server's user.
. ./common.sh
root=$1 log=$2 log_place=$3 only=$4 linkable=$5 owner=$6
FACTS="%s$T%b$T%u:%g$T%a$T%d$T%i$T%y$T%z$T%n"

belongs() {
  [ -n "$only" ] || return 0
  case $1 in "$root"/*) ;; *) return 0 ;; esac
  rest=$only$NL
  while [ -n "$rest" ]; do
    part=$root/${rest%%"$NL"*}
    rest=${rest#*"$NL"}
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

count_names() {
  count=$((count + $1))
  [ $count -le 20000 ] || refuse too-many "$root"
}

# Prints the facts of some files. Long lists make a shell slow, so it is called for every few hundred.
describe() {
  [ $# != 0 ] || return 0
  count_names $#
  stat -c "file$T$FACTS" "$@" || refuse changing "$directory"
  files=$files$*$NL
}

visit() {
  directory=$1
  { [ -d "$directory" ] && [ -r "$directory" ] && [ -x "$directory" ]; } || refuse unreadable "$directory"
  stat -L -c "directory$T$FACTS" "$directory" && stat -f -c "free$T%a$T%S" "$directory/." || exit 1
  (cd -P "$directory" && printf 'real\t%s\n' "$PWD") || exit 1
  set --
  for entry in "$directory"/* "$directory"/.[!.]* "$directory"/..?*; do
    name=${entry##*/}
    case $name in *[[:cntrl:]]* | lost+found | "$WORK" | "$WORK"-*) continue ;; esac
    belongs "$entry" || continue
    # shellcheck disable=SC3013 # dash and BusyBox have -ef.
    if [ -n "$log" ] && { [ "$entry" -ef "$log" ] || [ "$entry" = "$root/$log_place" ]; }; then continue; fi
    if [ -L "$entry" ]; then
      if [ -f "$entry" ]; then printf 'link\t%s\n' "$entry"; continue; fi
      case $linkable in */"$name"/*) check_link "$entry" ;; *) continue ;; esac
    fi
    if [ -d "$entry" ]; then count_names 1; queue=$queue$entry$NL
    elif [ -f "$entry" ]; then set -- "$@" "$entry"
    fi
    if [ $# = 200 ]; then describe "$@"; set --; fi
  done
  describe "$@"
}

await_swap "$root/$WORK/change.lock"
for journal in "$root/$WORK"/change-* "$root/$WORK"/undo-* "$root$WORK"/change-* "$root$WORK"/undo-*; do
  read_state "$journal" "$root"
  [ "$state" != none ] || continue
  IFS=$T read -r _ note <"$journal/steps" || continue
  printf 'journal\t%s\t%s\t%s\n' "${journal##*/}" "$state" "$note"
done

queue='' files='' count=0
for top in "$root" "$log"; do
  if [ -L "$top" ] && [ ! -e "$top" ]; then refuse link "$top"; fi
  [ ! -e "$top" ] || queue=$queue$top$NL
done
while [ -n "$queue" ]; do
  next=${queue%%"$NL"*}
  queue=${queue#*"$NL"}
  visit "$next"
done

above=$root
while [ ! -e "$above" ]; do above=$(dirname "$above"); done
[ -x "$above" ] || refuse unreadable "$above"
stat -f -c "room$T%a$T%S" "$above/."
parent=$(dirname "$root")
if [ ! -L "$root" ] && [ -w "$parent" ] && [ "$(stat -L -c %d "$parent")" = "$(stat -c %d "$above")" ]; then
  printf 'beside\n'
fi
if [ -n "$owner" ]; then
  if uid=$(id -u -- "$owner" 2>/dev/null); then owner=$uid:$(id -g -- "$owner"); fi
  printf 'owner\t%s\n' "$owner"
fi
find_user "$files"
[ -z "$user" ] || printf 'user\t%s\n' "$user"
if command -v b2sum >/dev/null; then printf 'hasher\tb2sum\n'; fi
if command -v gzip >/dev/null; then printf 'gzip\n'; fi
printf 'now\t%s\nmounts\n' "$(date +%s)"
cut -d ' ' -f 5 /proc/self/mountinfo
