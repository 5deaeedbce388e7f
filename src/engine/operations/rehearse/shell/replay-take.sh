# Prints a file of the copy, or its digest. Further arguments: `cat` or `sha256sum`, and the path of the file in the copy.
. ./room.sh
enter_room
"$3" <"run/$4"
