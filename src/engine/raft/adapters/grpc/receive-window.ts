// A sender may have one window under way, so HTTP/2's 64 KB allow less than 1 MB/s at a round trip of 80 ms. A wide
// window would hold up the pings of a slow link until they are taken for lost. So it follows the rate of each connection.
import type { Http2Server, ServerHttp2Session } from 'node:http2';
import type { Server } from '@grpc/grpc-js';

const NARROWEST_BYTES = 64 * 1024;
const WIDEST_BYTES = 4 * 1024 * 1024;
const SAMPLE_MS = 250;

/** What arrives in about a second. Powers of two keep a steady rate from changing it. */
export function chooseWindow(bytesPerSecond: number): number {
  return Math.min(WIDEST_BYTES, Math.max(NARROWEST_BYTES, 2 ** Math.floor(Math.log2(bytesPerSecond))));
}

/** Call it once the server has its listener. @returns The function that ends it. */
export function adaptWindows(grpc: Server): () => void {
  const sessions = new Map<ServerHttp2Session, { readBytes: number; windowBytes: number }>();
  // grpc-js has an option for the window of a client, but neither one for a server nor a way to its sessions.
  for (const server of (grpc as unknown as { http2Servers: Map<Http2Server, unknown> }).http2Servers.keys())
    server.on('session', (session) => {
      sessions.set(session, { readBytes: 0, windowBytes: NARROWEST_BYTES });
      session.once('close', () => sessions.delete(session));
    });
  let sampledAt = performance.now();
  const timer = setInterval(() => {
    const seconds = (performance.now() - sampledAt) / 1000;
    sampledAt = performance.now();
    for (const [session, known] of sessions) {
      if (session.closed || session.destroyed || session.pendingSettingsAck) continue;
      const { bytesRead } = session.socket;
      const wanted = chooseWindow((bytesRead - known.readBytes) / seconds);
      known.readBytes = bytesRead;
      if (!(wanted > known.windowBytes || wanted < known.windowBytes / 4)) continue;
      known.windowBytes = wanted;
      session.settings({ initialWindowSize: wanted });
      session.setLocalWindowSize(WIDEST_BYTES);
    }
  }, SAMPLE_MS).unref();
  return () => clearInterval(timer);
}
