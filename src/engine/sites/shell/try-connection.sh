# Tries a TCP connection with the first program of this host that gives a clear answer.
# Takes the name or address, the port, and the time limit in whole seconds.
# Prints `open`, `closed` (refused), `silent` (no route, an unknown name, or no answer in time) or `unknown`.
name=$1 port=$2 seconds=$3

has() { command -v "$1" >/dev/null; }
answer() { echo "$1"; exit 0; }

# Answers if $said has one of the system's reasons for a failed connection. Any other failure says nothing about the
# address: the program may lack a feature, or this user may not be allowed to use the network.
answer_by_reason() {
  case $said in
    *'Connection refused'*) answer closed ;;
    *'No route to host'* | *'is unreachable'* | *'Host is down'* | *'timed out'*) answer silent ;;
    *'Name or service not known'* | *'Name does not resolve'* | *'failure in name resolution'* | *'bad address'*) answer silent ;;
  esac
}

if has bash && has timeout; then
  # shellcheck disable=SC2016 # The inner shell expands the arguments.
  said=$(timeout "$seconds" bash -c 'echo trying; exec 3<>"/dev/tcp/$1/$2" && echo connected' bash "$name" "$port" 2>&1)
  # GNU's timeout exits with 124, and BusyBox's with the status of SIGTERM.
  case $?:$said in
    *connected) answer open ;;
    124:*trying* | 143:*trying*) answer silent ;;
  esac
  answer_by_reason
fi

if has perl; then
  said=$(perl -MIO::Socket::IP -e '
    $SIG{ALRM} = sub { print "timed out"; exit };
    alarm $ARGV[2];
    print IO::Socket::IP->new(PeerHost => $ARGV[0], PeerPort => $ARGV[1], GetAddrInfoFlags => 0) ? "connected" : $@;
  ' "$name" "$port" "$seconds" 2>&1)
  [ "$said" != connected ] || answer open
  answer_by_reason
fi

for python in python3 python; do
  has "$python" || continue
  said=$("$python" -E -c 'import socket, sys
socket.create_connection((sys.argv[1], int(sys.argv[2])), int(sys.argv[3]))' "$name" "$port" "$seconds" 2>&1) && answer open
  answer_by_reason
done

if has nc; then
  said=$(nc -v -z -w "$seconds" "$name" "$port" 2>&1 </dev/null) && answer open
  answer_by_reason
fi

# curl comes late because it sends a request, which Consul logs as an error on its port for Raft.
if has curl; then
  case $name in *:*) url="http://[$name]:$port/" ;; *) url="http://$name:$port/" ;; esac
  said=$(curl -q -g -s -v -I -o /dev/null --noproxy '*' --max-time "$seconds" -w 'took=%{time_connect}' "$url" 2>&1)
  code=$?
  # The time that connecting took is zero unless there was a connection. curl ends with 6 for an unknown name.
  case $said in
    *took=*) case ${said##*took=} in *[1-9]*) answer open ;; esac ;;
  esac
  case $code in 6 | 28) answer silent ;; 7) answer_by_reason ;; esac
fi

# Some builds of BusyBox have neither -v nor -z. If such an nc is still running at the end, it may be connected.
if has nc && has timeout; then
  said=$(timeout $((seconds + 2)) nc -w "$seconds" "$name" "$port" 2>&1 </dev/null >/dev/null) && answer open
  answer_by_reason
fi

answer unknown
