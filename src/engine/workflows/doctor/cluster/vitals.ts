import { hear } from '../../../live/others/hear.ts';
import type { PemTexts } from '../../../live/connection.ts';

/** What an etcd member measures itself, since its start. */
export interface Vitals {
  readonly member: string;
  /** 99 % of the writes to its log were on the disk within this time; null where it has written too little. */
  readonly syncMs: number | null;
  /** Members that it has no connection to at present. */
  readonly cutOff: readonly string[];
  readonly openFiles: number | null;
  readonly maxFiles: number | null;
  readonly leaderChanges: number | null;
  /** How far the clock there is ahead of the one here, to about a second. */
  readonly aheadMs: number | null;
}

/** Fewer writes say nothing about the slowest in a hundred. */
const ENOUGH_WRITES = 20;

interface Sample {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/**
 * Reads the metrics of a member at its address for clients: they are there without a leader, too. Null where it does
 * not answer, or keeps them elsewhere.
 */
export async function vitalsAt(url: string, tls: PemTexts | null, timeoutMs: number): Promise<Vitals | null> {
  const signal = AbortSignal.timeout(timeoutMs);
  const askedAt = Date.now();
  const heard = await hear(`${url.replace(/\/$/, '')}/metrics`, { tls, signal });
  if (heard.kind !== 'answer' || heard.status !== 200) return null;
  const there = Date.parse(heard.headers.date ?? '');
  // The header has whole seconds, cut off.
  const here = (askedAt + Date.now()) / 2;
  return vitalsIn(heard.body, Number.isNaN(there) ? null : there + 500 - here);
}

/** @param aheadMs As the clock was seen when it answered. */
export function vitalsIn(text: string, aheadMs: number | null): Vitals | null {
  const samples = text.split('\n').flatMap(sampleIn);
  const member = samples.find(({ name }) => name === 'etcd_server_id')?.labels['server_id'];
  if (member === undefined) return null;
  const valueOf = (wanted: string): number | null => samples.find(({ name }) => name === wanted)?.value ?? null;
  return {
    member,
    syncMs: slowestOf(samples.filter(({ name }) => name === 'etcd_disk_wal_fsync_duration_seconds_bucket')),
    cutOff: samples.flatMap(({ name, labels, value }) =>
      name === 'etcd_network_active_peers' && value < 1 ? [labels['Remote'] ?? ''] : [],
    ),
    openFiles: valueOf('process_open_fds'),
    maxFiles: valueOf('process_max_fds'),
    leaderChanges: valueOf('etcd_server_leader_changes_seen_total'),
    aheadMs,
  };
}

/** The bound of the bucket in which 99 % are reached. */
function slowestOf(buckets: readonly Sample[]): number | null {
  const sorted = buckets
    .map(({ labels, value }) => ({ bound: labels['le'] === '+Inf' ? Infinity : Number(labels['le']), value }))
    .toSorted((a, b) => a.bound - b.bound);
  const count = sorted.at(-1)?.value ?? 0;
  if (count < ENOUGH_WRITES) return null;
  return (sorted.find(({ value }) => value >= 0.99 * count)?.bound ?? Infinity) * 1000;
}

/** `name{label="value",...} 12`. @see https://prometheus.io/docs/instrumenting/exposition_formats */
function sampleIn(line: string): Sample[] {
  const [, name, labels = '', value] = /^(\w+)(?:\{([^}]*)\})? (\S+)$/.exec(line) ?? [];
  if (name === undefined || !/^(?:etcd_|process_)/.test(name)) return [];
  const pairs = [...labels.matchAll(/(\w+)="([^"]*)"/g)].map(([, key = '', text = '']) => [key, text] as const);
  return [{ name, labels: Object.fromEntries(pairs), value: Number(value) }];
}
