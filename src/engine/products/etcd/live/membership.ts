import type { MembershipChange } from '../../../raft/core/configuration.ts';
import type { MemberId } from '../../../raft/core/types.ts';
import { RefusedError } from '../../../errors.ts';
import { nameOf } from '../../../live/member-list.ts';
import type { EtcdMember, EtcdStatus } from './merge-members.ts';
import { commandText } from '../../../model/command.ts';

/** The member a change is about, when the cluster shows it as done; null when it is to be asked for. */
export function doneAlready(change: MembershipChange, members: readonly EtcdMember[]): MemberId | null {
  switch (change.kind) {
    case 'add-learner':
      return members.find((member) => member.peerUrls.includes(change.address))?.id ?? null;
    case 'promote':
      return members.some((member) => member.id === change.id && !member.isLearner) ? change.id : null;
    case 'remove':
      return members.some((member) => member.id === change.id) ? null : change.id;
    case 'change-address':
      return members.some(
        (member) => member.id === change.id && member.peerUrls.length === 1 && member.peerUrls[0] === change.address,
      )
        ? change.id
        : null;
  }
}

/** Before 3.4 the flag is not known and the newcomer would be a voter at once: the majority would hang on it. */
export function refuseOldVersions(statuses: readonly EtcdStatus[]): void {
  const old = statuses.find(
    (status) =>
      Number(status.version.split('.')[0]) < 3 ||
      (status.version.startsWith('3.') && Number(status.version.split('.')[1]) < 4),
  );
  if (old !== undefined)
    throw new RefusedError(
      'learner-unsupported',
      `${old.memberId} is etcd ${old.version}, which has no learners: the new member would count as a voter at once`,
      "Add it with the cluster's own tools, when it is ready to start",
    );
}

/**
 * Most releases take no new member while a voter is down: asking again helps only when it comes back.
 * @throws {RefusedError} `member-down`.
 */
export function refuseBesideDead(
  error: unknown,
  change: MembershipChange,
  { members, statuses }: { members: readonly EtcdMember[]; statuses: readonly EtcdStatus[] },
): void {
  if (change.kind !== 'add-learner' || !/unhealthy cluster/.test(String(error))) return;
  const isUp = (id: string): boolean => statuses.some(({ memberId }) => memberId === id);
  const dead = members.find(({ id, isLearner, name }) => !isLearner && name !== '' && !isUp(id));
  if (dead === undefined) return;
  const name = nameOf({ members }, dead.id);
  throw new RefusedError(
    'member-down',
    `add ${change.name}: etcd takes no new member while ${name} is down`,
    `Start ${name}, or replace it: ${commandText('member replace', [name, change.name, change.address])}`,
    { cause: error },
  );
}
