// Leads the connections of Node's HTTP client through tunnels of a proxy (RFC 9110, section 9.3.6).
import http from 'node:http';
import https from 'node:https';
import type { Duplex } from 'node:stream';
import tls from 'node:tls';
import type { HttpProxy } from './proxy-variables.ts';
import { joinAddress } from './route.ts';

/** The proxy has opened no tunnel, so nothing has reached the server. */
export class NoTunnelError extends Error {
  /** @param status That of the proxy's answer, or null if there was none. */
  constructor(
    message: string,
    readonly status: number | null = null,
    readonly isTimeout = false,
  ) {
    super(message);
  }
}

export interface Tunnels {
  readonly proxy: HttpProxy;
  /** The time that the proxy gets to open one. */
  readonly timeoutMs: number;
  /** The authorities for a proxy that speaks TLS itself, or null for those of Node. */
  readonly ca: string | null;
}

/** Plain HTTP takes a tunnel too, so that the proxy neither answers from a cache nor changes what was signed. */
export function createProxyAgent(tunnels: Tunnels, scheme: 'http' | 'https', options: https.AgentOptions): http.Agent {
  const agent = scheme === 'https' ? new https.Agent(options) : new http.Agent(options);
  const createConnection = (target: tls.ConnectionOptions, done: (error: unknown, socket?: Duplex) => void): void => {
    openTunnel(tunnels, joinAddress(target.host ?? '', Number(target.port)))
      .then((socket) => (scheme === 'https' ? tls.connect({ ...target, socket }) : socket))
      .then((socket) => done(null, socket), done);
  };
  return Object.assign(agent, { createConnection });
}

export function openTunnel(
  { proxy: { origin, authorization }, timeoutMs, ca }: Tunnels,
  address: string,
): Promise<Duplex> {
  if (origin === null) return Promise.reject(new NoTunnelError('its value is not the URL of an HTTP proxy'));
  return new Promise((resolve, reject) => {
    const headers = { host: address, ...(authorization !== null && { 'proxy-authorization': authorization }) };
    const options = { method: 'CONNECT', path: address, headers, agent: false };
    const request = origin.startsWith('https:')
      ? https.request(origin, { ...options, ...trustOnly(origin, ca) })
      : http.request(origin, options);
    const timer = setTimeout(() => {
      reject(new NoTunnelError('it opened no tunnel in time', null, true));
      request.destroy();
    }, timeoutMs);
    request.on('error', ({ code = 'no code' }: NodeJS.ErrnoException) => {
      clearTimeout(timer);
      reject(new NoTunnelError(`the connection to it failed (${code})`));
    });
    request.once('connect', ({ statusCode = 0 }, socket) => {
      clearTimeout(timer);
      if (statusCode >= 200 && statusCode < 300) return resolve(socket.setNoDelay(true));
      socket.destroy();
      reject(new NoTunnelError(`it opened no tunnel to ${address} (HTTP ${statusCode})`, statusCode));
    });
    request.end();
  });
}

/** Node would otherwise expect the name in the header Host, which is that of the server behind the proxy. */
function trustOnly(origin: string, ca: string | null): https.RequestOptions {
  const { hostname } = new URL(origin);
  return { servername: /^[\d.]+$|:/.test(hostname) ? '' : hostname, rejectUnauthorized: true, ...(ca && { ca }) };
}
