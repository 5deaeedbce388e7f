# Prints the addresses of a full name, one on a line, as this pod resolves it.
getent ahosts -- "$1" 2>/dev/null | while read -r address _; do echo "$address"; done
command -v getent >/dev/null && exit 0
# The addresses before the first `Name:` are those of the DNS server.
nslookup "$1" 2>/dev/null | while read -r field value _; do
  case $field in
    Name:) is_answer=yes ;;
    Address:) [ -z "${is_answer-}" ] || echo "$value" ;;
  esac
done
