# Runs a program for at most 10 seconds. Takes the user, which is empty for root, and the command.
user=$1
shift
cd / || exit
if [ -z "$user" ] || [ "$user" = "$(id -un)" ]; then exec timeout 10 "$@"; fi
exec timeout 10 sudo -n -u "$user" -- "$@"
