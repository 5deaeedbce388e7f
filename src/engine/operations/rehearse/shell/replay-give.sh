# Gives the copy to the server's user.
. ./room.sh
enter_room
[ "$(id -u)" != 0 ] || chown -R "$owner" run
