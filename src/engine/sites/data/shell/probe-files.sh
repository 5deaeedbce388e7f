# Answers questions about files without sending them, one line for each line of input. The argument is the size of a block.
#   end <blocks> <file> <guess>       the number of blocks after which the file holds only zeros
#   search <bytes> <file> <pattern>   yes, no or unknown: whether a line in the first bytes matches the basic regular
#                                     expression; too-large if that would take long because there is no grep
. ./common.sh
size=$1

# od prints a run of equal lines only once, and is several times as fast as a pipe of all bytes. An error counts as content.
has_content() {
  { od -A n -t x8 -w8192 -j $(($2 * size)) -N $(($3 * size)) "$1" 2>/dev/null || echo x; } | tr -d ' 0*\n' | {
    [ -n "$(head -c 1)" ]
  }
}

# Narrows $low and $high by a look at the blocks from $2 on.
look_from() {
  [ "$low" -le "$2" ] && [ "$2" -lt "$high" ] || return 0
  if has_content "$1" "$2" $((high - $2)); then low=$(($2 + 1)); else high=$2; fi
}

find_end() {
  low=0 high=$1
  look_from "$2" "$3"
  look_from "$2" $(($3 - 1))
  while [ "$low" -lt "$high" ]; do look_from "$2" $(((low + high) / 2)); done
  echo "$low"
}

with_grep() {
  grep -aq -e "$1" 2>/dev/null
  case $? in 0) echo yes ;; 1) echo no ;; *) echo unknown ;; esac
}

# csplit skips to the first line that matches, and then fails to create its output below /dev/null.
with_csplit() {
  case $(csplit -s -f /dev/null/ - "%$1%" 2>&1) in
  *': match not found') echo no ;;
  *'/dev/null/00'*) echo yes ;;
  *) echo unknown ;;
  esac
}

# Some programs do not look beyond a zero byte, or know no alternatives.
works() { [ "$(printf 'a\000\377bc\n' | "$1" '\(x\|.bc\)')$(echo a | "$1" x)" = yesno ]; }

search() {
  if [ ! -r "$3" ]; then echo unknown
  elif works with_grep; then with_grep "$1" <"$3"
  elif ! works with_csplit; then echo unknown
  elif [ "$2" -gt 134217728 ]; then echo too-large
  else head -c "$2" "$3" | with_csplit "$1"
  fi
}

while IFS=$T read -r question amount file last; do
  if [ "$question" = end ]; then find_end "$amount" "$file" "$last"; else search "$last" "$amount" "$file"; fi
done
