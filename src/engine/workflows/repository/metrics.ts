import { once } from 'node:events';
import http from 'node:http';
import { Counter, Gauge, Registry } from 'prom-client';
import { UsageError } from '../../errors.ts';
import { splitAddress } from '../../system/route.ts';
import type { Follower } from './follow.ts';

/** Serves the metrics of a shipper at /metrics. Returns the function that stops it. */
export async function serveMetrics(address: string, follower: Follower, repository: string): Promise<() => void> {
  const registry = new Registry();
  registry.setDefaultLabels({ repository });
  const describe = (name: string, help: string) => ({ name: `raft_backup_${name}`, help, registers: [registry] });
  const secondsSince = (ms: number | null | undefined): number => (Date.now() - (ms ?? follower.startedAtMs)) / 1000;
  const gauges = new Map([
    [
      new Gauge(describe('lag_seconds', 'Time since the repository last held every committed entry')),
      () => secondsSince(follower.completeAtMs),
    ],
    [
      new Gauge(describe('newest_entry_age_seconds', 'Age of the newest shipped entry')),
      () => secondsSince(follower.shipper.history?.atMs),
    ],
    [
      new Gauge(describe('shipped_index', 'Index of the newest shipped entry')),
      () => follower.shipper.history?.cursor.index ?? 0,
    ],
    [new Gauge(describe('active', '1 if this shipper has the repository')), () => Number(follower.isActive)],
  ]);
  const failures = new Counter(describe('failures_total', 'Rounds that have failed'));
  const server = http.createServer((request, response) => {
    if (request.url?.split('?')[0] !== '/metrics') return void response.writeHead(404).end();
    for (const [gauge, read] of gauges) gauge.set(read());
    failures.reset();
    failures.inc(follower.failures);
    void registry.metrics().then((text) => response.writeHead(200, { 'content-type': registry.contentType }).end(text));
  });
  try {
    await once(server.listen(splitAddress(address)), 'listening');
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    throw new UsageError(`--metrics cannot listen on ${address} (${code})`, 'Give a free host:port', { cause });
  }
  return () => void server.close().closeAllConnections();
}
