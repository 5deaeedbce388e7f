// Explains a request that has failed on its way through a proxy. No request is ever repeated without the proxy.
import type { NoTunnelError } from '../../../system/proxy-agent.ts';
import type { HttpProxy } from '../../../system/proxy-variables.ts';
import { Failure } from './failure.ts';

export function judgeNoTunnel({ message, status, isTimeout }: NoTunnelError): Failure {
  if (status === 407) return new Failure(message, 'Give the login as http://user:password@host:port, percent-encoded');
  if (status !== null && status < 500 && status !== 429)
    return new Failure(message, 'Let the proxy allow CONNECT to that host and port');
  const hint = 'Check that the variable is http://host:port, and that the proxy runs and reaches the server';
  return new Failure(message, hint, { isTransient: true, isSilent: isTimeout });
}

/** Adds the proxy, and how to do without it, to a failure that it may have caused. */
export function nameProxy(error: unknown, proxy: HttpProxy | null): unknown {
  if (proxy === null || !(error instanceof Failure)) return error;
  const { message, hint, facts } = error;
  // A bucket may admit only a private endpoint, and an answer without a code may be the page of a proxy that opens TLS.
  if (facts.code && facts.kind !== 'refused') return error;
  const { origin, variable, host, exemptions } = proxy;
  const through = `through the proxy ${origin === null ? '' : `${origin} `}of ${variable}`;
  const list = exemptions === 'NO_PROXY' ? exemptions : `${exemptions}, which is read in place of NO_PROXY`;
  return new Failure(
    facts.status === undefined ? `${through}, ${message}` : `${message}, ${through}`,
    `${hint}. To go without the proxy, add ${host} to ${list}`,
    facts,
  );
}
