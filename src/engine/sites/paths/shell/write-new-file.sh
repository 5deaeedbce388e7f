# Creates a file from its input, completely or not at all. Exits with 17 if the name is taken.
# Takes the file, its directory and its SHA-256. Without a checksum, it only finds out whether the file could be written.
# If a fourth argument names more bytes than are free there, it prints that number and exits with 28.
file=$1 directory=$2 sum=$3 needed=${4:-0}
if [ -e "$file" ] || [ -L "$file" ]; then exit 17; fi
umask 077
mkdir -p -- "$directory" && aside=$(mktemp "$directory/.raft-inspector-XXXXXX") || exit 1
trap 'rm -f -- "$aside"' EXIT
trap 'exit 1' HUP PIPE TERM
[ -n "$sum" ] || exit 0
# Some network file systems report no size.
if sizes=$(stat -f -c '%b %a %S' "$directory" 2>/dev/null) && [ "${sizes%% *}" != 0 ]; then
  sizes=${sizes#* }
  free=$((${sizes% *} * ${sizes#* }))
  [ "$free" -ge "$needed" ] || { echo "$free"; exit 28; }
fi
cat > "$aside" || exit 1
[ "$(sha256sum < "$aside")" = "$sum  -" ] || { echo 'the copy differs from the original' >&2; exit 1; }
sync "$aside" || exit 1
ln -- "$aside" "$file" 2>/dev/null || { mv -n -- "$aside" "$file" && [ ! -e "$aside" ]; } || exit 17
sync "$directory"
