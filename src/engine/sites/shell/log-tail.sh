# last_lines <lines> <depth> <command>... prints the end of a log. The command gets a number of lines as its last argument.
# With a depth, it reads that many lines, and keeps only the beginning of each stack trace of Go.
last_lines() {
  tail_lines=$1 tail_depth=$2
  shift 2
  if [ -z "$tail_depth" ]; then
    "$@" "$tail_lines"
  else
    "$@" "$tail_depth" | fold_traces | tail -n "$((tail_lines + 40))" | tail -c 1048576
  fi
}

fold_traces() {
  frames=0
  while IFS= read -r line || [ -n "$line" ]; do
    case $line in
      *'goroutine '[0-9]*']:') frames=$((frames + 1)) ;;
      '' | *' F' | *' F ' | *']: ' | *')' | *' +0x'* | *' pc=0x'* | *.go:*[0-9] | *.s:*[0-9] | *'created by '* | *'goroutine running on'* | *' elided...')
        [ "$frames" = 0 ] || frames=$((frames + 1))
        ;;
      *) frames=0 ;;
    esac
    [ "$frames" -gt 40 ] || printf '%s\n' "$line"
  done
}
