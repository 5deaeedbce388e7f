# Runs the container that keeps a copy, and then removes both containers, even if the operator's process is gone.
# Takes their names, and the command of the engine.
server=$1 keeper=$2
shift 2
trap '' HUP PIPE TERM
"$@"
code=$?
for name in "$server" "$keeper"; do "$1" rm --force --volumes "$name" >/dev/null 2>&1; done
exit "$code"
