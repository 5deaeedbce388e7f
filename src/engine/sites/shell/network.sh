# Prints the host's own addresses, and what each argument resolves to there.
cat /proc/net/fib_trie 2>/dev/null
[ ! -r /proc/net/if_inet6 ] || while read -r line; do printf 'inet6 %s\n' "$line"; done </proc/net/if_inet6
for name; do
  getent ahosts -- "$name" 2>/dev/null | while read -r address _; do
    printf 'resolves %s %s\n' "$address" "$name"
  done
done
true
