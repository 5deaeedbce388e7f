# Removes the paths that list-leftovers.sh has printed. A directory is first renamed, so that no part of it is ever taken
# for a whole. It reads no input, so it ends even if the connection is lost.
. ./leftover-use.sh
trap '' HUP PIPE
set -e
for target; do
  directory=${target%/*} name=./${target##*/}
  exists "$target" || continue
  # The server's user may have put a link on the way since. From here on, no path is looked up again.
  cd -P -- "${directory:-/}"
  { [ "$PWD" = "${directory:-/}" ] && [ ! -L "$name" ]; } || refuse link "$target"
  if is_in_use "$target"; then refuse used "$target"; fi
  if [ -d "$name" ] && [ "${name%.removing}" = "$name" ]; then
    if is_in_use "$target.removing"; then refuse used "$target.removing"; fi
    rm -rf -- "$name.removing"
    mv -- "$name" "$name.removing"
    sync . 2>/dev/null || true
    name=$name.removing
  fi
  rm -rf -- "$name"
  case ${PWD##*/} in
  copy-* | change-* | undo-* | snapshots | *"$WORK-snapshots" | settings) rmdir -- "../${PWD##*/}" 2>/dev/null || true ;;
  esac
done
