import { Counter, Gauge, Registry } from 'prom-client';
import { healthGauges } from '../../../live/gauges.ts';
import type { Protector } from './protector.ts';
import type { TaskStatus } from './scheduler.ts';
import { lastSuccessMs } from './tasks.ts';

export type Metrics = Awaited<ReturnType<Registry['getMetricsAsJSON']>>;

export interface MetricLabels {
  /** The flags that name the cluster, for the command in an alert. */
  readonly flags: string;
  /** The instance of the systemd unit, if one runs the shipper. */
  readonly unit: string | undefined;
}

/** Returns the function that reads the metrics of a shipper. That asks no server. */
export function defineMetrics(protector: Protector, labels: MetricLabels): () => Promise<Metrics> {
  const { follower, scheduler, tokens, store } = protector;
  const registry = new Registry();
  const common = { repository: store.location, ...(labels.unit !== undefined && { unit: labels.unit }) };
  const describe = (name: string, help: string) => ({ name: `raft_backup_${name}`, help, registers: [registry] });
  const secondsSince = (atMs: number): number => Math.max(0, Date.now() - atMs) / 1000;
  const gauge = (name: string, help: string, read: () => number) => [new Gauge(describe(name, help)), read] as const;
  const readBack = () => (follower.isActive ? follower.readBack.promise : null);
  const gauges = [
    gauge(
      'complete_timestamp_seconds',
      'Unix time up to which every committed write can be restored, or 0 if that is not known',
      () => protector.progress.completeAtMs / 1000,
    ),
    gauge('lag_seconds', 'Time since the repository last held every committed entry', () =>
      secondsSince(protector.progress.completeAtMs),
    ),
    gauge(
      'newest_entry_timestamp_seconds',
      'Unix time of the newest write that can be restored, or 0 if that is not known',
      () => protector.progress.newestEntryAtMs / 1000,
    ),
    gauge('newest_entry_age_seconds', 'Age of the newest shipped entry', () =>
      secondsSince(protector.progress.newestEntryAtMs),
    ),
    gauge('shipped_index', 'Index of the newest shipped entry', () => protector.progress.index),
    gauge(
      'oldest_restorable_timestamp_seconds',
      'Unix time of the earliest state that can be restored, or 0 if that is not known',
      () => (protector.holdings?.oldestMs ?? 0) / 1000,
    ),
    gauge(
      'proven_timestamp_seconds',
      'Unix time at which a restore of the present backup was last proven, by anybody, or 0',
      () => (protector.holdings?.provenMs ?? 0) / 1000,
    ),
    gauge('newest_damaged', '1 while the newest restore lacks something that was stored', () =>
      Number(protector.holdings?.isWeak === true),
    ),
    gauge('damaged_objects', 'Objects that are known to be damaged or lost', () => protector.holdings?.damaged ?? 0),
    gauge(
      'read_back_timestamp_seconds',
      'Unix time after which all that the newest restore needs was read back or written, or 0',
      () => (readBack()?.atMs ?? 0) / 1000,
    ),
    gauge(
      'read_back_limit_seconds',
      'The age that this time must not exceed, or 0',
      () => (readBack()?.limitMs ?? 0) / 1000,
    ),
    gauge('active', '1 if this shipper has the repository', () => Number(follower.isActive)),
    gauge('snapshots_only', '1 if no log can be read, so that only snapshots are stored', () =>
      Number(protector.isSnapshotsOnly),
    ),
    gauge('partial', '1 while the cluster holds data that no backup does, unless that was accepted', () =>
      Number(protector.isPartial),
    ),
    gauge('token_in_danger', '1 if the token has ended, or will soon and cannot be renewed', () =>
      Number(tokens.isInDanger),
    ),
  ];
  const taskGauge = (name: string, help: string, read: (status: TaskStatus) => number) =>
    [new Gauge({ ...describe(`task_${name}`, help), labelNames: ['task'] }), read] as const;
  const taskGauges = [
    taskGauge('period_seconds', 'How often the task is to run', ({ everyMs }) => everyMs / 1000),
    taskGauge(
      'success_timestamp_seconds',
      'Unix time at which it last succeeded, or 0',
      ({ record }) => lastSuccessMs(record, Date.now()) / 1000,
    ),
    taskGauge('failed', '1 if its last run failed or was incomplete', ({ record }) =>
      Number(record !== null && record.outcome !== 'done'),
    ),
  ];
  const failures = new Counter(describe('failures_total', 'Rounds that have failed'));
  return async () => {
    for (const [each, read] of gauges) each.set(read());
    for (const [task, status] of scheduler.statuses)
      for (const [each, read] of taskGauges) each.set({ task }, read(status));
    failures.reset();
    failures.inc(follower.failures);
    const all = [registry, describeHealth(protector, labels)];
    return (await Promise.all(all.map((each) => each.getMetricsAsJSON()))).flat().map((metric) => ({
      ...metric,
      values: metric.values.map((sample) => ({ ...sample, labels: { ...sample.labels, ...common } })),
    }));
  };
}

/** A new registry, so that nothing stays of a member that has gone, or of a value that is no longer known. */
function describeHealth({ healthWatch }: Protector, { flags }: MetricLabels): Registry {
  const registry = new Registry();
  for (const { name, help, samples } of healthGauges(healthWatch.health)) {
    const known = samples.filter(([, value]) => value !== null);
    if (known[0] === undefined) continue;
    const gauge = new Gauge({ name, help, labelNames: ['flags', ...Object.keys(known[0][0])], registers: [registry] });
    for (const [labels, value] of known) gauge.set({ ...labels, flags }, Number(value));
  }
  return registry;
}
