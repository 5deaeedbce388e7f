import { activePlaced, activeConfiguration, type RaftState } from './state.ts';
import { advanceCommit } from './commit.ts';
import {
  MAX_CHANGES,
  checkConfiguration,
  encodeConfiguration,
  hasQuorum,
  memberOf,
  votersOf,
  type Configuration,
  type ConfigurationChange,
  type PlacedConfiguration,
} from './configuration.ts';
import { appendOwn } from './entries.ts';
import type { Input } from './input.ts';
import { memberFieldsProblem } from './member-fields.ts';
import { refusal, type Outbox } from './outbox.ts';
import { isReachable, newProgress, peerOf, withLeading } from './peers.ts';
import { replicateToAll } from './replication.ts';
import { hasCommittedInTerm } from './rounds.ts';
import { bestTarget, startTransfer } from './transfer.ts';
import type { MemberId, Refusal } from '../../model/raft.ts';

type ChangeInput = Extract<Input, { kind: 'change' }>;
type Refuse = (rule: Refusal['rule'], message: string) => Refusal;

/**
 * One change at a time (Ongaro thesis 4.1, with the rule of 2015 that the leader has committed in its own term first).
 */
export function onChange(state: RaftState, input: ChangeInput, out: Outbox): RaftState {
  const { id, change, changeId } = input;
  const active = activePlaced(state);
  const first =
    state.role === 'leader' ? active.configuration.changes.find((change) => change.changeId === changeId) : undefined;
  if (first !== undefined) {
    out.changes.push({ id, kind: 'accepted', value: { index: first.index, term: first.term } });
    return state;
  }
  const position = { index: state.log.last + 1, term: state.term };
  const changed = withChange(active.configuration, change, { changeId, ...position });
  const refused = refuseChange(state, input, active, changed);
  if (refused !== null) {
    out.changes.push({ id, kind: 'refused', refusal: refused });
    return state;
  }
  // A leader never appends its own removal: it hands over, and the caller asks the successor under the same changeId.
  if (change.kind === 'remove' && change.id === state.id) {
    const target = bestTarget(state, changed);
    if (target !== null) return startTransfer(state, { kind: 'removal', id, to: target }, out);
    out.changes.push({
      id,
      kind: 'refused',
      refusal: refusal(state, 'transfer-target', 'no other voter is there to lead'),
    });
    return state;
  }
  out.changes.push({ id, kind: 'accepted', value: position });
  const appended = withPeersOf(appendOwn(state, 'confChange', encodeConfiguration(changed), input.wallClockMs, out));
  return replicateToAll(advanceCommit(appended, out), out);
}

/** Makes the leader track exactly the other members of its newest configuration. */
function withPeersOf(state: RaftState): RaftState {
  const others = activeConfiguration(state).members.filter((member) => member.id !== state.id);
  return withLeading(state, {
    peers: others.map((member) => peerOf(state, member.id) ?? newProgress(state, member.id, state.log.last)),
  });
}

function withChange(
  configuration: Configuration,
  change: ConfigurationChange,
  record: Configuration['changes'][number],
): Configuration {
  const changed = { ...configuration, changes: [...configuration.changes, record].slice(-MAX_CHANGES) };
  const { members, tombstones } = configuration;
  switch (change.kind) {
    case 'add-learner':
      return {
        ...changed,
        members: [...members, { id: change.id, name: change.name, address: change.address, role: 'learner' }],
      };
    case 'promote':
      return {
        ...changed,
        members: members.map((member) => (member.id === change.id ? { ...member, role: 'voter' } : member)),
      };
    case 'remove':
      return {
        ...changed,
        members: members.filter((member) => member.id !== change.id),
        tombstones: [...tombstones, change.id],
      };
    case 'change-address':
      return {
        ...changed,
        members: members.map((member) => (member.id === change.id ? { ...member, address: change.address } : member)),
      };
    case 'raise-features':
      return { ...changed, featureLevel: change.level };
  }
}

/**
 * Returns the reason to refuse the change now, or null. The checks are in the order in which an operator can fix them.
 */
function refuseChange(
  state: RaftState,
  input: ChangeInput,
  active: PlacedConfiguration,
  changed: Configuration,
): Refusal | null {
  const no = (rule: Refusal['rule'], message: string): Refusal => refusal(state, rule, message);
  if (state.leading === null)
    return state.isRemoved
      ? no('removed', 'this member was removed from the cluster')
      : no('not-leader', 'only the leader changes the membership');
  if (state.leading.transfer !== null) return no('transferring', 'leadership is being handed over');
  if (!hasCommittedInTerm(state)) return no('no-commit-in-term', `nothing is committed in term ${state.term} yet`);
  if (active.index > state.commit)
    return no('change-pending', `the change at entry ${active.index} is not committed yet`);
  if (input.expectedIndex !== null && input.expectedIndex !== active.index)
    return no(
      'configuration-moved',
      `the configuration is that of entry ${active.index}, not of ${input.expectedIndex}`,
    );
  const refused = refuseByKind(state, input.change, active.configuration, no);
  if (refused !== null) return refused;
  try {
    checkConfiguration(changed);
    if (input.changeId.length === 0 || input.changeId.length > 255)
      return no('bad-change', 'a changeId has 1 to 255 characters');
  } catch (error) {
    if (error instanceof RangeError) return no('bad-change', error.message);
    throw error;
  }
  // Without a reachable quorum, the change would stop the cluster and could not be undone.
  if (!hasQuorum(changed, (voter) => isReachable(state, voter)))
    return no('margin-lost', `too few of the voters ${votersOf(changed).join(', ')} answer at present`);
  return null;
}

function refuseByKind(
  state: RaftState,
  change: ConfigurationChange,
  configuration: Configuration,
  no: Refuse,
): Refusal | null {
  if (change.kind === 'raise-features') {
    const level = configuration.featureLevel ?? 0;
    return change.level > level ? null : no('bad-change', `the feature level is ${level} already, and never falls`);
  }
  const member = memberOf(configuration, change.id);
  if (change.kind === 'add-learner') {
    if (member !== undefined) return no('id-reused', `${change.id} is a member already`);
    if (configuration.tombstones.includes(change.id))
      return no('id-reused', `${change.id} was removed before, and an id is never used again`);
  } else if (member === undefined) return no('unknown-member', `${change.id} is not a member`);
  if (change.kind === 'add-learner' || change.kind === 'change-address')
    return refuseAddress(change, configuration, no);
  if (change.kind === 'promote') {
    if (member?.role === 'voter') return no('already-voter', `${change.id} is a voter already`);
    const lag = lagOf(state, change.id);
    if (lag !== null) return no('learner-lagging', `${change.id} ${lag}`);
  }
  if (change.kind === 'remove' && member?.role === 'voter' && votersOf(configuration).length === 1)
    return no('last-voter', `${change.id} is the last voter`);
  return null;
}

function refuseAddress(
  change: Extract<ConfigurationChange, { address: string }>,
  configuration: Configuration,
  no: Refuse,
): Refusal | null {
  // The id of an existing member is not checked, so that it can always be moved or removed.
  const problem = memberFieldsProblem(change.kind === 'add-learner' ? change : { address: change.address });
  if (problem !== null) return no('bad-change', problem);
  const user = configuration.members.find((member) => member.address === change.address && member.id !== change.id);
  if (user !== undefined) return no('address-in-use', `${user.id} has the address ${change.address}`);
  return null;
}

/** Why a learner is not ready to vote (Ongaro thesis 4.2.1); null when it is. */
function lagOf(state: RaftState, id: MemberId): string | null {
  const peer = peerOf(state, id);
  const { electionMinTicks } = state.settings;
  if (peer === undefined || !isReachable(state, id))
    return peer?.hasAmnesia === true ? 'lost entries it had acknowledged' : 'does not answer';
  if (peer.match < state.commit) return `stores entries up to ${peer.match}, committed is ${state.commit}`;
  const { target, startedTick, lastRoundTicks } = peer.catchUp;
  if (lastRoundTicks === null || lastRoundTicks >= electionMinTicks)
    return 'has not yet caught up within one election timeout';
  if (target > 0 && state.now - startedTick >= electionMinTicks) return 'has fallen behind again';
  return null;
}
