# Removes the copy of a server's program that keep-program.sh has made.
. ./room.sh
[ -d "$room" ] || exit 0
enter_room
rm -f program
cd / && rmdir "$room"
