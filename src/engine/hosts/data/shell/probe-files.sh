# Answers questions about files without sending them, one line for each line of input. The argument is the size of a block.
#   end <blocks> <file>      the number of blocks after which the file holds only zeros
#   search <pattern> <file>  yes, no or unknown: whether a line matches the extended regular expression
. ./common.sh
size=$1

# A read error counts as content.
has_content() {
  found=$({ dd if="$1" bs="$size" skip="$2" count="$3" 2>/dev/null || echo x; } | tr -d '\000' | head -c 1 | wc -c)
  [ "$found" -gt 0 ]
}

find_end() {
  low=0 high=$1
  if has_content "$2" $((high - 1)) 1; then low=$high; fi
  while [ "$low" -lt "$high" ]; do
    middle=$(((low + high) / 2))
    if has_content "$2" $middle $((high - middle)); then low=$((middle + 1)); else high=$middle; fi
  done
  echo "$low"
}

search() {
  # Some versions of grep do not look beyond a zero byte.
  if ! printf 'a\000\377bc\n' | grep -aqE '.bc' 2>/dev/null; then echo unknown; return; fi
  grep -aqE -e "$1" -- "$2" 2>/dev/null
  case $? in 0) echo yes ;; 1) echo no ;; *) echo unknown ;; esac
}

while IFS=$T read -r question detail file; do
  if [ "$question" = end ]; then find_end "$detail" "$file"; else search "$detail" "$file"; fi
done
