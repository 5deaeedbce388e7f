# Builds the new files, and stores the steps of a swap, without touching the member's files. Arguments: the data
# directory, the owner for it if it needs one, the journal, the name of this attempt, where files are kept, the hash
# program, and `gzip` if the input is compressed. Each attempt has its own files, because an earlier one may still be
# waiting for its input.
. ./common.sh
root=$1 owner=$2 attempt=$4 keep=$5 hasher=$6 packing=$7
new=$keep/new.$attempt
set -e
if [ ! -d "$root" ]; then
  (umask 022; mkdir -p "$(dirname "$root")")
  mkdir "$root"
  if command -v restorecon >/dev/null; then restorecon "$root" || true; fi
  sync "$root/.."
fi
cd "$root"
[ -z "$owner" ] || give "$owner" .
find_journal "$PWD" "$3"
case $keep in ./../*) journal=$keep ;; esac
for place in "$WORK" "$journal" "${keep%/*}" "$keep"; do [ ! -L "$place" ] || refuse link "$root/$place"; done
mkdir -p "$WORK" "$journal" "$keep"
lock
read_state "$journal" .
[ "$state" = none ] || refuse busy "$$"
# An attempt that never began its swap may have left a copy of the whole database.
for other in "${journal%/*}"/change-*; do
  read_state "$other" .
  if [ "$state" = none ] && [ ! -L "${keep%/*}/${other##*/}" ]; then rm -rf "${keep%/*}/${other##*/}"/new.*; fi
done
rm -rf "$keep"/new.* "$journal"/steps*
mkdir "$new"
rm "$WORK/change.lock"

give_up() {
  if [ "$(stat -f -c %a "$keep")" -lt 16 ]; then printf 'refused\tfull\t%s\n' "$root"; fi
  rm -rf "$new" "$journal/steps.$attempt"
}
trap give_up EXIT
trap 'exit 1' HUP PIPE TERM

# A file begins as a copy of $b unless that is `-`, and is patched in pieces of $c bytes. `verify` syncs and checks all of it, and `sample`
# checks only some pieces and leaves the sync to the caller.
follow_orders() {
  while IFS=$T read -r order a b c; do
    case $order in
    file) file=$new/$a origin=$b piece=$c; if [ "$b" != - ]; then cp -a "$b" "$file"; else : >"$file"; fi ;;
    patch) dd of="$file" bs="$piece" seek="$a" count="$b" iflag=fullblock conv=notrunc status=none ;;
    cut) dd if=/dev/null of="$file" bs=1 seek="$a" status=none ;;
    own) give "$a" "$file"; chmod "$b" "$file" ;;
    verify) sync "$file"; [ "$("$hasher" <"$file")" = "$a  -" ] || refuse differs "$b" ;;
    sample)
      digest=$(dd if="$file" bs="$piece" skip="$a" count="$b" status=none | "$hasher")
      [ "$digest" = "$c  -" ] || refuse differs "$origin" ;;
    step) printf '%s\t%s\n' "$a" "$b${c:+$T$c}" >>"$journal/steps.$attempt" ;;
    end)
      sync "$journal/steps.$attempt" "$new" "$keep" "$keep/.." "$keep/../.." "$journal" "$WORK" .
      return 0 ;;
    esac
  done
  return 1
}

if [ "$packing" = gzip ]; then gzip -dc | follow_orders; else follow_orders; fi
trap - EXIT
