# Stores the record, which is the standard input, and loads rules that take themselves back unless `keep.sh` follows.
# Takes the size of the record, the summary, the rules (which may be empty), the id of the trial, its seconds, and the
# text of `watch.sh`.
. ../../shell/make-state.sh
. ./place.sh
umask 077
mkdir -p -- "$cut" || exit
# A connection that is lost ends the input early.
cat >"$cut/record.new" && [ $(($(wc -c <"$cut/record.new"))) -eq "$1" ] || exit
sync "$cut/record.new" 2>/dev/null
mv -f -- "$cut/record.new" "$cut/record" && printf %s "$2" >"$cut/summary" || exit
sync "$cut" "$state" 2>/dev/null
[ -n "$3" ] || exit 0

rm -f -- "$cut"/trial.*
printf '%s\n' "$3" >"$cut/trial.$4" || exit
detach=
! has setsid || detach=setsid
# Not every BusyBox has nohup.
(trap "" HUP && exec $detach /bin/sh -c "$6" sh "$cut" "$4" "$5") </dev/null >/dev/null 2>&1 &
load_rules "$cut/trial.$4" && exit
take_back "$4"
exit 1
