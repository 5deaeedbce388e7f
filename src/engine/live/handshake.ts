// Shows which certificate a running server presents, and whether it accepts one. No request is sent.
import { X509Certificate } from 'node:crypto';
import net from 'node:net';
import tls from 'node:tls';
import { orElse } from '../system/or-else.ts';
import { noteOwnSocket } from '../system/private-listener.ts';
import { type Route, splitAddress } from '../system/route.ts';
import { stoppableLookup } from './lookup.ts';

export interface Handshake {
  readonly certificate: X509Certificate;
  /** Whether the server has answered the certificate that was offered with an alert about it. */
  readonly isOfferRefused: boolean;
}

interface HandshakeOptions {
  readonly timeoutMs: number;
  readonly route?: Route | undefined;
  /** Is sent before the handshake. */
  readonly firstByte?: number | undefined;
  /** A client certificate and its key, as PEM. */
  readonly offer?: { readonly cert: string; readonly key: string } | undefined;
}

const REFUSAL = /ALERT_(?:UNKNOWN_CA|BAD_CERTIFICATE|CERTIFICATE_EXPIRED)/;

/** Null if no certificate was presented. A server presents it before either side has to trust the other. */
export async function shakeHands(address: string, options: HandshakeOptions): Promise<Handshake | null> {
  const { route, firstByte, offer } = options;
  const signal = AbortSignal.timeout(options.timeoutMs);
  const dialled = route === undefined ? address : await route.dial(address, signal).catch(() => null);
  if (dialled === null || splitAddress(dialled).port > 65_535) return null;
  const { host } = splitAddress(address);
  const secureContext = offer && orElse(() => tls.createSecureContext(offer), undefined);
  const plain = net.connect({ ...splitAddress(dialled), lookup: stoppableLookup(signal) });
  noteOwnSocket(plain);
  return new Promise((resolve) => {
    let raw: Buffer | undefined;
    const end = (error?: NodeJS.ErrnoException): void => {
      plain.destroy();
      const isOfferRefused = secureContext !== undefined && REFUSAL.test(String(error?.code));
      resolve(raw === undefined ? null : { certificate: new X509Certificate(raw), isOfferRefused });
    };
    const begin = (): void => {
      // The server need not be trusted, because nothing is sent to it.
      const socket = tls.connect({
        socket: plain,
        rejectUnauthorized: false,
        ...(secureContext && { secureContext }),
        ...(net.isIP(host) === 0 && { servername: host }),
      });
      const look = (): void => void (raw ??= (socket.getPeerCertificate() as { raw?: Buffer } | null)?.raw);
      // With TLS 1.2, a server that wants a client certificate fails the handshake, but only after the keys are derived.
      socket.on('keylog', look);
      // With TLS 1.3, the refusal of a certificate comes after the handshake, and before the server closes its side.
      socket.once('secureConnect', () => (look(), secureContext === undefined ? end() : socket.end().resume()));
      socket.on('error', end).once('close', () => end());
    };
    plain.on('error', end);
    plain.once('connect', () => (firstByte === undefined ? begin() : plain.write(Buffer.of(firstByte), begin)));
    signal.addEventListener('abort', () => end(), { once: true });
  });
}
