# Copies a member's files to a directory beside them. The arguments are the work directory and the name of the copy. Each
# line of the input has a file and its place in the copy, and `end` follows the last. Only a whole copy gets its name.
. ./common.sh
work=$1 copy=$1/$2
set -e
for place in "$work" "$copy"; do [ ! -L "$place" ] || refuse link "$place"; done
mkdir -p "$copy"
rm -rf "$work"/copy-*/unfinished.*
new=$copy/unfinished.$$
trap 'rm -rf "$new"' EXIT
trap 'exit 1' HUP PIPE TERM
mkdir "$new"
while IFS=$T read -r source below; do
  if [ "$source" = end ]; then
    mv "$new" "$copy/data"
    sync "$copy/data" "$copy" "$work" "$work/.."
    exit 0
  fi
  file=$new/$below
  mkdir -p "${file%/*}"
  cp -p "$source" "$file"
  sync "$file"
  while file=${file%/*} && [ "$file" != "$new" ]; do sync "$file"; done
done
exit 1
