# Writes its input to a file of the copy, and prints the digest. Further argument: the path of the file in the copy.
. ./room.sh
mkdir -p "$(dirname "$room")" || exit
enter_room
umask 077
mkdir -p "$(dirname "run/$3")" && cat >"run/$3" && sha256sum <"run/$3"
