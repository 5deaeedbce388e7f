# Takes the lock of this host, and keeps it for as long as lines arrive on its input.
# Takes an id for this attempt, an id for the call, the holder, and the lease and the grace time in seconds.
# Prints `held <directory>`, `busy <holder>` or `stuck <pid>`, and before that `waiting` if it waits for an earlier script.
# Before `held`, it prints `last <holder>` if the host has kept a generation.
. ./lock-common.sh
. ./lock-last.sh
id=$1 call=$2 holder=$3 lease=$4 grace=$5
mine=$base/held.$id
signal() { if [ "${group:-0}" -gt 1 ]; then kill -s "$1" -- "-$group"; else kill -s "$1" "$pid"; fi; } 2>/dev/null
beat() { date +%s > "$1/beat.new" && mv -f "$1/beat.new" "$1/beat"; }
finish() {
  rm -rf "$base/new.$id"
  mv "$mine" "$base/ended.$id" || return
  for file in "$base/ended.$id"/script.*; do if runs "$file"; then return; fi; done
  rm -rf "$base/ended.$id"
} 2>/dev/null
trap finish EXIT
trap 'exit 1' HUP PIPE TERM

umask 077
describe $$
mkdir -p "$base/new.$id" && echo "$$ $born" > "$base/new.$id/keeper" && echo "$lease" > "$base/new.$id/lease" &&
  printf '%s\n' "$holder" > "$base/new.$id/holder" && beat "$base/new.$id" && mv "$base/new.$id" "$mine" || exit 1

# Each contender shows itself before it looks for others, so two of them cannot both find nobody.
for other in "$base"/held.*; do
  case $other in "$base/held.$call"-*) continue ;; esac
  if is_held "$other"; then
    printf 'busy %s\n' "$(cat "$other/holder" 2>/dev/null)"
    exit 0
  fi
  mv "$other" "$base/ended.${other##*/held.}" 2>/dev/null || [ ! -e "$other" ] || exit 1
done

waited=0
for ended in "$base"/ended.*; do
  if runs "$ended/keeper"; then kill "$pid" 2>/dev/null; fi
  for file in "$ended"/script.*; do
    while runs "$file"; do
      [ $waited -gt 0 ] || echo waiting
      if [ $waited -ge $((grace + 10)) ]; then echo "stuck $pid"; exit 0; fi
      if [ $waited -ge "$grace" ]; then signal KILL; fi
      sleep 1
      waited=$((waited + 1))
      beat "$mine" || exit 1
    done
  done
  rm -rf "$ended"
done

if read_last; then printf 'last %s\n' "$last"; fi
printf 'held %s\n' "$mine"
while read -r _ && beat "$mine"; do :; done
