# Takes rules back that are still on trial after a time. Takes the directory of the cut, the id, and the seconds.
cut=$1
. ./trial.sh
left=$3
while [ "$left" -gt 0 ] && [ -e "$cut/trial.$2" ]; do
  sleep 1
  left=$((left - 1))
done
take_back "$2"
