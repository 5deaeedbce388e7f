import { activeConfiguration } from './active-configuration.ts';
import { hasQuorum } from './configuration.ts';
import { withFields, withProgress } from './copies.ts';
import { mayCampaign, startPreVote } from './election.ts';
import { failReads, retryReads } from './follower-reads.ts';
import type { Input } from './input.ts';
import type { Outbox } from './outbox.ts';
import { isReachable } from './peers.ts';
import { retryPeers } from './replication.ts';
import { becomeFollower, resetElection } from './roles.ts';
import { broadcastHeartbeat } from './rounds.ts';
import type { Leading, RaftState } from './state.ts';
import { expireTransfer, retryTransfer } from './transfer.ts';

/**
 * Time passes. Messages that arrived meanwhile were given before, so that a member that slept does not campaign against
 * a leader it can hear.
 */
export function onTick(
  before: RaftState,
  { ticks, wallClockMs }: Extract<Input, { kind: 'tick' }>,
  out: Outbox,
): RaftState {
  const now = before.now + ticks;
  const state = withFields(before, {
    wallClockMs: wallClockMs ?? before.wallClockMs,
    appliedTick: before.lastApplied === before.commit ? now : before.appliedTick,
  });
  const next =
    state.leading === null ? tickFollower(state, now, ticks, out) : tickLeader(state, state.leading, now, ticks, out);
  // A commit index that moved without any append is stored once the member is idle: recovery reads it.
  const { disk } = next;
  if (
    next.commit > disk.hardState.commit &&
    disk.lastWritten === disk.lastWrite &&
    now - disk.lastWriteTick >= next.settings.heartbeatTicks
  )
    out.storeCommit = true;
  return next;
}

function tickFollower(state: RaftState, now: number, ticks: number, out: Outbox): RaftState {
  if (state.isHeard)
    return retryReads(resetElection(withFields(state, { now, isHeard: false, contactTick: now })), out);
  // While the own disk is at work (a vote, the last entries) no time is counted: whoever it concerns has not even been
  // answered.
  const next: RaftState = withFields(state, {
    now,
    electionElapsed: state.electionElapsed + (isWriting(state) ? 0 : ticks),
  });
  if (next.electionElapsed < next.electionTimeout || isWriting(next) || isApplyStalled(next))
    return next.asked === null ? next : retryReads(next, out);
  if (mayCampaign(next)) return startPreVote(next, out);
  if (next.isRemoved) return retryReads(resetElection(next), out);
  // A learner that went on naming a leader would look healthy to watches and probes while it is cut off.
  const alone = resetElection(withFields(next, { leader: null }));
  return failReads(alone, 'not-leader', 'the leader is no longer heard', out);
}

/** To stand now would queue one more write, and a slow disk would never catch up. */
function isWriting({ disk }: RaftState): boolean {
  return disk.lastWritten < disk.lastWrite;
}

function tickLeader(state: RaftState, leading: Leading, now: number, ticks: number, out: Outbox): RaftState {
  const isAnyHeard = leading.peers.some((peer) => peer.isHeard);
  const peers = isAnyHeard
    ? leading.peers.map((peer) => (peer.isHeard ? withProgress(peer, { isHeard: false, contactTick: now }) : peer))
    : leading.peers;
  const heartbeatElapsed = leading.heartbeatElapsed + ticks;
  const loneCommits = heartbeatElapsed < state.settings.heartbeatTicks ? leading.loneCommits : 0;
  let next: RaftState = withFields(state, { now, leading: { ...leading, peers, heartbeatElapsed, loneCommits } });
  if (!hasContact(next, leading) || isDiskStalled(next) || isApplyStalled(next))
    return becomeFollower(next, next.term, null, out);
  next = expireTransfer(next);
  if (heartbeatElapsed >= next.settings.heartbeatTicks) {
    retryTransfer(next, out);
    next = broadcastHeartbeat(next, out);
  } else if (leading.isCommitUntold) next = broadcastHeartbeat(next, out);
  // By the timer of each member: steady commits and reads send heartbeats of their own, and this one is never due.
  return retryPeers(next, out);
}

/**
 * The others would commit forever what this leader can neither store nor answer; without heartbeats one of them takes
 * over.
 */
function isDiskStalled(state: RaftState): boolean {
  return isWriting(state) && state.now - state.disk.progressTick >= state.settings.maxDiskStallTicks;
}

/** The same for what it cannot apply: every write would end in doubt. */
function isApplyStalled(state: RaftState): boolean {
  return state.lastApplied < state.commit && state.now - state.appliedTick >= state.settings.maxDiskStallTicks;
}

/** A leader that no quorum answers must not go on as if it led: another may (Ongaro thesis 6.2). */
function hasContact(state: RaftState, leading: Leading): boolean {
  if (state.now - leading.sinceTick < state.settings.electionMaxTicks) return true;
  return hasQuorum(activeConfiguration(state), (voter) => isReachable(state, voter));
}
