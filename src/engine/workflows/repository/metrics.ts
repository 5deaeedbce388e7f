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
  const secondsSince = (atMs: number): number => Math.max(0, Date.now() - atMs) / 1000;
  const gauge = (name: string, help: string, read: () => number) => [new Gauge(describe(name, help)), read] as const;
  const gauges = [
    gauge(
      'complete_timestamp_seconds',
      'Unix time up to which every committed write can be restored, or 0 if that is not known',
      () => follower.progress.completeAtMs / 1000,
    ),
    gauge('lag_seconds', 'Time since the repository last held every committed entry', () =>
      secondsSince(follower.progress.completeAtMs),
    ),
    gauge(
      'newest_entry_timestamp_seconds',
      'Unix time of the newest write that can be restored, or 0 if that is not known',
      () => follower.progress.newestEntryAtMs / 1000,
    ),
    gauge('newest_entry_age_seconds', 'Age of the newest shipped entry', () =>
      secondsSince(follower.progress.newestEntryAtMs),
    ),
    gauge('shipped_index', 'Index of the newest shipped entry', () => follower.progress.index),
    gauge('active', '1 if this shipper has the repository', () => Number(follower.isActive)),
  ];
  const failures = new Counter(describe('failures_total', 'Rounds that have failed'));
  const server = http.createServer((request, response) => {
    if (request.url?.split('?')[0] !== '/metrics') return void response.writeHead(404).end();
    for (const [each, read] of gauges) each.set(read());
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
