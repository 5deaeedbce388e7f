import net from 'node:net';
import { createSecureContext } from 'node:tls';
import { type HttpAnswer, HttpClient, NoAnswerError, readAnswer } from '../../system/http.ts';
import type { PemTexts } from '../connection.ts';
import { stoppableLookup } from './lookup.ts';

/** What came back from an address. `something`: it took the connection and gave no answer that can be read. */
export type Heard =
  | ({ readonly kind: 'answer' } & HttpAnswer)
  | { readonly kind: 'something'; readonly why: string }
  | { readonly kind: 'silent' };

/** A list of members takes a few hundred bytes each. */
const MAX_ANSWER_BYTES = 1024 * 1024;

/**
 * One GET, to find out who is there. Any certificate is taken: nothing secret is sent, and whoever pretends to be a
 * living member only keeps a recovery from starting.
 */
export async function hear(
  url: string,
  { tls, signal }: { tls: PemTexts | null; signal: AbortSignal },
): Promise<Heard> {
  const client = new HttpClient({
    tls: usableClientCertificate(tls),
    acceptsAnyCertificate: true,
    lookup: stoppableLookup(signal),
  });
  try {
    return { kind: 'answer', ...(await readAnswer(await client.open(url, { signal }), MAX_ANSWER_BYTES)) };
  } catch (error) {
    if (!(error instanceof NoAnswerError)) throw error;
    if (!error.wasConnected) return { kind: 'silent' };
    const why = signal.aborted ? 'and did not answer in time' : wordsOf(error.cause as NodeJS.ErrnoException);
    return { kind: 'something', why };
  }
}

/** Returns null if the certificate and the key cannot be used, so that the request is sent without them. */
function usableClientCertificate(tls: PemTexts | null): PemTexts | null {
  if (tls?.certificate == null || tls.key === null) return null;
  try {
    createSecureContext({ cert: tls.certificate, key: tls.key });
    return { ...tls, ca: null };
  } catch {
    return null;
  }
}

/** Whether anything takes a connection at `host:port`; nothing is said to it. */
export function knock(address: string, signal: AbortSignal): Promise<boolean> {
  const [, host = '', port = ''] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
  if (host === '' || Number(port) < 1 || Number(port) > 65_535) return Promise.resolve(false);
  return new Promise((resolve) => {
    const socket = net.connect({ host, port: Number(port), lookup: stoppableLookup(signal) });
    const end = (isOpen: boolean) => (): void => {
      socket.destroy();
      signal.removeEventListener('abort', silent);
      resolve(isOpen);
    };
    const silent = end(false);
    socket.once('connect', end(true));
    socket.once('error', silent);
    signal.addEventListener('abort', silent, { once: true });
    if (signal.aborted) silent();
  });
}

function wordsOf({ code, message }: NodeJS.ErrnoException): string {
  if (/CERTIFICATE|HANDSHAKE|ALERT|SSL|TLS|EPROTO|ECONNRESET/i.test(code ?? message))
    return 'and wants a certificate or another protocol';
  return `and gave no answer (${code ?? message})`;
}
