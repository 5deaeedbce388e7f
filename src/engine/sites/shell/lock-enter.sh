# Enters this shell in the lock directory `$lock`, and fails if the lock has ended. `leave` removes the entry.
# If `$lock` is empty, it fails only if the host has been locked since `$call` had it with `$generation`.
# `successor` is set to the holder of that later generation.
# shellcheck disable=SC2034 # The caller uses `successor`.
: "${lock?}" "${base:?}" "${call:?}" "${generation:?}"
. ./describe-process.sh
. ./lock-last.sh
successor=
leave() { [ -z "$lock" ] || rm -f "$lock/script.$$"; }
enter() { [ -n "$lock" ] && describe $$ && echo "$$ $born" > "$lock/script.$$" && [ -d "$lock" ]; }
is_latest() {
  read_last || return 0
  if [ "$number" -gt "$generation" ] || { [ "$number" = "$generation" ] && [ "$by" != "$call" ]; }; then
    successor=$last
    return 1
  fi
}
enter || { is_latest && [ -z "$lock" ]; }
