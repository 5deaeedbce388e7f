import type { Host } from './host.ts';

/** The IPv4 addresses of a host without loopback and link-local ones. Empty if its kernel does not list them. */
export async function readHostAddresses(host: Host): Promise<string[]> {
  const { stdout } = await host.run('cat /proc/net/fib_trie', [], { asLoginUser: true });
  const local = [...stdout.matchAll(/ ([\d.]+)\n(?: +\/.*\n)*? +\/32 host LOCAL/g)].map(([, address = '']) => address);
  return [...new Set(local)].filter((address) => !/^(?:127|169\.254)\./.test(address));
}
