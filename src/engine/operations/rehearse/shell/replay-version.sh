# Prints what the server's program says about its version, if it can be run in isolation, and changes nothing. Further
# arguments: the installed program, the pid of the running server, and the flag for the version. The first two may be empty.
. ./room.sh
program=${3:-/proc/$4/exe}
isolated timeout 10 true 2>/dev/null || skip no-namespace
command -v "$program" >/dev/null || skip no-program
isolated timeout 30 "$program" "$5" 2>/dev/null </dev/null || skip not-runnable
