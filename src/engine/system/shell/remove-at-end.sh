# Removes directories when the process that writes its input has ended in any way. Each line of input is a directory.
trap '' HUP INT TERM
set --
while IFS= read -r directory; do set -- "$@" "$directory"; done
# A server that ran in one of them may still be ending.
rm -rf -- "$@" || { sleep 2; rm -rf -- "$@"; }
