# The program of a witness pod. Takes the control port, the barred port, and its life in seconds.
# The control port is open only while the barred one is, so a client that reaches the first knows that of the second.
trap 'exit 0' TERM
{
  nc -ll -p "$2" -e true
  kill $$
} &
until nc 127.0.0.1 "$2" -e true 2>/dev/null; do sleep 0.05; done
nc -ll -p "$1" -e true &
sleep "$3" &
wait $!
