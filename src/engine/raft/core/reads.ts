import { activeConfiguration, type Leading, type RaftState, type ReadTicket, withFields } from './state.ts';
import { inOrder, lengthOf, push } from './chain.ts';
import { memberOf } from './configuration.ts';
import type { ReadIndexRequest, ReadIndexReply } from './message.ts';
import { refusal, type Outbox, send } from './outbox.ts';
import { withLeading } from './peers.ts';
import { hasCommittedInTerm, broadcastHeartbeat, answerRead } from './rounds.ts';

/** Handles a read from this member's runtime. */
export function onRead(state: RaftState, id: number, out: Outbox): RaftState {
  if (state.leading === null) return askLeader(state, id, out);
  if (state.leading.transfer !== null) {
    out.reads.push({ id, kind: 'refused', refusal: refusal(state, 'transferring', 'leadership is being handed over') });
    return state;
  }
  if (pendingReads(state.leading) >= state.settings.maxPendingReads) {
    out.reads.push({
      id,
      kind: 'refused',
      refusal: refusal(state, 'overloaded', `${state.settings.maxPendingReads} reads wait already`),
    });
    return state;
  }
  return addRead(state, { id, from: null }, out);
}

/** Handles a read from a follower or learner. If it is refused, the member asks again. */
export function onReadIndexRequest(state: RaftState, request: ReadIndexRequest, out: Outbox): RaftState {
  const { leading } = state;
  const isServed =
    leading !== null &&
    leading.transfer === null &&
    memberOf(activeConfiguration(state), request.from) !== undefined &&
    pendingReads(leading) < state.settings.maxPendingReads;
  if (isServed) return addRead(state, { id: request.id, from: request.from }, out);
  answerRead(state, { id: request.id, from: request.from }, null, out);
  return state;
}

function pendingReads(leading: Leading): number {
  return leading.readRounds.reduce((sum, round) => sum + round.tickets.length, lengthOf(leading.waitingReads));
}

/** Starts a round at once when none is under way; otherwise the read joins all others that wait for the next. */
function addRead(state: RaftState, ticket: ReadTicket, out: Outbox): RaftState {
  const next = withLeading(state, { waitingReads: push(state.leading?.waitingReads ?? null, ticket) });
  return next.leading?.readRounds.length === 0 && hasCommittedInTerm(next) ? broadcastHeartbeat(next, out) : next;
}

/** Fails the waiting reads, which cannot be confirmed after leadership has ended. */
export function failLeaderReads(state: RaftState, out: Outbox): RaftState {
  const { leading } = state;
  if (leading === null) return state;
  for (const tickets of [...leading.readRounds.map((readRound) => readRound.tickets), leading.waitingReads]) {
    for (const ticket of inOrder(tickets)) answerRead(state, ticket, null, out);
  }
  return withLeading(state, { readRounds: [], waitingReads: null });
}

/** Asks the leader for a read index. One request serves all reads that arrived before it. */
function askLeader(state: RaftState, id: number, out: Outbox): RaftState {
  if (state.leader === null) {
    out.reads.push({
      id,
      kind: 'refused',
      refusal: state.isRemoved
        ? refusal(state, 'removed', 'this member was removed from the cluster')
        : refusal(state, 'not-leader', 'no leader is known'),
    });
    return state;
  }
  if (lengthOf(state.asked?.ids ?? null) + lengthOf(state.unasked) >= state.settings.maxPendingReads) {
    out.reads.push({
      id,
      kind: 'refused',
      refusal: refusal(state, 'overloaded', `${state.settings.maxPendingReads} reads wait already`),
    });
    return state;
  }
  const waiting = withFields(state, { unasked: push(state.unasked, id) });
  return state.asked === null ? ask(waiting, out) : waiting;
}

function ask(state: RaftState, out: Outbox): RaftState {
  if (state.unasked === null || state.leader === null) return state;
  const next: RaftState = withFields(state, {
    lastAttempt: state.lastAttempt + 1,
    asked: { firstAttempt: state.lastAttempt + 1, sentTick: state.now, ids: state.unasked },
    unasked: null,
  });
  return sendAttempt(next, state.leader, out);
}

function sendAttempt(state: RaftState, leader: string, out: Outbox): RaftState {
  send(out, { kind: 'read-index', from: state.id, to: leader, term: state.term, id: state.lastAttempt });
  return state;
}

/** Repeats the request with a new id at the heartbeat interval, because it or its answer may be lost. */
export function retryReads(state: RaftState, out: Outbox): RaftState {
  const { asked, leader } = state;
  if (asked === null || leader === null || state.now - asked.sentTick < state.settings.heartbeatTicks) return state;
  return sendAttempt(
    withFields(state, { lastAttempt: state.lastAttempt + 1, asked: { ...asked, sentTick: state.now } }),
    leader,
    out,
  );
}

/** The answer to any attempt made after the reads arrived will do: its round was sent later still. */
export function onReadIndexReply(state: RaftState, answer: ReadIndexReply, out: Outbox): RaftState {
  const { asked } = state;
  if (
    asked === null ||
    answer.index === null ||
    answer.from !== state.leader ||
    answer.id < asked.firstAttempt ||
    answer.id > state.lastAttempt
  )
    return state;
  for (const id of inOrder(asked.ids)) out.reads.push({ id, kind: 'accepted', value: answer.index });
  return ask(withFields(state, { asked: null }), out);
}

export function failReads(
  state: RaftState,
  rule: 'not-leader' | 'leadership-lost',
  message: string,
  out: Outbox,
): RaftState {
  if (state.asked === null && state.unasked === null) return state;
  for (const id of [...inOrder(state.asked?.ids ?? null), ...inOrder(state.unasked)])
    out.reads.push({ id, kind: 'refused', refusal: { rule, message, leader: null } });
  return withFields(state, { asked: null, unasked: null });
}
