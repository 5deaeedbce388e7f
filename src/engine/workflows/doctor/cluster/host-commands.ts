import net from 'node:net';
import { shellQuote } from '../../../model/shell-quote.ts';

const EXAMINE = 'sudo raft-inspector doctor host';

/** The commands that examine the hosts of these addresses, each once: `host:port` or URLs. */
export function hostCommands(addresses: readonly string[]): string[] {
  const commands = addresses
    .map(hostOf)
    .filter((host) => host !== '')
    .map((host) => (isLoopback(host) ? EXAMINE : `ssh ${shellQuote(host)} ${EXAMINE}`));
  return [...new Set(commands)];
}

/** The host in `host:port` or a URL, without brackets; empty where there is none. */
export function hostOf(address: string): string {
  const host = /^(?:https?:\/\/)?(\[[^\]]+\]|[^/:]+)(?::\d+)?\/?$/i.exec(address)?.[1] ?? '';
  return host.replace(/^\[(.*)\]$/, '$1');
}

/** Whether a host is reached from itself only. */
export function isLoopback(host: string): boolean {
  return host.toLowerCase() === 'localhost' || host === '::1' || (net.isIPv4(host) && host.startsWith('127.'));
}
