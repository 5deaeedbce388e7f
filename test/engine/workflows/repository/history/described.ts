// Builds the listing of a repository from what a test states. Times are minutes since the repository was begun.
import { buildCatalog } from '../../../../../src/engine/workflows/repository/history/model.ts';
import type { Catalog, Contents, StoredLog } from '../../../../../src/engine/workflows/repository/history/types.ts';
import {
  nameHistory,
  type Shipped,
  type SnapshotRecord,
  tagCluster,
} from '../../../../../src/engine/workflows/repository/record.ts';

const BYTES = 1000;
export const NOW = 1000;

export const at = (minute: number): number => Date.UTC(2026, 0, 1) + Math.round(minute * 60_000);
export const minuteOf = (atMs: number): number => (atMs - at(0)) / 60_000;

const nameAt = (minute: number): string => `${new Date(at(minute)).toISOString().replaceAll(/[-:.]/g, '')}-0000abcd`;

/** A snapshot that `snapshot save` took. It is of timeline 1, unless it is of format 1. */
export function saved(index: number, minute: number, more: Partial<SnapshotRecord> = {}): SnapshotRecord {
  return {
    format: 2,
    object: `snapshots/${nameAt(minute)}.snap`,
    bytes: BYTES,
    sha256: 'ab',
    recipients: [],
    takenAt: new Date(at(minute)).toISOString(),
    product: 'etcd',
    clusterId: 'c1',
    members: ['a'],
    addresses: ['a:2379'],
    index,
    term: 2,
    revision: null,
    history: null,
    ...(more.format !== 1 && { timeline: 1 }),
    ...more,
  };
}

/** A snapshot with which a shipper began a history. */
export function begun(index: number, minute: number, more: Partial<SnapshotRecord> = {}): SnapshotRecord {
  const record = saved(index, minute, more);
  const [name, tag] = [nameAt(minute), tagCluster(record)];
  return { ...record, history: record.format === 1 ? `${name}-${tag}` : nameHistory(name, record.timeline!, tag) };
}

export type StatedSpan = [first: number, last: number, minute: number, term?: number];

export function logOf({ history }: SnapshotRecord, ...stated: StatedSpan[]): StoredLog {
  const spans = stated.map(([first, index, minute, term = 2]) => ({
    first,
    tip: { index, term, digest: '00000000' },
    atMs: at(minute),
  }));
  return { history: history!, spans, tips: spans.map(({ tip }) => tip) };
}

export function reportOn({ history }: SnapshotRecord, index: number, minute: number, more: Partial<Shipped> = {}) {
  return { history: history!, index, completeAtMs: at(minute), ...more };
}

export interface Stated extends Partial<Omit<Contents, 'records' | 'sizes'>> {
  /** Records whose snapshot is gone, or has another size. */
  readonly lost?: readonly SnapshotRecord[];
  readonly cut?: readonly SnapshotRecord[];
  /** Snapshots whose record is gone. */
  readonly unrecorded?: readonly SnapshotRecord[];
}

export function catalogOf(intact: readonly SnapshotRecord[], stated: Stated = {}): Catalog {
  const { lost = [], cut = [], unrecorded = [], ...rest } = stated;
  const contents: Contents = {
    records: [...intact, ...lost, ...cut],
    sizes: new Map([
      ...[...intact, ...unrecorded].map(({ object }) => [object, BYTES] as const),
      ...cut.map(({ object }) => [object, BYTES - 1] as const),
    ]),
    unreadable: [],
    damaged: new Map(),
    logs: [],
    shipped: null,
    refusal: null,
    expired: { snapshots: [], logs: {} },
    hasRevisions: true,
    ...rest,
  };
  return buildCatalog(contents, at(NOW));
}

export function refusalAt(timeline: number, index: number): NonNullable<Contents['refusal']> {
  return { refusedAt: new Date(at(NOW - 1)).toISOString(), clusterId: 'c1', foundIndex: 4, timeline, index };
}

/** Each finding as its severity and its code. */
export function listCodes({ findings }: Pick<Catalog, 'findings'>): string[] {
  return findings.map(({ severity, rule }) => `${severity} ${rule}`);
}
