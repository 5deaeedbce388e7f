import tls from 'node:tls';

/** What OpenSSL reports when its greeting is answered in plain text. */
const PLAIN_ANSWER = /WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/;

/**
 * Finds out whether a port speaks TLS by beginning a handshake. Nothing else is sent, so any certificate will do.
 * @throws The error of the connection, when the answer shows neither.
 */
export function speaksTls({ hostname, port }: URL, signal: AbortSignal): Promise<boolean> {
  return new Promise<boolean>((resolve, reject) => {
    const host = hostname.replace(/^\[(.*)\]$/, '$1');
    const socket = tls.connect({ host, port: Number(port || 80), rejectUnauthorized: false });
    const giveUp = (): void => void socket.destroy(signal.reason as Error);
    signal.addEventListener('abort', giveUp, { once: true });
    socket.once('close', () => signal.removeEventListener('abort', giveUp));
    socket.once('secureConnect', () => {
      resolve(true);
      socket.destroy();
    });
    socket.on('error', (error: NodeJS.ErrnoException) => {
      const code = String(error.code);
      if (code.startsWith('ERR_SSL_')) resolve(!PLAIN_ANSWER.test(code));
      else reject(error);
    });
  });
}
