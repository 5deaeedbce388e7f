# Prints "yes" if the drop-in that retires a unit can be written. It changes nothing.
. ./unit-common.sh
directory=${retired%/*}
[ -d "$directory" ] || directory=${directory%/*}
[ ! -w "$directory" ] || echo yes
