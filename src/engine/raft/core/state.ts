import { type PlacedConfiguration, NO_CONFIGURATION, type Configuration } from './configuration.ts';
import type { HardState } from './entry.ts';
import type { Log } from './log.ts';
import type { Settings } from './settings.ts';
import type { LogIndex, LogPosition, MemberId, Term } from './types.ts';

/**
 * A write that left and is not known durable. `last`: up to where the log is durable once it is; lowered by truncation.
 */
export interface PendingWrite {
  readonly number: number;
  readonly last: LogIndex;
}

/** What the own storage was told and what it confirmed. */
interface Disk {
  readonly lastWrite: number;
  /** Newest write known durable. */
  readonly lastWritten: number;
  /** The own log (and snapshot) is durable up to here; never above the log's end. */
  readonly durable: LogIndex;
  /** Writes with entries that are under way, oldest first. */
  readonly pending: readonly PendingWrite[];
  /** The hard state of the newest write, durable or not. */
  readonly hardState: HardState;
  readonly lastWriteTick: number;
  /** When a write was last confirmed, or the oldest one under way began. */
  readonly progressTick: number;
}

/** A running campaign (Raft §5.2, Ongaro thesis 9.6). */
export interface Campaign {
  readonly number: number;
  readonly phase: 'pre-vote' | 'vote';
  readonly isTransfer: boolean;
  /** The own vote counts when this write is durable. */
  readonly voteWrite: number;
  readonly granted: readonly MemberId[];
  readonly refused: readonly MemberId[];
}

/** Who waits for a read index: this member's runtime (`from` null) or another member. */
export interface ReadTicket {
  readonly id: number;
  readonly from: MemberId | null;
}

/** A list that grows at the head in O(1); newest first. */
export interface Chain<T> {
  readonly head: T;
  readonly tail: Chain<T> | null;
  readonly length: number;
}

/** Reads that a round of heartbeats will confirm. `index`: the commit index when the round was sent. */
interface ReadRound {
  readonly round: number;
  readonly index: LogIndex;
  readonly tickets: Chain<ReadTicket>;
}

/** What only a leader holds; gone with its leadership. */
export interface Leading {
  readonly sinceTick: number;
  readonly heartbeatElapsed: number;
  /** Commits that left nothing under way, since the leader last idled for a whole heartbeat. */
  readonly loneCommits: number;
  /** The commit index has moved since the last round, and the next tick is to send one. */
  readonly isCommitUntold: boolean;
  /** One for each other member of the newest configuration, in its order. */
  readonly peers: readonly Progress[];
  /** Reads that no round sent so far may answer. */
  readonly waitingReads: Chain<ReadTicket> | null;
  /** Oldest first. */
  readonly readRounds: readonly ReadRound[];
  /** Set while leadership is being handed over: nothing is accepted meanwhile. */
  readonly transfer: { readonly to: MemberId; readonly startedTick: number; readonly isTold: boolean } | null;
}

/**
 * Reads of a follower that wait for the leader's answer. Any attempt from `firstAttempt` on was sent after they
 * arrived.
 */
interface AskedReads {
  readonly firstAttempt: number;
  readonly sentTick: number;
  readonly ids: Chain<number>;
}

/** Who asked for leadership to move. Outlives the leadership, because success shows only afterwards. */
export interface Handover {
  readonly kind: 'transfer' | 'removal';
  readonly id: number;
  /** Term in which it was asked for. */
  readonly term: Term;
  readonly deadlineTick: number;
}

/**
 * All a member knows. Immutable: a step makes a new one and shares what did not change. Invariants (checked by
 * `test/helpers/core-invariants.ts`): snapshot, lastApplied <= commit <= last of log; durable <= last of log; `leading`
 * exactly for a leader, `campaign` exactly for a pre-candidate or candidate; term, commit and lastApplied never fall.
 */
export interface RaftState {
  readonly id: MemberId;
  readonly settings: Settings;
  readonly incarnation: number;
  readonly rng: number;
  /** Ticks since the start. */
  readonly now: number;
  /** The wall clock as of the last tick, 0 before the first: copied into entries for people to read, never compared. */
  readonly wallClockMs: number;

  readonly role: Role;
  readonly term: Term;
  /** Empty string: no vote in `term`. */
  readonly vote: string;
  readonly leader: MemberId | null;
  readonly commit: LogIndex;
  readonly lastApplied: LogIndex;
  /** When something was applied last, or there was nothing to apply. */
  readonly appliedTick: number;

  readonly log: Log;
  /** Newest durable, or being installed, snapshot. */
  readonly snapshot: LogPosition;
  /** Oldest first; the last one is in force. Empty for a member that joins. */
  readonly configurations: readonly PlacedConfiguration[];
  readonly disk: Disk;
  /** Told that it was removed: never campaigns again. */
  readonly isRemoved: boolean;
  /** Members that lost what they had acknowledged: nothing of theirs counts (see heartbeat.ts). */
  readonly amnesiacs: readonly MemberId[];

  readonly electionElapsed: number;
  readonly electionTimeout: number;
  /** When the leader of this term was last heard, as of the last tick; null: never in this term. */
  readonly contactTick: number | null;
  /** Heard since the last tick. */
  readonly isHeard: boolean;
  /** Newest heartbeat round and append number of this term's leader: older ones are repeats and prove no contact. */
  readonly heardRound: number;
  readonly heardNumber: number;
  /** The log equals this term's leader's up to here, as far as its messages proved. */
  readonly verified: LogIndex;

  readonly lastCampaign: number;
  readonly campaign: Campaign | null;
  readonly leading: Leading | null;
  /** Newest heartbeat round made by this process, in any term. */
  readonly lastRound: number;
  /** Newest append number made by this process, to anyone. */
  readonly lastNumber: number;

  /** Newest read-index attempt made by this process. */
  readonly lastAttempt: number;
  readonly asked: AskedReads | null;
  /** Reads that arrived while others were asked for. */
  readonly unasked: Chain<number> | null;
  readonly handover: Handover | null;
}

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

/** An append under way. */
interface Inflight {
  readonly number: number;
  readonly prev: LogIndex;
  readonly last: LogIndex;
  readonly bytes: number;
}

/**
 * How fast a learner follows (Ongaro thesis 4.2.1): a round ends when it stores what the leader held at the round's
 * start.
 */
export interface CatchUp {
  readonly target: LogIndex;
  readonly startedTick: number;
  /** Null until the first round ended. */
  readonly lastRoundTicks: number | null;
}

/**
 * What the leader knows of another member. Invariants: next > match; match never falls in a term (but for amnesia).
 * probe: one message at a time until the logs are known to meet; replicate: pipelined; snapshot: too far behind for the
 * log.
 */
export interface Progress {
  readonly id: MemberId;
  readonly state: 'probe' | 'replicate' | 'snapshot';
  readonly match: LogIndex;
  readonly next: LogIndex;
  readonly inflight: readonly Inflight[];
  readonly inflightBytes: number;
  /** probe: first message number sent from the present `next`; 0: none is under way. */
  readonly probeNumber: number;
  /** Newest message number sent and answered. */
  readonly sentNumber: number;
  readonly answeredNumber: number;
  readonly answeredRound: number;
  /** Newest number and round when `match` and `incarnation` last changed: what answers later ones, came after. */
  readonly matchNumber: number;
  readonly matchRound: number;
  readonly incarnationRound: number;
  readonly incarnation: number;
  /** When something was last sent that waits for an answer, or answered: what the retry timer runs from. */
  readonly activeTick: number;
  /** When the member last answered something new, as of the last tick; null: not in this leadership. */
  readonly contactTick: number | null;
  readonly isHeard: boolean;
  readonly snapshotIndex: LogIndex;
  readonly hasAmnesia: boolean;
  readonly catchUp: CatchUp;
}

// Every field by name, where `{ ...state, change }` would do: V8 copies objects of this size by spread more than ten
// times slower, and a step makes several copies. The type of `copy` makes a forgotten field a compile error.

/** The state with some fields changed. */
export function withFields(state: RaftState, change: Partial<RaftState>): RaftState {
  const copy: RaftState = {
    id: state.id,
    settings: state.settings,
    incarnation: state.incarnation,
    rng: state.rng,
    now: state.now,
    wallClockMs: state.wallClockMs,
    role: state.role,
    term: state.term,
    vote: state.vote,
    leader: state.leader,
    commit: state.commit,
    lastApplied: state.lastApplied,
    appliedTick: state.appliedTick,
    log: state.log,
    snapshot: state.snapshot,
    configurations: state.configurations,
    disk: state.disk,
    isRemoved: state.isRemoved,
    amnesiacs: state.amnesiacs,
    electionElapsed: state.electionElapsed,
    electionTimeout: state.electionTimeout,
    contactTick: state.contactTick,
    isHeard: state.isHeard,
    heardRound: state.heardRound,
    heardNumber: state.heardNumber,
    verified: state.verified,
    lastCampaign: state.lastCampaign,
    campaign: state.campaign,
    leading: state.leading,
    lastRound: state.lastRound,
    lastNumber: state.lastNumber,
    lastAttempt: state.lastAttempt,
    asked: state.asked,
    unasked: state.unasked,
    handover: state.handover,
  };
  return Object.assign(copy, change);
}

/** A member's progress with some fields changed. */
export function withProgress(peer: Progress, change: Partial<Progress>): Progress {
  const copy: Progress = {
    id: peer.id,
    state: peer.state,
    match: peer.match,
    next: peer.next,
    inflight: peer.inflight,
    inflightBytes: peer.inflightBytes,
    probeNumber: peer.probeNumber,
    sentNumber: peer.sentNumber,
    answeredNumber: peer.answeredNumber,
    answeredRound: peer.answeredRound,
    matchNumber: peer.matchNumber,
    matchRound: peer.matchRound,
    incarnationRound: peer.incarnationRound,
    incarnation: peer.incarnation,
    activeTick: peer.activeTick,
    contactTick: peer.contactTick,
    isHeard: peer.isHeard,
    snapshotIndex: peer.snapshotIndex,
    hasAmnesia: peer.hasAmnesia,
    catchUp: peer.catchUp,
  };
  return Object.assign(copy, change);
}

const NOWHERE: PlacedConfiguration = { index: 0, configuration: NO_CONFIGURATION };

/** The newest configuration in the log, committed or not, else the snapshot's (Ongaro thesis 4.1). */
export function activePlaced(state: RaftState): PlacedConfiguration {
  return state.configurations.at(-1) ?? NOWHERE;
}

export function activeConfiguration(state: RaftState): Configuration {
  return activePlaced(state).configuration;
}

/** The configuration that held at `index`: what a snapshot there must carry. Null before the oldest one known. */
export function configurationAt(state: RaftState, index: LogIndex): PlacedConfiguration | null {
  return state.configurations.findLast((placed) => placed.index <= index) ?? null;
}

export function isChangePending(state: RaftState): boolean {
  return activePlaced(state).index > state.commit;
}
