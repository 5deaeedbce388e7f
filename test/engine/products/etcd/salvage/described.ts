// Builds rows, requests and buckets from what a test states.
import type { KeyOperation } from '../../../../../src/engine/disk/keys.ts';
import type { EtcdRequest } from '../../../../../src/engine/products/etcd/data/requests.ts';
import type { Doubts } from '../../../../../src/engine/products/etcd/salvage/doubts.ts';
import { History } from '../../../../../src/engine/products/etcd/salvage/history.ts';
import type { IntactLog } from '../../../../../src/engine/products/etcd/salvage/log-facts.ts';
import type { Surroundings } from '../../../../../src/engine/products/etcd/salvage/machine.ts';
import { END, type Position, type Span, startOf } from '../../../../../src/engine/products/etcd/salvage/positions.ts';
import { makeRow, type Row } from '../../../../../src/engine/products/etcd/salvage/rows.ts';
import { logOf } from '../salvage-requests.ts';

/** A null value makes a deletion. */
export function rowAt(main: number, key: string, value: string | null = 'value', lease: string | null = null): Row {
  return makeRow(
    startOf(main),
    key,
    value === null ? null : { value: Buffer.from(value), lease, createRevision: main, version: 1 },
  );
}

export function historyOf(rows: readonly Row[], compacted = 0): History {
  const history = new History([], [], compacted);
  history.add(rows);
  return history;
}

export function request(onSuccess: KeyOperation[], more: Partial<EtcdRequest> = {}): EtcdRequest {
  const flags = { mayFail: false, readsHistory: false, isNested: false };
  return { user: null, authRevision: 0, conditions: [], onSuccess, onFailure: [], ...flags, ...more };
}

/** The lease a exists, e has ended, and any other may exist. Any request of `guest` may be denied. */
export const SURROUNDINGS: Surroundings = {
  hasLease: (id) => ({ a: true, e: false })[id] ?? null,
  mayReject: ({ user }) => user === 'guest',
  keepsValue: () => true,
};

/** The revisions from `from` up to but not including `to`. */
export function gap(from: number, to?: number): Span {
  return { from: startOf(from), to: to === undefined ? END : startOf(to) };
}

export function showSpans(spans: readonly Span[]): string {
  const show = ({ main, sub }: Position): string => (main === Infinity ? '' : `${main}${sub === 0 ? '' : `.${sub}`}`);
  return spans.map(({ from, to }) => `${show(from)}-${show(to)}`).join(' ');
}

/** The named keys, and then the ranges. */
export function listDoubts(doubts: Doubts): string[] {
  const { keys, ranges } = doubts.report();
  return [
    ...keys.map(({ key, risk }) => `${key} ${risk}`),
    ...ranges.map(({ by, from, to, risk }) => `${by} ${from ?? ''}-${to ?? ''} ${risk}`),
  ];
}

/** Stands for an entry that is lost. */
export const HOLE = Buffer.alloc(0);

/** The first request is entry 2. */
export function logWithHoles(requests: readonly Uint8Array[]): IntactLog {
  const whole = logOf(requests);
  const holes = requests.flatMap((each, n) => (each === HOLE ? { from: n + 2, to: n + 2, doubted: () => [] } : []));
  return {
    ...whole,
    holes,
    entries: (from, to) => [...whole.entries(from, to)].filter(({ index }) => requests[index - 2] !== HOLE),
  };
}
