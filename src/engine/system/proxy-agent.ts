// Leads connections through tunnels of an HTTP proxy (RFC 9110, section 9.3.6).
import { EventEmitter } from 'node:events';
import type { ClientRequest } from 'node:http';
import type { AgentOptions } from 'node:https';
import type { Socket } from 'node:net';
import { HttpsProxyAgent } from 'https-proxy-agent';
import type { HttpProxy } from './proxy-variables.ts';
import { joinAddress, splitAddress } from './route.ts';

type Target = Parameters<HttpsProxyAgent<string>['connect']>[1];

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

/** Plain HTTP takes a tunnel too, so that the proxy neither answers from a cache nor changes what was signed. */
export class TunnelAgent extends HttpsProxyAgent<string> {
  /**
   * @param openingMs The time that the proxy gets to open a tunnel.
   * @param options Those for TLS apply both to the proxy and to the server.
   * @throws {NoTunnelError} If the proxy has no valid URL.
   */
  constructor({ origin, authorization }: HttpProxy, openingMs: number, options: AgentOptions = {}) {
    if (origin === null) throw new NoTunnelError('its value is not the URL of an HTTP proxy');
    // The package would log a login in the URL under DEBUG.
    const headers = authorization === null ? {} : { 'Proxy-Authorization': authorization };
    super(origin, { ...options, headers, noDelay: true, timeout: openingMs });
    Object.assign(this.options, options);
  }

  /** The package would replay a refusal of the proxy as the answer of the server. */
  override async connect(request: ClientRequest, target: Target): Promise<Socket> {
    const startedAtMs = performance.now();
    let status: number | null = null;
    request.once('proxyConnect', ({ statusCode }: { statusCode: number }) => (status = statusCode));
    const socket = await super.connect(request, target).catch(({ code }: NodeJS.ErrnoException) => {
      if (status !== null) return null;
      // The package's error for a timeout has no code. A timer can fire slightly early.
      const isLate = code === undefined && performance.now() - startedAtMs > 0.9 * (this.connectOpts.timeout ?? 0);
      if (isLate) throw new NoTunnelError('it opened no tunnel in time', null, true);
      throw new NoTunnelError(`the connection to it failed (${code ?? 'no answer in HTTP'})`);
    });
    if (socket !== null && status === 200) return socket;
    const address = joinAddress(target.host ?? '', target.port);
    throw new NoTunnelError(`it opened no tunnel to ${address} (HTTP ${status})`, status);
  }
}

/** Returns a bare connection. @throws {NoTunnelError} */
export async function openTunnel(proxy: HttpProxy, address: string, openingMs: number): Promise<Socket> {
  const target = { ...splitAddress(address), secureEndpoint: false as const };
  return await new TunnelAgent(proxy, openingMs).connect(new EventEmitter() as ClientRequest, target);
}
