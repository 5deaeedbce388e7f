import type { MembershipChange } from '../../raft/core/configuration.ts';
import type { MemberId } from '../../raft/core/types.ts';
import { RefusedError, UsageError } from '../../errors.ts';
import type { ClusterKind } from '../../live/cluster.ts';
import { DEFAULT_KIND, productNamed } from '../../products/index.ts';
import {
  applyChange,
  type ConfigurationView,
  diffOf,
  type MemberDiff,
  type PlannedStep,
  refuseWhatCannotBe,
  severityOf,
  titleOfChange,
  viewOf,
} from './effect.ts';
import {
  type LiveMember,
  memberNamed,
  memberOf,
  OTHER_MACHINE_FIX,
  type MemberList,
  nameOf,
} from '../../live/member-list.ts';
import { commandText, placeholder } from '../../model/command.ts';

/** What a membership command would do, worked out from what the cluster says now. Pure. */
export interface MembershipPlan {
  readonly clusterId: string;
  readonly title: string;
  readonly steps: readonly PlannedStep[];
  readonly before: ConfigurationView;
  readonly after: ConfigurationView;
  readonly members: readonly MemberDiff[];
  /** Why the operator has to confirm with the cluster id; null when that is not needed. */
  readonly severe: string | null;
  readonly configurationIndex: number;
}

/** The command in the operator's words. */
export type MembershipRequest =
  | { readonly kind: 'add'; readonly id: MemberId; readonly name: string; readonly address: string }
  | { readonly kind: 'promote'; readonly id: MemberId }
  | { readonly kind: 'remove'; readonly id: MemberId }
  | { readonly kind: 'update'; readonly id: MemberId; readonly address: string }
  | {
      readonly kind: 'replace';
      readonly old: MemberId;
      readonly id: MemberId;
      readonly name: string;
      readonly address: string;
    };

/**
 * Works out the steps: which are done, and what the configuration will be.
 * @throws {RefusedError} With the rule that the cluster itself would name: `id-reused`, `unknown-member`,
 * `address-in-use`, `last-voter`, `margin-lost`.
 */
export function planMembership(
  asked: MembershipRequest,
  list: MemberList,
  kind: ClusterKind = DEFAULT_KIND,
): MembershipPlan {
  const { assignsIds, joinsByItself } = productNamed(kind).membership;
  if (asked.kind === 'update' && joinsByItself)
    throw new RefusedError(
      'not-supported',
      `servers of ${kind} tell their new address by themselves`,
      'Start the server at its new address, with the same data',
    );
  const request = assignsIds ? withKnownIds(asked, list) : asked;
  const steps = stepsOf(request, list, assignsIds);
  const after = steps
    .filter((step) => !step.isDone)
    .reduce((members, step) => (step.change === null ? members : applyChange(members, step.change)), list.members);
  refuseWhatCannotBe(list.members, steps);
  const before = viewOf(list.members);
  const resulting = viewOf(after);
  return {
    clusterId: list.clusterId,
    title: titleOf(asked),
    steps: joinsByItself ? byThemselves(steps, list) : steps,
    before,
    after: resulting,
    members: diffOf(list.members, after),
    severe: severityOf(list.members, steps),
    configurationIndex: list.configurationIndex,
  };
}

/** Equal for every attempt of the same command, so that a retry after a lost answer never does a thing twice. */
export function changeIdOf(clusterId: string, change: MembershipChange): string {
  return change.kind === 'add-learner' || change.kind === 'change-address'
    ? `${change.kind}:${change.id}@${change.address}:${clusterId}`
    : `${change.kind}:${change.id}:${clusterId}`;
}

/**
 * Where the cluster gives the ids, operators name members by name or id: the ids in their place. A newcomer keeps its
 * name until it has one.
 */
function withKnownIds(request: MembershipRequest, list: MemberList): MembershipRequest {
  const idOf = (word: string): MemberId => memberNamed(list, word)?.id ?? word;
  const newcomer = (joining: { id: MemberId; address: string }): MemberId =>
    list.members.find((member) => member.addresses.includes(joining.address))?.id ?? joining.id;
  switch (request.kind) {
    case 'add':
      return { ...request, id: newcomer(request) };
    case 'replace':
      return { ...request, old: idOf(request.old), id: newcomer(request) };
    default:
      return { ...request, id: idOf(request.id) };
  }
}

function stepsOf(request: MembershipRequest, list: MemberList, assignsIds: boolean): PlannedStep[] {
  const step = (change: MembershipChange, isDone: boolean): PlannedStep => ({
    id: `${change.kind} ${change.id}`,
    title: titleOfChange(change, list.members),
    kind: change.kind,
    target: change.id,
    change,
    changeId: changeIdOf(list.clusterId, change),
    isDone,
  });
  const add = (joining: { id: MemberId; name: string; address: string }): PlannedStep => {
    const known = memberOf(list, joining.id);
    // The joining that is replaced leaves first when it is down: its name is free then.
    const leaving = request.kind === 'replace' && memberOf(list, request.old)?.healthy === false ? request.old : null;
    const namesake = assignsIds
      ? list.members.find((member) => member.id !== joining.id && member.id !== leaving && member.name === joining.name)
      : undefined;
    if (namesake !== undefined)
      throw new RefusedError(
        'name-in-use',
        `there is another member ${joining.name}, at ${namesake.addresses.join(', ')} (id ${namesake.id})`,
        'Give the new member another name, or remove the old one first',
      );
    if (known !== undefined && !known.addresses.includes(joining.address)) {
      throw new RefusedError(
        'address-in-use',
        `${joining.id} is a member already, at ${known.addresses.join(', ')} and not at ${joining.address}`,
        `Take another id, or check the address: ${commandText('member list')}`,
      );
    }
    refuseAddressOf(joining.address, joining.id, list);
    if (request.kind === 'add' && assignsIds) refuseLostDisk(request, known);
    if (known === undefined && list.removedIds.includes(joining.id)) {
      throw new RefusedError(
        'id-reused',
        `${joining.id} was a member once and was removed`,
        'An id is never used twice: choose a new id and give the member an empty directory',
      );
    }
    return step({ kind: 'add-learner', ...joining }, known !== undefined);
  };
  const promote = (id: MemberId): PlannedStep => {
    const member = memberOf(list, id);
    // A member of an older version does not name its machine to the leader, which would accept it.
    if (member?.otherMachine !== undefined)
      throw new RefusedError('other-machine', `${id} cannot become a voter: ${member.problem}`, OTHER_MACHINE_FIX);
    return step({ kind: 'promote', id }, member?.role === 'voter');
  };
  const remove = (id: MemberId): PlannedStep => {
    const isGone = memberOf(list, id) === undefined;
    if (isGone && !list.removedIds.includes(id))
      throw new RefusedError('unknown-member', `${id} is not a member of this cluster`, membersAre(list));
    return step({ kind: 'remove', id }, isGone);
  };
  switch (request.kind) {
    case 'add': {
      const { kind: _kind, ...member } = request;
      return [add(member)];
    }
    case 'promote':
      refuseUnstarted(request.id, list, assignsIds);
      return [promote(request.id)];
    case 'remove':
      return [remove(request.id)];
    case 'update': {
      const { id, address } = request;
      const member = memberOf(list, id);
      if (member === undefined)
        throw new RefusedError('unknown-member', `${id} is not a member of this cluster`, membersAre(list));
      refuseAddressOf(address, id, list);
      return [step({ kind: 'change-address', id, address }, member.addresses.join() === address)];
    }
    case 'replace': {
      const { old, id, name, address } = request;
      const isInPlace = assignsIds && old === id;
      const there = isInPlace ? memberOf(list, id) : undefined;
      // A member that was made anew on its host, with its name and address: its new id is the cluster's to give. What
      // is up there, or has not voted yet, came with an earlier run. And the old one may have left by now: in such a
      // run, or because the cluster itself takes out who is down, as Consul does.
      const isNew = there === undefined || there.healthy || there.role === 'learner' || there.hasStarted === false;
      if (isInPlace && isNew) {
        const isVoter = there?.role === 'voter' && there.healthy;
        return [add({ id, name, address }), waitFor(id, list, isVoter), promote(id)];
      }
      if (there !== undefined)
        return [
          remove(old),
          step({ kind: 'add-learner', id: name, name, address }, false),
          waitFor(name, list, false),
          step({ kind: 'promote', id: name }, false),
        ];
      if (old === id)
        throw new UsageError(
          'a member is not replaced by itself',
          'The new member needs an id of its own: an id is never used twice',
        );
      const wait = waitFor(id, list, memberOf(list, id)?.role === 'voter');
      const grow = [add({ id, name, address }), wait, promote(id)];
      // A member that is alive stays until its successor counts; one that is dead only weighs on the majority.
      const isAlive = memberOf(list, old)?.healthy === true;
      return isAlive ? [...grow, remove(old)] : [remove(old), ...grow];
    }
  }
}

/** @throws {RefusedError} `address-in-use`. */
function refuseAddressOf(address: string, id: MemberId, list: MemberList): void {
  const other = list.members.find((member) => member.id !== id && member.addresses.includes(address));
  if (other !== undefined)
    throw new RefusedError(
      'address-in-use',
      `${address} is the address of ${nameOf(list, other.id)}`,
      'Every member has an address of its own',
    );
}

/**
 * A voter that is down and ran before is no newcomer: started with an empty disk it would lack what it voted for, and
 * etcd panics.
 * @throws {RefusedError} `ran-before`.
 */
function refuseLostDisk({ name, address }: { name: string; address: string }, known: LiveMember | undefined): void {
  if (known === undefined || known.healthy || known.role !== 'voter' || known.hasStarted === false) return;
  throw new RefusedError(
    'ran-before',
    `${known.name} is a voter already and has run before`,
    `Start it with its data. If its disk is lost: ${commandText('member replace', [known.name, name, address])}`,
  );
}

/** What servers do by themselves is only waited for, once for each of them. */
function byThemselves(steps: readonly PlannedStep[], list: MemberList): PlannedStep[] {
  const isJoining = (step: PlannedStep, id: MemberId): boolean => step.kind !== 'remove' && step.target === id;
  return steps.flatMap((step, at) => {
    const { target } = step;
    if (step.kind === 'remove') return [step];
    if (steps.findIndex((other) => isJoining(other, target)) !== at) return [];
    return [
      waitFor(
        target,
        list,
        steps.every((other) => !isJoining(other, target) || other.isDone),
      ),
    ];
  });
}

function waitFor(target: MemberId, list: MemberList, isDone: boolean): PlannedStep {
  const title = `wait for ${nameOf(list, target)}`;
  return { id: `wait ${target}`, title, kind: 'wait', target, change: null, changeId: null, isDone };
}

function membersAre(list: MemberList): string {
  return `The members are ${list.members.map((member) => nameOf(list, member.id)).join(', ')}`;
}

/**
 * A new etcd member has no name before its first start, so it cannot be found by the one it was added with.
 * @throws {RefusedError}
 */
function refuseUnstarted(id: MemberId, list: MemberList, assignsIds: boolean): void {
  const unstarted = list.members.filter((member) => member.hasStarted === false);
  const member = memberOf(list, id) ?? (assignsIds && unstarted.length === 1 ? unstarted[0] : undefined);
  if (member === undefined)
    throw new RefusedError(
      'unknown-member',
      `${id} is not a member of this cluster`,
      `${membersAre(list)}. To add it: ${commandText('member add', [id, placeholder(assignsIds ? 'peer URL' : 'host:port')])}`,
    );
  if (member.hasStarted !== false) return;
  const [address = placeholder('peer URL')] = member.addresses;
  throw new RefusedError(
    'learner-lagging',
    id === member.id
      ? `the member at ${address} has not started yet`
      : `${id} has not started yet: the new member at ${address} gets its name at its first start`,
    `Start it first. The command again: ${commandText('member add', [id === member.id ? placeholder('name') : id, address])}`,
  );
}

function titleOf(request: MembershipRequest): string {
  switch (request.kind) {
    case 'add':
      return `add ${request.id} as learner`;
    case 'promote':
      return `make ${request.id} a voter`;
    case 'remove':
      return `remove ${request.id}`;
    case 'update':
      return `move ${request.id} to ${request.address}`;
    case 'replace':
      return request.old === request.id
        ? `replace ${request.old} in its place`
        : `replace ${request.old} by ${request.id}`;
  }
}
