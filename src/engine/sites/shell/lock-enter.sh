# Enters this shell in the lock directory `$lock`, and fails if the lock has ended. `leave` removes the entry.
# If `$lock` is empty, it fails only if another call than `$call` has locked the host since `$generation`.
# `successor` is set to the holder of that later generation.
# shellcheck disable=SC2034 # The caller uses `successor`.
: "${lock?}" "${base:?}" "${call:?}" "${generation:?}"
. ./describe-process.sh
. ./state.sh
successor=
leave() { [ -z "$lock" ] || rm -f "$lock/script.$$"; }
enter() { [ -n "$lock" ] && describe $$ && echo "$$ $born" > "$lock/script.$$" && [ -d "$lock" ]; }
is_latest() {
  for file in "$base.generation" "$state/generation"; do
    if read -r number by holder < "$file" && [ "$by" != "$call" ] && [ "$number" -ge "$generation" ]; then
      successor=$holder
      return 1
    fi
  done
}
enter || { is_latest && [ -z "$lock" ]; }
