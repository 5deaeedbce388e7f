// The states of a shipper, and what it may claim in each. Nothing here reads a file or a clock. A time that is called
// `at` is by the monotonic clock, and one that is called `atMs` is by the wall clock.
import type { LogIndex } from '../../../model/raft.ts';
import type { ClockNote } from '../history/clock-doubts.ts';
import type { SnapshotRecord } from '../record.ts';
import type { Batch, Cursor, NoBatch } from './batch.ts';

/** A read that overlaps a write can look like a gap, and a new leader is behind for a moment. */
const ROUNDS_TO_BELIEVE = 3;
/**
 * A follower that stays behind the stored log is either catching up or part of a restored cluster. Only a confirmed
 * snapshot tells which. It is taken after the first time, and then at most as often as the second one says.
 */
const BEHIND_MS = 5000;
const BEHIND_AGAIN_MS = 300_000;
/** A later version of a server may write entries that cannot be decoded all the time, and each snapshot is costly. */
const UNDECODABLE_AGAIN_MS = 600_000;
const MAX_OPEN_PROOFS = 64;

/** Why a new history begins. */
export type HistoryStart = 'first' | 'gap' | 'restored' | 'upgraded-or-recovered' | 'new-keys' | 'undecodable-entry';

/** The leader has confirmed that no write before this time has a higher index. */
export interface Proof {
  readonly at: number;
  readonly atMs: number;
  readonly index: LogIndex;
  readonly revision: number | null;
  /** The member that gave it, and how far the clock of `atMs` was ahead of that member's. */
  readonly member?: string | undefined;
  readonly clockAheadMs?: number | undefined;
}

export interface OpenHistory {
  readonly name: string;
  /** Its newest snapshot. */
  readonly base: SnapshotRecord;
  readonly cursor: Cursor;
  /** When the entry at the cursor was known to be committed, and when the leader appended it. */
  readonly atMs: number;
  readonly appendedAtMs: number | null;
  /** The newest proof whose entries are all in the repository. */
  readonly complete: Proof | null;
  /** When it was begun, if that was because the endpoint was behind. */
  readonly probedAt: number | null;
  /** The last shipped entry that cannot be decoded, so that a restore may be unable to cross it. */
  readonly undecodable?: LogIndex | undefined;
  /** When such an entry last led to a snapshot, in this history or an earlier one. */
  readonly coveredAt?: number | undefined;
  /** The last of what the repository says about the clocks of its segments. */
  readonly clockNotes: readonly ClockNote[];
  /** Where its last joined object began when it was resumed. */
  readonly joinedFrom?: LogIndex | undefined;
}

export type ShipperState =
  /** It has to read the repository to find out where that ends. */
  | { readonly name: 'resuming' }
  /** The stored log cannot be continued. `history` is set if that can still be restored. */
  | {
      readonly name: 'needs-snapshot';
      readonly reason: HistoryStart;
      readonly history: OpenHistory | null;
      readonly isProbe?: true;
    }
  /** Only in this state does the backup become complete up to a later time. */
  | { readonly name: 'shipping'; readonly history: OpenHistory; readonly openProofs: readonly Proof[] }
  /** The cluster does not seem to continue the stored log, and may do so in the next round. */
  | {
      readonly name: 'doubting';
      readonly history: OpenHistory;
      readonly misreads: number;
      readonly behindSince: number | null;
    };

export type ShipperInput =
  /** Another process may have changed the repository. */
  | { readonly type: 'lease-broken' }
  | { readonly type: 'resumed'; readonly history: OpenHistory }
  /** The repository has no log that can be continued, or has lost a part of it. */
  | { readonly type: 'no-history'; readonly reason: HistoryStart }
  | {
      readonly type: 'snapshot-stored';
      readonly history: OpenHistory;
      readonly continues: boolean;
      readonly at: number;
    }
  /** An endpoint has applied the entries up to this index. */
  | { readonly type: 'asked'; readonly index: LogIndex; readonly at: number }
  | { readonly type: 'read'; readonly outcome: NoBatch }
  | { readonly type: 'clock-noted'; readonly clockNotes: readonly ClockNote[] }
  | { readonly type: 'uploaded'; readonly batch: Omit<Batch, 'content'>; readonly atMs: number }
  /** A round has ended, and the repository is still the same. */
  | { readonly type: 'confirmed'; readonly proof: Proof | null };

type Following = Extract<ShipperState, { name: 'shipping' | 'doubting' }>;

export const RESUMING: ShipperState = { name: 'resuming' };

export function transition(state: ShipperState, input: ShipperInput): ShipperState {
  switch (input.type) {
    case 'lease-broken':
      return RESUMING;
    case 'no-history':
      return { name: 'needs-snapshot', reason: input.reason, history: null };
    case 'resumed':
      return { name: 'shipping', history: input.history, openProofs: [] };
    case 'snapshot-stored':
      return afterSnapshot(state, input);
    case 'asked':
      return isFollowing(state) ? afterAsking(state, input.index, input.at) : state;
    case 'read':
      return isFollowing(state) ? afterReading(state, input.outcome) : state;
    case 'clock-noted':
      return isFollowing(state) ? { ...state, history: { ...state.history, clockNotes: input.clockNotes } } : state;
    case 'uploaded':
      return isFollowing(state) ? afterUploading(state, input.batch, input.atMs) : state;
    case 'confirmed':
      return state.name === 'shipping'
        ? settleProofs(state.history, [state.openProofs, input.proof ?? []].flat())
        : state;
  }
}

export function isFollowing(state: ShipperState): state is Following {
  return state.name === 'shipping' || state.name === 'doubting';
}

export function mayProbe({ probedAt }: OpenHistory, at: number): boolean {
  return probedAt === null || at - probedAt > BEHIND_AGAIN_MS;
}

function afterSnapshot(state: ShipperState, input: Extract<ShipperInput, { type: 'snapshot-stored' }>): ShipperState {
  const wasProbe = state.name === 'needs-snapshot' && state.isProbe === true && input.continues;
  const before = state.name === 'resuming' ? null : state.history;
  const coveredAt = before?.undecodable === undefined ? before?.coveredAt : input.at;
  const history = { ...input.history, probedAt: wasProbe ? input.at : null, coveredAt };
  return { name: 'shipping', history, openProofs: [] };
}

function afterAsking(state: Following, index: LogIndex, at: number): ShipperState {
  const { history } = state;
  if (history.undecodable !== undefined && at - (history.coveredAt ?? -Infinity) > UNDECODABLE_AGAIN_MS)
    return { name: 'needs-snapshot', reason: 'undecodable-entry', history };
  if (index >= history.cursor.index) return withDoubts(state, { behindSince: null });
  const behindSince = doubtsOf(state).behindSince ?? at;
  if (at - behindSince > BEHIND_MS && mayProbe(history, at))
    return { name: 'needs-snapshot', reason: 'gap', history, isProbe: true };
  return withDoubts(state, { behindSince });
}

function afterReading(state: Following, outcome: NoBatch): ShipperState {
  if (outcome === 'waiting') return withDoubts(state, { misreads: 0 });
  const misreads = doubtsOf(state).misreads + 1;
  if (misreads < ROUNDS_TO_BELIEVE) return withDoubts(state, { misreads });
  return { name: 'needs-snapshot', reason: outcome === 'gap' ? 'gap' : 'restored', history: state.history };
}

function afterUploading(state: Following, batch: Omit<Batch, 'content'>, atMs: number): ShipperState {
  const undecodable = batch.undecodable ?? state.history.undecodable;
  const history = { ...state.history, cursor: batch.tip, atMs, appendedAtMs: batch.appendedAtMs, undecodable };
  if (batch.needsSnapshot) return { name: 'needs-snapshot', reason: 'upgraded-or-recovered', history };
  return withDoubts({ ...state, history }, { misreads: 0 });
}

function doubtsOf(state: Following): { misreads: number; behindSince: number | null } {
  return state.name === 'doubting' ? state : { misreads: 0, behindSince: null };
}

/** Any doubt discards the open proofs, because they may be about another cluster than the stored log. */
function withDoubts(state: Following, change: Partial<ReturnType<typeof doubtsOf>>): Following {
  const { history } = state;
  const { misreads, behindSince } = { ...doubtsOf(state), ...change };
  if (misreads > 0 || behindSince !== null) return { name: 'doubting', history, misreads, behindSince };
  return state.name === 'shipping' ? state : { name: 'shipping', history, openProofs: [] };
}

/** A member can be some entries behind its leader, so a proof stays open until its entries have been shipped. */
function settleProofs(history: OpenHistory, proofs: readonly Proof[]): ShipperState {
  const isHeld = ({ index }: Proof): boolean => index <= history.cursor.index;
  const held = [history.complete ?? [], proofs.filter(isHeld)].flat();
  const complete = held.toSorted((a, b) => a.at - b.at).at(-1) ?? null;
  const openProofs = proofs.filter((proof) => !isHeld(proof)).slice(0, MAX_OPEN_PROOFS);
  return { name: 'shipping', history: { ...history, complete }, openProofs };
}
