import { once } from 'node:events';
import http from 'node:http';
import type { MemberMetrics } from './member-metrics.ts';

const MAX_CONNECTIONS = 256;
const IDLE_MS = 30_000;

type Page = readonly [status: number, text: string, type?: string];

/** Serves `/metrics`, `/livez` and `/readyz` in plain HTTP. Returns how to stop. */
export async function serveMetrics(
  metrics: MemberMetrics,
  address: { readonly host: string; readonly port: number },
): Promise<() => void> {
  const server = http.createServer((request, response) => {
    void pageOf(metrics, request)
      .catch((error: unknown): Page => [500, `${String(error)}\n`])
      .then(([status, text, type = 'text/plain; charset=utf-8']) =>
        response.writeHead(status, { 'content-type': type }).end(text),
      );
  });
  server.maxConnections = MAX_CONNECTIONS;
  server.timeout = IDLE_MS;
  await once(server.listen(address), 'listening');
  server.on('error', () => undefined); // a connection that cannot be accepted must not end the member
  return () => server.close().closeAllConnections();
}

async function pageOf({ registry, vitals }: MemberMetrics, { method, url = '' }: http.IncomingMessage): Promise<Page> {
  if (method !== 'GET' && method !== 'HEAD') return [405, 'only GET is served\n'];
  switch (url.split('?')[0] ?? '') {
    case '/metrics':
      return [200, await registry.metrics(), registry.contentType];
    case '/livez':
      return [200, 'ok\n'];
    case '/readyz': {
      const problem = vitals.whyNotReady();
      return problem === null ? [200, 'ok\n'] : [503, `${problem}\n`];
    }
    default:
      return [404, 'try /metrics, /livez or /readyz\n'];
  }
}
