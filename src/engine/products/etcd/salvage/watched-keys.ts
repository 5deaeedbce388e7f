// The keys that some log entries concern. Only these are followed through the history, so memory does not grow with it.
import type { Key } from '../../../disk/keys.ts';
import type { EtcdRequest } from '../data/requests.ts';
import { readDoubted } from './log-facts.ts';
import { type KeyState, toKeyState } from './machine.ts';
import { findFirst, isBefore } from './positions.ts';
import { entriesOf, holesOf, type ReplayJob } from './replay-window.ts';
import { decodeRow, keyOfRow, type Row } from './rows.ts';
import type { Window } from './windows.ts';

const MAX_KEYS = 300_000;

export class WatchedKeys {
  /** The newest row of each so far. */
  readonly states = new Map<Key, KeyState>();
  private readonly named = new Set<Key>();
  private readonly withValue = new Set<Key>();
  private readonly leases = new Set<string>();
  private ranges: { from: Key; end: Key }[] = [];
  private areRangesJoined = true;

  /** If true, some keys have been left out, and `states` is of no use. */
  get isFull(): boolean {
    return Math.max(this.named.size, this.states.size, this.ranges.length) >= MAX_KEYS;
  }

  /** Undefined if a range or a lease is watched, which can stand for any key. */
  get names(): Iterable<Key> | undefined {
    return this.leases.size + this.ranges.length === 0 ? this.named : undefined;
  }

  keepsValue(key: Key): boolean {
    return this.withValue.has(key);
  }

  addKey(key: Key): void {
    this.named.add(key);
  }

  /** Watches the keys that the entries of a window name, including those of its doubted entries. */
  addWindow(window: Window, job: Pick<ReplayJob, 'log' | 'applied'>): void {
    for (const { request } of entriesOf(window, job)) this.addRequest(request);
    for (const request of readDoubted(holesOf(window, job))) this.addRequest(request);
  }

  addRequest({ conditions, onSuccess, onFailure }: EtcdRequest): void {
    if (this.isFull) return;
    for (const condition of conditions) {
      if (condition !== null) this.named.add(condition.key);
      if (condition !== null && 'value' in condition) this.withValue.add(condition.key);
    }
    for (const operation of [...onSuccess, ...onFailure]) {
      if (operation.kind === 'end-lease') this.leases.add(operation.lease);
      else if (operation.kind === 'delete' && operation.end !== undefined) this.addRange(operation.key, operation.end);
      else this.named.add(operation.key);
      if (operation.kind === 'put' && operation.value === undefined) this.withValue.add(operation.key);
    }
  }

  /** Rows may come in any order. */
  note(row: Row): void {
    const key = keyOfRow(row);
    const known = this.states.get(key);
    if (known === undefined ? this.isFull || !this.isWatched(key, row) : isBefore(row, known)) return;
    this.states.set(key, toKeyState(row, this.withValue.has(key)));
  }

  private addRange(from: Key, end: Key): void {
    this.ranges.push({ from, end });
    this.areRangesJoined = false;
  }

  private isWatched(key: Key, row: Row): boolean {
    if (this.named.has(key)) return true;
    if (key === '') return false;
    if (!this.areRangesJoined) this.joinRanges();
    const range = this.ranges[findFirst(this.ranges, ({ end }) => key < end)];
    if (range !== undefined && range.from <= key) return true;
    return this.leases.size > 0 && this.leases.has(decodeRow(row).lease ?? '');
  }

  private joinRanges(): void {
    const joined: typeof this.ranges = [];
    for (const range of this.ranges.filter(({ from, end }) => from < end).sort((a, b) => (a.from < b.from ? -1 : 1))) {
      const last = joined.at(-1);
      if (last === undefined || last.end < range.from) joined.push(range);
      else if (last.end < range.end) last.end = range.end;
    }
    this.ranges = joined;
    this.areRangesJoined = true;
  }
}
