# Asks a server's program for its version or the like. A wrapper that drops its arguments would start the server on the
# real data instead, so it is not run.
# Arguments: the user, which is empty for root; the time limit in seconds; `binary` to run no script at all, or else
# `any`; and the command.
user=$1 seconds=$2 allowed=$3
shift 3
cd / || exit
refuse() {
  echo "$1" >&2
  exit 126
}
if [ "$(head -c 2 -- "$1")" = '#!' ]; then
  [ "$allowed" = any ] || refuse 'it is a script'
  case $(head -n 1 -- "$1") in *sh | *sh\ *)
    # shellcheck disable=SC2016 # These are texts to look for.
    case $(head -c 65536 -- "$1") in
      *'$@'* | *'${@'* | *'$*'* | *'${*'* | *'$1'* | *'${1'*) ;;
      *) refuse 'it is a script that does not read its arguments' ;;
    esac
    ;;
  esac
fi
if [ -z "$user" ] || [ "$user" = "$(id -un)" ]; then exec timeout "$seconds" "$@"; fi
exec timeout "$seconds" sudo -n -u "$user" -- "$@"
