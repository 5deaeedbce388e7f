# Replaces one file of a record with the standard input. Takes the name of the record, that of the file, and its size.
. ./make-state.sh
umask 077
directory=$state/changes/$1
new=$directory/$2.$$
mkdir -p -- "$directory" || exit
# A connection that is lost ends the input early.
if cat >"$new" && [ $(($(wc -c <"$new"))) -eq "$3" ]; then
  sync "$new" 2>/dev/null
  mv -f -- "$new" "$directory/$2" && exit
fi
rm -f -- "$new"
exit 1
