// Finds the rows of a state that have to be followed through the log. The others need not be held in memory.
import type { Key, KeyRow } from '../../disk/keys.ts';
import { findFirst } from '../../model/collections.ts';
import type { Request } from './facts.ts';

/** The keys and leases that some requests change or depend on. */
export class Touched {
  private readonly named = new Set<Key>();
  private readonly leases = new Set<string>();
  /** By their first keys. Each ends where the furthest one up to it does. */
  private readonly ranges: { from: Key; end: Key }[] = [];

  constructor(requests: readonly Request[]) {
    for (const { operations, conditions } of requests)
      for (const each of [...operations, ...conditions]) {
        if (each === null) continue;
        if ('key' in each) this.named.add(each.key);
        else this.leases.add(each.lease);
        if ('end' in each && each.end !== undefined) this.ranges.push({ from: each.key, end: each.end });
      }
    this.ranges.sort((a, b) => (a.from < b.from ? -1 : 1));
    this.ranges.reduce((end, range) => (range.end = range.end > end ? range.end : end), '');
  }

  get endsLeases(): boolean {
    return this.leases.size > 0;
  }

  /** A lease matters only to the version that is live. */
  has(row: KeyRow): boolean {
    const { key } = row;
    if (this.named.has(key)) return true;
    if (key < (this.ranges[findFirst(this.ranges, ({ from }) => from > key) - 1]?.end ?? '')) return true;
    return row.isLive && this.endsLeases && this.leases.has(row.content()?.lease ?? '');
  }
}

/**
 * Finds the rows of a state that cannot affect the last changes of its history, if no other state is read.
 *
 * No request has written a live row that none touches, so `alignVersions` links nothing older to the log. If there are
 * `tail` such rows, an older row is not shown, and matters only if something later depends on its key.
 */
export class TailFilter {
  /** The highest revisions of such rows. */
  private readonly revisions: number[] = [];
  /** The lease of the row before a deletion decides which request has caused that. */
  private readonly deletedAt = new Map<Key, number>();
  private first: number | undefined;

  constructor(
    private readonly touched: Touched,
    private readonly tail: number,
  ) {}

  /** Has to see every row before `needs` is called. */
  note(row: KeyRow): void {
    if (row.isLive && !this.touched.has(row)) {
      if (this.revisions.push(row.revision) >= 2 * this.tail + 1000) this.trim();
    } else if (!row.isLive && this.touched.endsLeases && row.content() === null)
      this.deletedAt.set(row.key, row.revision);
  }

  needs(row: KeyRow): boolean {
    this.first ??= this.trim()[this.tail - 1] ?? 0;
    return Math.max(row.revision, this.deletedAt.get(row.key) ?? 0) >= this.first || this.touched.has(row);
  }

  private trim(): number[] {
    this.revisions.sort((a, b) => b - a).splice(this.tail);
    return this.revisions;
  }
}
