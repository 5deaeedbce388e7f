# Prints the total and the available memory of the machine that runs the containers, in KiB.
. ./memory.sh
printf '%s %s\n' "$(memory MemTotal)" "$(memory MemAvailable)"
