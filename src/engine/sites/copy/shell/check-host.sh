# Prints what a copy would find on this host, and changes nothing: a line with the total and the available memory in KiB
# and the size of a program that has to be copied, and then its version. Otherwise it prints `lacks` and what is missing.
. ./host-common.sh
lacks() { printf 'lacks %s\n' "$1"; exit 0; }

for tool in unshare setpriv mount chroot; do command -v "$tool" >/dev/null || lacks "$tool"; done
command -v bash >/dev/null || command -v nc >/dev/null || lacks 'bash or nc'
unshare --net --mount --pid --ipc --fork --propagation slave true 2>/dev/null || lacks 'the right to make namespaces'
setpriv --inh-caps +dac_override --ambient-caps +dac_override true 2>/dev/null || lacks 'a setpriv with --ambient-caps'
find_program || lacks "the server's program"
case $program in /proc/* | /tmp/*) bytes=$(stat -L -c %s "$program") ;; *) bytes=0 ;; esac
exec 5<"$program"
version=$(unshare --net setpriv --no-new-privs --reuid "$user" --regid "$group" --clear-groups \
  timeout 60 env -i HOME=/ /proc/self/fd/5 --version 2>/dev/null </dev/null) || lacks 'a program that runs outside its service'
printf '%s %s %s\n%s\n' "$(memory MemTotal)" "$(memory MemAvailable)" "$bytes" "$version"
