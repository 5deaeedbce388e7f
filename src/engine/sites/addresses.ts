import net from 'node:net';
import { shellScript } from '../system/shell-script.ts';
import type { Host } from './host.ts';

/** The IPv4 addresses that the server of a host has after its next start, if all these hosts are stopped and it starts first. */
export async function readNextAddresses(host: Host, stopped: readonly Host[]): Promise<string[]> {
  const predicted = await predictAddresses(host, stopped);
  return predicted.length > 0 ? predicted : readHostAddresses(host);
}

/** The same, but empty if a stop and a start do not change them. */
export async function predictAddresses(host: Host, stopped: readonly Host[]): Promise<string[]> {
  return (await host.container?.predictAddresses?.(stopped)) ?? [];
}

/** The IPv4 addresses of a host without loopback and link-local ones. Empty if its kernel does not list them. */
async function readHostAddresses(host: Host): Promise<string[]> {
  return (await readNetwork(host, [])).own.filter((address) => net.isIPv4(address));
}

/** The IP addresses of a host without loopback and link-local ones, and those to which it resolves each name. */
export async function readNetwork(
  host: Pick<Host, 'run' | 'container'>,
  names: readonly string[],
): Promise<{ own: string[]; resolved: Record<string, string[]> }> {
  if (host.container !== undefined) return host.container.readNetwork(names);
  const asked = names.filter((name) => net.isIP(name) === 0);
  const { stdout } = await host.run(shellScript('sites/shell/network.sh'), asked, {
    asLoginUser: true,
    maxBytes: 16 * 1024 ** 2,
  });
  const four = [...stdout.matchAll(/ ([\d.]+)\n(?: +\/.*\n)*? +\/32 host LOCAL/g)].map(([, address = '']) => address);
  const six = [...stdout.matchAll(/^inet6 ([\da-f]{32}) /gm)].map(([, hex = '']) =>
    hex.replaceAll(/(.{4})(?!$)/g, '$1:'),
  );
  const answers = [...stdout.matchAll(/^resolves (\S+) (.*)$/gm)];
  const resolve = (name: string): string[] =>
    asked.includes(name) ? answers.flatMap(([, address = '', of]) => (of === name ? [address] : [])) : [name];
  return {
    own: distinct([...four, ...six]).filter((address) => !/^(?:127\.|169\.254\.|fe80:|::1$)/.test(address)),
    resolved: Object.fromEntries(names.map((name) => [name, distinct(resolve(name))])),
  };
}

/** An IPv6 address has many spellings. */
function distinct(addresses: readonly string[]): string[] {
  const spell = (address: string): string =>
    net.isIPv6(address) ? new net.SocketAddress({ address, family: 'ipv6' }).address : address;
  return [...new Set(addresses.map(spell))];
}
