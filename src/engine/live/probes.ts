import net from 'node:net';
import { createSecureContext } from 'node:tls';
import { type HttpAnswer, HttpClient, NoAnswerError, readAnswer } from '../system/http.ts';
import type { Route } from '../system/route.ts';
import type { PemTexts } from './connection.ts';
import { stoppableLookup } from './lookup.ts';
import type { OtherVoter, VoterAnswer } from '../model/other-voters.ts';

/** The result of a probe. `unreadable` means that the connection was accepted, but no valid answer came. */
export type HttpProbe =
  | ({ readonly kind: 'answer' } & HttpAnswer)
  | { readonly kind: 'unreadable'; readonly why: string }
  | { readonly kind: 'silent' };

/** A list of members takes a few hundred bytes each. */
const MAX_ANSWER_BYTES = 1024 * 1024;

/**
 * Sends one GET to identify a server. Any certificate is accepted, because nothing secret is sent, and an impostor
 * could only keep a recovery from starting.
 */
export async function probeHttp(
  url: string,
  { tls, signal, route }: { tls: PemTexts | null; signal: AbortSignal; route?: Route | undefined },
): Promise<HttpProbe> {
  const client = new HttpClient({
    tls: usableClientCertificate(tls),
    acceptsAnyCertificate: true,
    lookup: stoppableLookup(signal),
    route,
  });
  try {
    return { kind: 'answer', ...(await readAnswer(await client.open(url, { signal }), MAX_ANSWER_BYTES)) };
  } catch (error) {
    if (!(error instanceof NoAnswerError)) throw error;
    if (!error.wasConnected) return { kind: 'silent' };
    const why = signal.aborted ? 'and did not answer in time' : describeError(error.cause as NodeJS.ErrnoException);
    return { kind: 'unreadable', why };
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

/** `closed` means that the host refuses the connection, and `silent` that nothing answers at all. */
export type PortState = 'open' | 'closed' | 'silent';

/** Tries to connect to `host:port`. Nothing is sent. */
export function probePort(address: string, signal: AbortSignal, route?: Route): Promise<PortState> {
  const [, host = '', port = ''] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
  if (host === '' || Number(port) < 1 || Number(port) > 65_535) return Promise.resolve('silent');
  const stateAfter = ({ code }: NodeJS.ErrnoException): PortState => (code === 'ECONNREFUSED' ? 'closed' : 'silent');
  if (route !== undefined) return route.dial(address, signal).then(() => 'open', stateAfter);
  return new Promise((resolve) => {
    const socket = net.connect({ host, port: Number(port), lookup: stoppableLookup(signal) });
    const end = (state: PortState): void => {
      socket.destroy();
      signal.removeEventListener('abort', giveUp);
      resolve(state);
    };
    const giveUp = (): void => end('silent');
    socket.once('connect', () => end('open'));
    socket.once('error', (error) => end(stateAfter(error)));
    signal.addEventListener('abort', giveUp, { once: true });
    if (signal.aborted) giveUp();
  });
}

export async function isPortOpen(address: string, signal: AbortSignal, route?: Route): Promise<boolean> {
  return (await probePort(address, signal, route)) === 'open';
}

function describeError({ code, message }: NodeJS.ErrnoException): string {
  if (/CERTIFICATE|HANDSHAKE|ALERT|SSL|TLS|EPROTO|ECONNRESET/i.test(code ?? message))
    return 'and wants a certificate or another protocol';
  return `and gave no answer (${code ?? message})`;
}

/** An open Raft port shows that a process listens, but not which server it is. */
export async function probeRaftPort(
  { id, addresses }: OtherVoter,
  signal: AbortSignal,
  route?: Route,
): Promise<VoterAnswer> {
  const open = await Promise.all(addresses.map((address) => isPortOpen(address, signal, route)));
  const address = addresses.find((_, at) => open[at]);
  if (address === undefined) return { id, life: 'silent', address: null, detail: '' };
  return { id, life: 'unidentified', address, detail: 'and its Raft port does not say of which cluster' };
}
