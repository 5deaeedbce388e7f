import { lastPosition, logOf, termAt } from './log.ts';
import { resetElection } from './roles.ts';
import type { RaftState } from './state.ts';
import type { PlacedConfiguration } from './configuration.ts';
import type { HardState } from './entry.ts';
import type { Settings } from './settings.ts';
import type { LogIndex, LogPosition, MemberId, Term } from './types.ts';

/** Attempts are told apart over restarts: 2^21 starts of 2^32 attempts each are safe integers. */
const ATTEMPTS_A_LIFE = 2 ** 32;

/** A disk that went back in time counts a start twice, so a life also begins at a random place in its first half. */
function firstAttemptOf({ incarnation, seed }: Start): number {
  return incarnation * ATTEMPTS_A_LIFE + (seed >>> 1);
}

/**
 * The state of a member that just started, from what its storage held.
 * @throws {RangeError} When that contradicts itself; nothing is repaired.
 */
export function startRaft(start: Start): RaftState {
  const log = logOf(start.log);
  const { hardState, snapshot, settings } = start;
  // The state machine may be ahead of the stored commit index, never of the log: commit is stored now and then only.
  const commit = Math.max(hardState.commit, snapshot.index, start.lastApplied, log.base.index);
  if (commit > log.last) throw new RangeError(`commit index ${commit} lies beyond the log, which ends at ${log.last}`);
  if (snapshot.index < log.base.index)
    throw new RangeError(`the log begins behind ${log.base.index}, the snapshot covers only ${snapshot.index}`);
  if (snapshot.index > 0 && termAt(log, snapshot.index) !== snapshot.term)
    throw new RangeError(
      `the snapshot at ${snapshot.index} is of term ${snapshot.term}, ` +
        `the log has term ${termAt(log, snapshot.index)} there`,
    );
  if (hardState.term < lastPosition(log).term)
    throw new RangeError(`stored term ${hardState.term} is below the last entry's ${lastPosition(log).term}`);
  const state: RaftState = {
    id: start.id,
    settings,
    incarnation: start.incarnation,
    rng: start.seed >>> 0,
    now: 0,
    wallClockMs: 0,
    role: 'follower',
    term: hardState.term,
    vote: hardState.vote,
    leader: null,
    commit,
    lastApplied: start.lastApplied,
    appliedTick: 0,
    log,
    snapshot,
    configurations: start.configurations,
    disk: {
      lastWrite: 0,
      lastWritten: 0,
      durable: log.last,
      pending: [],
      hardState,
      lastWriteTick: 0,
      progressTick: 0,
    },
    isRemoved: false,
    amnesiacs: [],
    electionElapsed: 0,
    electionTimeout: settings.electionMinTicks,
    contactTick: null,
    isHeard: false,
    heardRound: 0,
    heardNumber: 0,
    verified: 0,
    // Campaigns are told apart over restarts too: a poll keeps no term of its own.
    lastCampaign: start.incarnation * 2 ** 20,
    campaign: null,
    leading: null,
    lastRound: 0,
    lastNumber: 0,
    lastAttempt: firstAttemptOf(start),
    asked: null,
    unasked: null,
    handover: null,
  };
  return resetElection(state);
}

/** What the log holds, without its content: terms and payload sizes are all the protocol needs. */
export interface LogOutline {
  /**
   * Where the log begins: the newest snapshot's position or what compaction left; 0/0 for a log from the first entry
   * on.
   */
  readonly base: LogPosition;
  /** Neighbouring entries of one term, oldest first, both ends included. */
  readonly termRuns: readonly { readonly term: Term; readonly first: LogIndex; readonly last: LogIndex }[];
  /** Payload bytes of each entry after `base`, in order. */
  readonly sizes: readonly number[];
}

/** What a member starts from: all of it read back from its storage. */
export interface Start {
  readonly id: MemberId;
  readonly settings: Settings;
  /** Seed of the election timeouts, 32 bits. */
  readonly seed: number;
  /** Starts of this member's process, durable, from 1. */
  readonly incarnation: number;
  readonly hardState: HardState;
  readonly log: LogOutline;
  /** Newest durable snapshot; 0/0 when there is none. */
  readonly snapshot: LogPosition;
  /** Oldest first: that of the snapshot (if any), then each in the log. Empty for a member that joins. */
  readonly configurations: readonly PlacedConfiguration[];
  readonly lastApplied: LogIndex;
}
