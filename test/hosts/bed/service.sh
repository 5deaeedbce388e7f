#!/bin/sh
# Starts and stops one server on a host without systemd. It is installed as NAME-service, and runs /etc/NAME.run.
name=${0##*/}
name=${name%-service}
pidfile=/run/$name.pid
running() { [ -s "$pidfile" ] && read -r pid <"$pidfile" && kill -0 "$pid" 2>/dev/null; }

case ${1:-} in
start)
  running && exit 0
  cd /
  setsid env -i PATH=/usr/local/bin:/usr/bin sh "/etc/$name.run" >>"/var/log/$name.log" 2>&1 </dev/null &
  echo $! >"$pidfile"
  ;;
stop)
  running || exit 0
  kill "$pid"
  while running; do sleep 0.05; done
  rm -f "$pidfile"
  ;;
restart) "$0" stop && "$0" start ;;
status) if running; then echo running; else echo stopped && exit 3; fi ;;
*) echo "Usage: $name-service start|stop|restart|status" >&2 && exit 2 ;;
esac
