// What a run has to do with the changes of other commands.
import { withRecordedRemoval } from '../../../cluster/changes.ts';
import { provenCluster } from '../../../cluster/view.ts';
import { findMember, groupClusters } from '../../../cluster/situation/members.ts';
import { RefusedError } from '../../../errors.ts';
import { unlessFailed } from '../../../live/failures.ts';
import type { MemberList } from '../../../live/member-list.ts';
import { withConnection } from '../../../live/with-connection.ts';
import { asSentence } from '../../../model/measure-words.ts';
import type { Change } from '../../../operations/change/change.ts';
import { removeRebuiltClaim } from '../../../operations/change/claim.ts';
import { findOtherChanges } from '../../../operations/change/notices.ts';
import type { Records } from '../../../operations/change/records.ts';
import type { ClusterAccess } from '../../../sites/servers/access.ts';
import { type Course, hostsWith } from './course.ts';
import type { RunJournal } from './journal.ts';
import type { RunOptions } from './options.ts';
import type { Survey } from './survey.ts';

/** The changes that are running or unfinished, as sentences. An unfinished recovery is continued, and is left out. */
export async function describeOtherChanges(
  records: Records,
  { hosts }: Survey,
  { access, within }: RunOptions,
  hasLock: boolean,
): Promise<{ notices: string[]; isRunning?: boolean }> {
  if (within !== undefined) return { notices: [] };
  const serving = hosts.filter((host) => provenCluster(host) !== null).map(({ server }) => server);
  const list = groupClusters(hosts)[0]?.list ?? null;
  const sight = { list, connection: {}, hasLock, isOwn: ({ kind }: { kind: string }) => kind === 'recovery' };
  const others = { ...records, doubts: { ...records.doubts, recovery: undefined } };
  const { findings, isRunning } = await (hasLock || serving.length === 0
    ? findOtherChanges(others, { ...sight, cluster: null })
    : withConnection(access.open(serving), (cluster) => findOtherChanges(others, { ...sight, cluster })));
  return {
    isRunning,
    notices: [...findings.map(({ message }) => asSentence(message)), ...describeRetired(records, hosts, list)],
  };
}

/** Hosts that disagree may only be in the middle of a change that is running. Nobody should choose between them then. */
export function deferConflict({ conflict }: Pick<Course, 'conflict'>): Course['conflict'] {
  if (!(conflict instanceof RefusedError) || conflict.rule !== 'hosts-disagree') return conflict;
  const hint = 'That may be a step of the running change. Start nothing by hand, and run this again when it has ended';
  return new RefusedError('change-running', conflict.reason, hint);
}

/** The run adds every host that is named, and an operator who has just removed a member still names its host. */
function describeRetired({ found: { member } }: Records, hosts: Survey['hosts'], list: MemberList | null): string[] {
  if (member === undefined || list === null || member.args[0] === member.args[1]) return [];
  const isRemoved = (word: string | null): boolean =>
    word !== null && withRecordedRemoval(list, word, member).removedIds.includes(word);
  return hosts
    .filter((host) => host.server.host.orchestrator === undefined && findMember(list, host) === undefined)
    .filter(({ name, identity }) => [name, identity.name, identity.id].some(isRemoved))
    .map(
      ({ name }) =>
        `The member on ${name} was removed on purpose, and this run adds it again. ` +
        `If it is to stay removed, leave ${name} out of --host.`,
    );
}

/**
 * Takes the key of a cluster that serves and is kept. Any other one is only checked, because a write would change what
 * the preview has compared, and would make an empty cluster look used.
 * @throws {RefusedError} `upgrade-running`, `change-running`.
 */
export async function claimCluster(
  change: Change,
  { hosts }: Survey,
  course: Course,
  access: ClusterAccess,
): Promise<void> {
  const kept = hostsWith(course, 'keep');
  const serving = kept.length > 0 ? kept : hosts.filter((host) => provenCluster(host) !== null);
  if (serving[0] === undefined) return;
  const isUsed = (provenCluster(serving[0])?.contents?.revision ?? Infinity) > 1;
  const isHeld = kept.length > 0 && kept.length < course.hosts.length && isUsed;
  await change.claim(() => access.open(serving.map(({ server }) => server)), isHeld ? 'hold' : 'check');
}

/** Lets a suspended command that holds only the key notice that the cluster has been rebuilt. */
export async function endEarlierClaim(
  { hosts }: Course,
  { rebuild }: RunJournal,
  { access, within }: RunOptions,
): Promise<void> {
  if (rebuild === null || within !== undefined) return;
  await unlessFailed(withConnection(access.open(hosts.map(({ host }) => host.server)), removeRebuiltClaim));
}
