# Accepts and closes connections on each of the given ports, until the pod ends.
for port; do
  nc -ll -p "$port" -e true </dev/null >/dev/null 2>&1 &
done
