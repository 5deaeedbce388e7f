# Shared by the scripts that read and change a member's data. They exchange lines of fields that are separated by tabs,
# and never handle a name with a control character. A script that refuses prints `refused`, a reason and a detail.
# WORK and BLOCKER repeat WORK_DIRECTORY and START_BLOCKER, which never change.
# shellcheck disable=SC2034 # The scripts that include this file use the variables.
set -u
umask 077
export TZ=UTC0
unset CDPATH QUOTING_STYLE
T='	'
NL='
'
IFS=$NL
WORK=.raft-inspector
BLOCKER='raft-inspector is replacing the files of this data directory, and this file keeps the server from starting.
Do not delete it. Run the interrupted raft-inspector command again to finish.
'

refuse() { printf 'refused\t%s\t%s\n' "$1" "$2"; exit 3; }
# In a helper pod, scripts run as the server's own user, who cannot give files away and need not.
give() { if [ "$(id -u)" = 0 ]; then chown "$1" "$2"; else chown "$1" "$2" 2>/dev/null || true; fi; }
exists() { [ -e "$1" ] || [ -L "$1" ]; }

is_blocker() {
  [ -f "$1" ] && [ "$(stat -c %s "$1")" = 186 ] && [ "$(cat "$1")$NL" = "$BLOCKER" ]
}

# Names a process so that neither a reused pid nor a reboot can be mistaken for it.
identity() {
  { read -r fields <"/proc/$1/stat" && read -r boot </proc/sys/kernel/random/boot_id; } 2>/dev/null || return 1
  IFS=' '
  # shellcheck disable=SC2086 # The fields are split on purpose.
  set -- "$1" ${fields##*) }
  IFS=$NL
  [ "$2" != Z ] && printf '%s:%s:%s' "$1" "${21}" "$boot"
}

# A swap goes on when its connection is lost, so the next call may find it still running.
await_swap() {
  waited=0
  while [ -L "$1" ] && holder=$(readlink "$1") && [ "$(identity "${holder%%:*}")" = "$holder" ]; do
    waited=$((waited + 1))
    [ $waited -le 600 ] || refuse busy "${holder%%:*}"
    sleep 1
  done
}

lock() {
  me=$(identity $$) || refuse no-proc /proc
  for _ in 1 2 3; do
    ln -sn "$me" "$WORK/change.lock" 2>/dev/null && return
    await_swap "$WORK/change.lock"
    rm -f "$WORK/change.lock"
  done
  ln -sn "$me" "$WORK/change.lock"
}

# Sets $journal to the directory of the journal $2 of the data directory $1. That is inside it, unless the server's image
# may delete it. The work directory is then beside it, and the one inside only holds the lock.
find_journal() {
  journal=$1/$WORK/$2
  [ ! -d "$1$WORK/$2" ] || journal=$1$WORK/$2
}

# Sets $state for the journal $1 of the data directory $2. Steps that have not blocked the start yet have changed nothing, and do not count.
read_state() {
  state=none
  [ -f "$1/steps" ] || return 0
  if [ -e "$1/done" ]; then state='done'
  elif [ -e "$1/abandoned" ]; then state=abandoned
  elif [ -e "$1/blocked" ]; then state=begun
  else
    while IFS=$T read -r step file _; do
      if [ "$step" = block ] && (cd "$2" && is_blocker "$file"); then state=begun; fi
    done <"$1/steps"
  fi
}

# Sets $user to the pid, the name and the file of a process that has one of the files in $1 open. Inodes are compared,
# because a container sees other paths, but only for known names, because stat hangs on a network disk that is down.
find_user() {
  user=
  [ -d /proc/self/fd ] || refuse no-proc /proc
  # shellcheck disable=SC2012 # One ls reads all links much faster than a readlink for each.
  open=$(ls -ln /proc/[0-9]*/fd/ 2>/dev/null) || true
  set -f
  for line in $open; do
    case $line in
    /proc/*) fds=${line%:} ;;
    l*' -> /'*)
      base=${line##*/}
      base=${base% '(deleted)'}
      case $1 in *"/$base$NL"*) ;; *) continue ;; esac
      fd=${line%% '->' *}
      for file in $1; do
        # shellcheck disable=SC3013 # dash and BusyBox have -ef.
        [ "$fds/${fd##* }" -ef "$file" ] || continue
        pid=${fds#/proc/}
        pid=${pid%%/*}
        { read -r program <"/proc/$pid/comm"; } 2>/dev/null || continue
        # A read of ours can outlive its connection.
        case $program:$line in dd:lr-* | cp:lr-*) continue ;; esac
        user=$pid$T$program$T$file
        break 2
      done ;;
    esac
  done
  set +f
}
