/** Leads connections to servers that this machine may not reach at their own addresses. */
export interface Route {
  /**
   * Returns the `host:port` that leads to `address`, once the server there has accepted a connection.
   * @throws An error with the `code` that a direct connection would fail with, or the reason of `signal`.
   */
  dial(address: string, signal: AbortSignal): Promise<string>;
  /** The name that the certificate at `address` must have, or null if that is the host of the address. */
  certificateName(address: string): string | null;
}

/** Returns the `host:port` of an endpoint, which may be a URL with or without a port. */
export function addressOf(endpoint: string): string {
  const [, scheme = '', address = ''] = /^(?:(https?):\/\/)?([^/]*)/i.exec(endpoint) ?? [];
  if (scheme === '' || /:\d+$/.test(address)) return address;
  return `${address}:${scheme.toLowerCase() === 'https' ? 443 : 80}`;
}

/** Splits `host:port`, and removes the brackets of an IPv6 address. The port is 0 if there is none. */
export function splitAddress(address: string): { host: string; port: number } {
  const [, host = address, port = '0'] = /^(\[.*\]|[^:]*):(\d+)$/.exec(address) ?? [];
  return { host: host.replace(/^\[(.*)\]$/, '$1'), port: Number(port) };
}

export function joinAddress(host: string, port: number): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

export function hostOf(address: string): string {
  return splitAddress(addressOf(address)).host;
}

/** Returns the host of `host:port` or a URL without brackets, or an empty string. */
export function parseHost(address: string): string {
  const host = /^(?:https?:\/\/)?(\[[^\]]+\]|[^/:]+)(?::\d+)?\/?$/i.exec(address)?.[1] ?? '';
  return host.replace(/^\[(.*)\]$/, '$1');
}
