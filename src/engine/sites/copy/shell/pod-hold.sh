# The program of the containers in which a copy is loaded and kept. It succeeds once the file that it is given exists.
# It ends the pod if no keeper has shown itself for two minutes. Takes that file, and the looks in each second.
trap 'exit 1' TERM
cd /keeper || exit
quiet=0
until [ -e "$1" ]; do
  if [ -e alive ]; then rm -f alive; quiet=0; else quiet=$((quiet + 1)); fi
  # The containers of the pod share their processes and their user.
  [ "$quiet" -lt $((120 * $2)) ] || { kill -9 -1; exit 1; }
  usleep $((1000000 / $2))
done
