# Shared by the scripts of a copy on a host. Their first arguments are the installed program or nothing, the pids of the
# running server, and the names that its program may have.
. ./memory.sh
set -u
installed=$1 pids=$2 names=$3
# No account has this id, so no other process can look into the copy.
user=65533

# Sets `program`, and a `group` that may run it. A script that only starts the server would not run in a private root.
find_program() {
  program=$(readlink -f "$(command -v "$installed")" 2>/dev/null)
  case $(head -c 4 "$program" 2>/dev/null) in ?ELF) ;; *) program='' ;; esac
  case " $names " in *" ${installed##*/} "*) ;; *) program='' ;; esac
  for pid in $pids; do
    [ -z "$program" ] || break
    case " $names " in *" $(cat "/proc/$pid/comm" 2>/dev/null) "*) program=/proc/$pid/exe ;; esac
  done
  [ -n "$program" ] || return 1
  # shellcheck disable=SC2034 # The scripts that include this one use it.
  case $(stat -L -c %A "$program") in *x) group=$user ;; *) group=$(stat -L -c %g "$program") ;; esac
}
