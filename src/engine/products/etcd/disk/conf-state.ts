import type { ConfState } from '../../../model/member-report.ts';
import type { Backend } from './backend.ts';
import { minorOf } from './member-findings.ts';
import type { Membership } from './membership.ts';
import { mayBeOutdated } from './rolled-back.ts';

/** The newest configuration, `floor` being the last entry known committed. */
export function confStateOf(membership: Membership, backend: Backend, floor: number): ConfState | null {
  const { voters, learners, index } = membership;
  if (voters.size === 0 && learners.size === 0) return null;
  const info = (role: 'voter' | 'learner') => (id: string) => {
    const known = membership.members.get(id) ?? backend.db?.members.find((member) => member.id === id);
    return { id, name: nameOf(id, membership, backend), addresses: known?.peerUrls ?? [], role };
  };
  const [voterIds, learnerIds] = [[...voters].sort(), [...learners].sort()];
  return {
    voters: voterIds,
    learners: learnerIds,
    index,
    pending: index > floor,
    members: [...voterIds.map(info('voter')), ...learnerIds.map(info('learner'))],
  };
}

export function nameOf(id: string, { members }: Membership, { db }: Backend): string | null {
  return members.get(id)?.name ?? db?.members.find((member) => member.id === id)?.name ?? null;
}

/** A lone db, or a log that says nothing of members: the backend's own configuration is all there is. */
export function fromBackend(membership: Membership, { db }: Backend): void {
  if (!db) return;
  const confState = mayBeOutdated(db) ? null : db.confState;
  membership.voters = new Set(
    confState?.voters ?? db.members.filter((member) => !member.isLearner).map(({ id }) => id),
  );
  membership.learners = new Set(
    confState?.learners ?? db.members.filter((member) => member.isLearner).map(({ id }) => id),
  );
  membership.members = new Map(db.members.map((member) => [member.id, member]));
  membership.index = db.consistentIndex ?? 0;
}

/** `3.5` of the highest cluster version that db, log and snapshot tell: it only rises, and each may lag. */
export function versionOf(membership: Membership, { db }: Backend): string | null {
  const minor = Math.max(
    minorOf(membership.version),
    minorOf(db?.clusterVersion ?? null),
    minorOf(db?.storageVersion ?? null),
  );
  return minor < 0 ? null : `3.${minor}`;
}
