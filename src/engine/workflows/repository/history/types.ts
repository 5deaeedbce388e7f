// What a repository holds, and what that means. The files in this folder are pure functions: they read no object and
// no clock. docs/formats/repository.md explains the terms.
import type { Finding } from '../../../model/finding.ts';
import type { LogIndex, Term } from '../../../model/raft.ts';
import type { ClockDoubt, TimeRange } from '../../../operations/replay/clock-doubt.ts';
import { type Expired, type Refusal, type Shipped, SKEW_MS, type SnapshotRecord, thinnedName } from '../record.ts';
import type { Tip } from '../segment.ts';
import type { ClockNote } from './clock-doubts.ts';

/** One segment, or several that follow each other without a gap. */
export interface Span {
  readonly first: LogIndex;
  readonly tip: Tip;
  /** When the entry at the tip was known to be committed. */
  readonly atMs: number;
}

/** The log that a shipper stored under the name of one history. */
export interface StoredLog {
  readonly history: string;
  /** In index order. Each ends after the one before it. */
  readonly spans: readonly Span[];
  /** The ends of its last segments, by which a member's log is recognised as its continuation. */
  readonly tips: readonly Tip[];
  /** The first entry of its last joined object. */
  readonly joinedFrom?: LogIndex;
  /** What its shippers have noted about their clocks, and the times that are in doubt. Absent if there is nothing. */
  readonly clockNotes?: readonly ClockNote[];
  readonly doubts?: readonly ClockDoubt[];
}

/** The result of listing a repository. It needs no key. */
export interface Contents {
  readonly records: readonly SnapshotRecord[];
  /** The records that cannot be read. */
  readonly unreadable: readonly string[];
  /** The size of each object in the folder of the snapshots. */
  readonly sizes: ReadonlyMap<string, number>;
  /** The listed objects that cannot be used, each with its problem. `logs` leaves them out. */
  readonly damaged: ReadonlyMap<string, string>;
  readonly logs: readonly StoredLog[];
  /** What the last shipper reported. */
  readonly shipped: Shipped | null;
  readonly refusal: Refusal | null;
  readonly expired: Expired;
  /** Whether the product counts its writes in a revision that never falls. */
  readonly hasRevisions: boolean;
}

/** An entry, and a time at which it was the last one. */
export interface Point {
  readonly index: LogIndex;
  readonly atMs: number;
}

/** A snapshot, and how far the stored log carries it. */
export interface Backup {
  readonly record: SnapshotRecord;
  readonly timeline: number;
  /** The history whose log continues it, or null. */
  readonly history: string | null;
  /** The first entry of the segment with which a replay begins. */
  readonly logFrom: LogIndex;
  /** The last entry that can be restored. */
  readonly lastIndex: LogIndex;
  /** The last entry that was shipped. It is above `lastIndex` if a segment is missing. */
  readonly shippedTo: LogIndex;
  /** When it was taken. Where the times of the log contradict its own, they count. */
  readonly fromMs: number;
  /** The last time at which the cluster is known to have had no entry after `lastIndex`. */
  readonly lastMs: number;
  /** When `lastIndex` was first seen. It is after `lastMs` while nothing proves that the log is complete. */
  readonly seenMs: number;
  /** The doubts about the times of its snapshot and its log, and what they make of `lastMs`. */
  readonly doubts: readonly ClockDoubt[];
  readonly last: TimeRange;
  /** With `no-record`, the record was derived from the log, and has no checksum. */
  readonly defect: 'no-object' | 'wrong-size' | 'damaged' | 'no-record' | null;
  /** Set if it was stored with `unplacedAt`. It is then never taken for the newest state. */
  readonly isUnplaced: boolean;
  /** Set if a prune has kept it for its day, week, month or year, and has removed what came directly after it. */
  readonly isThinned: boolean;
}

export interface History extends StoredLog {
  readonly timeline: number;
  /** The last entry that is known to have been shipped. */
  readonly end: Point;
  /** The entries at its beginning for which there is no snapshot, or null. */
  readonly orphaned: { readonly from: LogIndex; readonly to: LogIndex } | null;
}

/** Every entry from one point to the other can be restored. */
export interface Range {
  readonly from: Point;
  readonly to: Point;
  /** When its last entry was first seen, if that is later than the time up to which it is proven complete. */
  readonly seenMs?: number;
  readonly clusterId: string | null;
}

/** One Raft log. Terms and indexes can be compared only within a timeline, because a restore uses them again. */
export interface Timeline {
  readonly number: number;
  /** The highest index first. */
  readonly backups: readonly Backup[];
  /** Each continues the one after it, or a snapshot between them. */
  readonly histories: readonly History[];
  /** The newest first. There is a hole between any two of them. */
  readonly ranges: readonly Range[];
  /** The last entry that is known to have existed, whether or not it can be restored. */
  readonly end: Point & { readonly term: Term | null };
}

export interface Catalog {
  readonly contents: Contents;
  /** The newest first. None continues the one after it. */
  readonly timelines: readonly Timeline[];
  /** Those of all timelines, the newest first. */
  readonly backups: readonly Backup[];
  /** The snapshots that have no record, and from which no backup could be derived. */
  readonly strays: readonly string[];
  /** The last name among the snapshots that have a record and are not dated in the future, or an empty one. */
  readonly lastStored: string;
  /** The last report of a shipper on each history. */
  readonly reports: ReadonlyMap<string, Shipped>;
  /** A refusal that has not been lifted. */
  readonly refusal: Refusal | null;
  readonly findings: readonly Finding[];
  readonly nowMs: number;
}

export function isFuture(atMs: number, nowMs: number): boolean {
  return atMs > nowMs + SKEW_MS;
}

export function isThinned({ sizes }: Pick<Contents, 'sizes'>, snapshot: Pick<SnapshotRecord, 'object'>): boolean {
  return sizes.has(thinnedName(snapshot));
}

/** Whether a restore can try to use it. */
export function isUsable({ defect }: Backup): boolean {
  return defect === null || defect === 'no-record';
}
