import net from 'node:net';
import { shellQuote } from '../../../model/shell-quote.ts';

const EXAMINE = 'sudo raft-inspector doctor host';

/** Returns one command for each distinct host among these addresses (`host:port` or URLs). */
export function hostCommands(addresses: readonly string[]): string[] {
  const commands = addresses
    .map(hostOf)
    .filter((host) => host !== '')
    .map((host) => (isLoopback(host) ? EXAMINE : `ssh ${shellQuote(host)} ${EXAMINE}`));
  return [...new Set(commands)];
}

/** Returns the host of `host:port` or a URL without brackets, or an empty string. */
export function hostOf(address: string): string {
  const host = /^(?:https?:\/\/)?(\[[^\]]+\]|[^/:]+)(?::\d+)?\/?$/i.exec(address)?.[1] ?? '';
  return host.replace(/^\[(.*)\]$/, '$1');
}

export function isLoopback(host: string): boolean {
  return host.toLowerCase() === 'localhost' || host === '::1' || (net.isIPv4(host) && host.startsWith('127.'));
}
