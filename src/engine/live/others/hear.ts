import http from 'node:http';
import https from 'node:https';
import net from 'node:net';
import type { PemTexts } from '../connection.ts';
import { stoppableLookup } from './lookup.ts';

/** What came back from an address. `something`: it took the connection and gave no answer that can be read. */
export type Heard =
  | {
      readonly kind: 'answer';
      readonly status: number;
      readonly headers: http.IncomingHttpHeaders;
      readonly body: string;
    }
  | { readonly kind: 'something'; readonly why: string }
  | { readonly kind: 'silent' };

const SILENT: Heard = { kind: 'silent' };
/** A list of members takes a few hundred bytes each. */
const MAX_ANSWER_BYTES = 1024 * 1024;

/**
 * One GET, to find out who is there. Any certificate is taken: nothing secret is sent, and whoever pretends to be a
 * living member only keeps a recovery from starting.
 */
export function hear(url: string, { tls, signal }: { tls: PemTexts | null; signal: AbortSignal }): Promise<Heard> {
  return new Promise((resolve) => {
    let isConnected = false;
    const failed = (error: NodeJS.ErrnoException): void =>
      resolve(
        isConnected
          ? { kind: 'something', why: signal.aborted ? 'and did not answer in time' : wordsOf(error) }
          : SILENT,
      );
    const options = { signal, agent: false, timeout: 0, lookup: stoppableLookup(signal) };
    try {
      const request = url.startsWith('https:')
        ? https.get(url, {
            ...options,
            rejectUnauthorized: false,
            ...(tls?.certificate == null || tls.key === null ? {} : { cert: tls.certificate, key: tls.key }),
          })
        : http.get(url, options);
      request.on('socket', (socket) => socket.once('connect', () => (isConnected = true)));
      request.on('error', failed);
      request.on('response', (response) => {
        const pieces: Buffer[] = [];
        let bytes = 0;
        response.on('data', (piece: Buffer) => {
          bytes += piece.length;
          if (bytes <= MAX_ANSWER_BYTES) pieces.push(piece);
          else response.destroy(new Error('its answer is too long'));
        });
        response.on('error', failed);
        response.on('end', () =>
          resolve({
            kind: 'answer',
            status: response.statusCode ?? 0,
            headers: response.headers,
            body: Buffer.concat(pieces).toString('utf8'),
          }),
        );
      });
    } catch {
      // Either the address is not valid, or the certificate and the key cannot be used. Then ask without them.
      resolve(tls === null ? SILENT : hear(url, { tls: null, signal }));
    }
  });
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
