# Tells whether something still uses what the tool has left. Paths have no symbolic links.
. ./common.sh
[ -d /proc/self/fd ] || refuse no-proc /proc
# shellcheck disable=SC2012 # One ls reads all links much faster than a readlink for each.
open=$(ls -ln /proc/[0-9]*/fd/ 2>/dev/null) || true
mounts=$(cut -d ' ' -f 5 /proc/self/mountinfo) || exit 1
# The kernel writes a space as \040, and %b reads that.
mounts=$(printf '%b' "$mounts") || exit 1

# Whether a process has a file in $1 open, or another file system is mounted there.
is_in_use() {
  case $open$NL in *" -> $1/"* | *" -> $1$NL"*) return 0 ;; esac
  case $NL$mounts$NL in *"$NL$1/"* | *"$NL$1$NL"*) return 0 ;; esac
  return 1
}
