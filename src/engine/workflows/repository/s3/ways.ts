import type { NoTunnelError } from '../../../system/proxy-agent.ts';
import type { HttpProxy } from '../../../system/proxy-variables.ts';
import { Failure } from './failure.ts';

export type Way = 'proxy' | 'direct';

/**
 * Chooses between a proxy and a direct connection. The variables are often set for other programs, on a machine that
 * reaches its bucket only directly. So the proxy comes first, and the way that last worked is kept.
 */
export class Ways {
  private current: Way = 'proxy';
  /** Until then a denial may be due to the way, as with a bucket that admits only a private endpoint. */
  private hasWorked = false;

  constructor(private readonly proxy: HttpProxy | null) {}

  /** @throws {Failure} The server's answer if either way led to one, and otherwise what went wrong on both. */
  async take<T>(attempt: (way: Way) => Promise<T>): Promise<T> {
    const { proxy, current, hasWorked } = this;
    if (proxy === null) return await attempt('direct');
    const failures = new Map<Way, Failure>();
    for (const way of current === 'proxy' ? (['proxy', 'direct'] as const) : (['direct', 'proxy'] as const)) {
      try {
        const result = await attempt(way);
        this.keep(way);
        return result;
      } catch (error) {
        if (!(error instanceof Failure)) throw error;
        const isMissing = error.facts.code === 'NoSuchKey';
        if (isMissing) this.keep(way);
        if (isMissing || (hasWorked && way === current && isAnswer(error))) throw error;
        failures.set(way, error);
      }
    }
    throw joinFailures(proxy, failures.get('proxy') as Failure, failures.get('direct') as Failure);
  }

  private keep(way: Way): void {
    this.current = way;
    this.hasWorked = true;
  }
}

export function judgeNoTunnel({ message, status, isTimeout }: NoTunnelError): Failure {
  if (status === 407) return new Failure(message, 'Give the login as http://user:password@host:port, percent-encoded');
  if (status !== null && status < 500 && status !== 429)
    return new Failure(message, 'Let the proxy allow CONNECT to that host and port');
  const hint = 'Check that the variable is http://host:port, and that the proxy runs and reaches the server';
  return new Failure(message, hint, { isTransient: true, isSilent: isTimeout });
}

function isAnswer({ facts }: Failure): boolean {
  return facts.status !== undefined;
}

function joinFailures({ variable, origin }: HttpProxy, proxied: Failure, direct: Failure): Failure {
  const through = `through the proxy ${origin === null ? '' : `${origin} `}of ${variable}`;
  // An answer without a code may be the page of a proxy that opens TLS.
  if (isAnswer(direct) && !proxied.facts.code) return direct;
  if (isAnswer(proxied)) return new Failure(`${proxied.message}, ${through}`, proxied.hint, proxied.facts);
  return new Failure(`${through}, ${proxied.message}; without it, ${direct.message}`, proxied.hint, {
    isTransient: proxied.facts.isTransient === true || direct.facts.isTransient === true,
    isSilent: proxied.facts.isSilent === true || direct.facts.isSilent === true,
  });
}
