import net from 'node:net';
import tls from 'node:tls';
import type { PemTexts } from '../../../live/connection.ts';
import { stoppableLookup } from '../../../live/others/lookup.ts';

/** When the certificate that a server shows ends; null where it shows none. */
export interface ShownCertificate {
  readonly endpoint: string;
  readonly validToMs: number | null;
}

/** Looks at the certificate of each endpoint that speaks TLS: it is shown before either side has to trust the other. */
export async function shownCertificates(
  endpoints: readonly string[],
  pem: PemTexts | null,
  timeoutMs: number,
): Promise<ShownCertificate[]> {
  const secure = endpoints.filter((endpoint) => (endpoint.includes('://') ? /^https:/i.test(endpoint) : pem !== null));
  return Promise.all(
    secure.map(async (endpoint) => ({ endpoint, validToMs: await endOf(endpoint, AbortSignal.timeout(timeoutMs)) })),
  );
}

function endOf(endpoint: string, signal: AbortSignal): Promise<number | null> {
  const [, host = '', port = '443'] = /^(?:https:\/\/)?\[?([^\]/]*?)\]?(?::(\d+))?\/?$/i.exec(endpoint) ?? [];
  return new Promise((resolve) => {
    // Nothing is sent to it, so it need not be trusted; what it shows is only read.
    const options = {
      host,
      port: Number(port),
      rejectUnauthorized: false,
      lookup: stoppableLookup(signal),
      ...(net.isIP(host) === 0 ? { servername: host } : {}),
    };
    const socket = tls.connect(options, () => end(socket.getPeerX509Certificate()?.validTo));
    const end = (validTo?: string): void => {
      socket.destroy();
      const at = Date.parse(validTo ?? '');
      resolve(Number.isNaN(at) ? null : at);
    };
    socket.once('error', () => end());
    signal.addEventListener('abort', () => end(), { once: true });
  });
}
