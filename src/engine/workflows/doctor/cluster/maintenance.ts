// What `doctor` says about full databases and alarms, and the steps with which `--execute` ends them.
import { InspectorError } from '../../../errors.ts';
import type { MemberSpace, RaisedAlarm, StateHash } from '../../../live/cluster.ts';
import { oddMember } from '../../../live/cluster-checks.ts';
import { type MemberList, memberOf, nameOf } from '../../../live/member-list.ts';
import { commandText, placeholder } from '../../../model/command.ts';
import { type DoctorCheck, good, notKnown, unread, warning, wrong } from '../../../model/doctor-check.ts';
import { showList } from '../../../model/measure-words.ts';
import type { MemberVitals } from './probes.ts';

/** One step of `doctor --execute`. */
export type Cure =
  | { readonly kind: 'end-stale-alarm'; readonly member: string }
  | { readonly kind: 'compact' }
  | { readonly kind: 'defragment'; readonly member: string; readonly name: string }
  | { readonly kind: 'end-alarm' };

/** Each fact is null if the cluster does not report it. */
export interface StorageFacts {
  readonly list: MemberList;
  readonly space: readonly MemberSpace[] | null;
  readonly hashes: readonly StateHash[] | null;
  readonly alarms: readonly RaisedAlarm[] | null;
}

const MIB = 1024 * 1024;
/** Above this size, a mostly empty database is worth the pause that defragmenting it causes. */
const MIN_DEFRAGMENT_BYTES = 64 * MIB;
/** Shares of the quota. */
const WARN_AT = 0.7;
const FAIL_AT = 0.8;
const WORTH_FREEING = 0.1;

/** Older releases report the quota, and the oldest the bytes in use, only among their metrics. */
export function withVitals(space: readonly MemberSpace[], vitals: readonly MemberVitals[]): MemberSpace[] {
  return space.map((own) => {
    const shown = vitals.find(({ member }) => member === own.member);
    const usedBytes = own.usedBytes || (shown?.usedBytes ?? own.fileBytes);
    return { ...own, usedBytes, quotaBytes: own.quotaBytes ?? shown?.quotaBytes ?? null };
  });
}

function share(bytes: number, { quotaBytes }: MemberSpace): number {
  return quotaBytes === null || quotaBytes <= 0 ? 0 : bytes / quotaBytes;
}

/**
 * Ends the alarms of removed members first, since they block everything else. It then compacts the history, defragments
 * each database with the leader's last, and only then disarms the alarm about space.
 */
export function planCures(facts: StorageFacts): Cure[] {
  const { list, space, hashes } = facts;
  const stale = staleAlarms(facts);
  if (space === null || list.leader === null || stale === null) return [];
  const isFull = list.alarmKinds?.includes('no-space') === true;
  const hasHistory = hashes?.some(({ revision, compactRevision = 0 }) => (revision ?? 0) > compactRevision) ?? true;
  // The history is given up only if freeing the unused pages is not enough.
  const staysFull = (own: MemberSpace): boolean =>
    (own.quotaBytes ?? 0) > 0 ? share(own.usedBytes, own) >= FAIL_AT : isFull;
  const compacts = (isFull || hasHistory) && space.some(staysFull);
  const isWorthIt = (own: MemberSpace): boolean =>
    (own.fileBytes > MIN_DEFRAGMENT_BYTES && own.usedBytes < own.fileBytes / 2) ||
    (share(own.fileBytes, own) >= WARN_AT && share(own.fileBytes - own.usedBytes, own) >= WORTH_FREEING);
  // While writes are accepted, a member that is down is the more urgent matter.
  if (!isFull && list.members.some(({ healthy }) => !healthy)) return stale;
  const members = space
    .filter((own) => (isFull || compacts || isWorthIt(own)) && memberOf(list, own.member)?.role === 'voter')
    .toSorted((a, b) => Number(a.member === list.leader) - Number(b.member === list.leader));
  return [
    ...stale,
    ...(compacts ? [{ kind: 'compact' as const }] : []),
    ...members.map(({ member }) => ({ kind: 'defragment' as const, member, name: nameOf(list, member) })),
    ...(isFull ? [{ kind: 'end-alarm' as const }] : []),
  ];
}

function corruptMembers({ alarms }: StorageFacts): (string | null)[] {
  return (alarms ?? []).flatMap(({ kind, member }) => (kind === 'corrupt' ? [member] : []));
}

/** Whether every voter has reported the same hash for the same revision. A single voter proves nothing. */
function areAllEqual({ list, hashes }: StorageFacts): boolean {
  const voters = list.members.filter(({ role }) => role === 'voter');
  if (voters.length < 2) return false;
  if (hashes === null || !voters.every(({ id }) => hashes.some(({ member }) => member === id))) return false;
  return new Set(hashes.map((each) => [each.hash, each.revision, each.compactRevision].join())).size === 1;
}

/** The steps that end the alarms about corrupt data. Null if there is such an alarm that has to stay. */
function staleAlarms(facts: StorageFacts): Cure[] | null {
  if (facts.list.alarmKinds?.includes('corrupt') !== true) return [];
  const members = corruptMembers(facts);
  const gone = members.filter((id): id is string => id !== null && memberOf(facts.list, id) === undefined);
  if (members.length === 0 || gone.length < members.length || !areAllEqual(facts)) return null;
  return gone.map((member) => ({ kind: 'end-stale-alarm', member }));
}

const WITH_EXECUTE = 'Add --execute to take the steps below';

/** The way out of the alarms that are raised. */
export function alarmAdvice(facts: StorageFacts, disarmCommand: string): string {
  const { list, hashes } = facts;
  const kinds = list.alarmKinds ?? [];
  if (kinds.includes('no-space') && !kinds.includes('corrupt') && planCures(facts).length === 0)
    return 'The steps that free space were left out, because they need a leader and the size of each database. Run this again';
  if (!kinds.includes('corrupt'))
    return kinds.includes('no-space')
      ? `${WITH_EXECUTE}. If the keys themselves fill the quota, first delete some or raise it`
      : `When its cause is gone, disarm it: ${disarmCommand}`;
  const members = corruptMembers(facts);
  if (staleAlarms(facts) !== null)
    return `That member was removed, and the others hold equal data, so the alarm can be disarmed. ${WITH_EXECUTE}`;
  const [present] = members.flatMap((id) => memberOf(list, id ?? '') ?? []);
  const odd = hashes === null ? undefined : oddMember(list, hashes);
  const suspect = odd ?? (present !== undefined && list.members.length > 2 ? present.id : undefined);
  if (suspect !== undefined)
    return (
      `Remove ${nameOf(list, suspect)}, run this command again to disarm the alarm, and then add a new member: ` +
      commandText('member remove', [nameOf(list, suspect)])
    );
  return areAllEqual(facts)
    ? `All voters hold equal data now. Save a snapshot, then disarm the alarm: ${disarmCommand}`
    : `Check the data of each member with ${commandText('inspect fsck', [placeholder('data directory')])}, and remove ` +
        `those that differ. When the rest is intact, disarm the alarm: ${disarmCommand}`;
}

export function spaceCheck(
  space: readonly MemberSpace[] | InspectorError | null,
  list: MemberList,
  cures: readonly Cure[],
): DoctorCheck[] {
  const name = 'database';
  if (space instanceof InspectorError) return [unread(name, space.message)];
  const [fullest] = (space ?? []).toSorted(
    (a, b) => share(b.fileBytes, b) - share(a.fileBytes, a) || b.fileBytes - a.fileBytes,
  );
  if (space === null || fullest === undefined) return [];
  const { fileBytes, usedBytes, quotaBytes } = fullest;
  const size = (bytes: number): string => `${Math.ceil(bytes / MIB)} MiB`;
  const sizes = `${size(fileBytes)}, ${size(usedBytes)} of it in use`;
  if (quotaBytes === null) return [notKnown(name, `${sizes}, but the members do not report a quota`)];
  const taken = share(fileBytes, fullest);
  const detail = `${sizes}, ${size(quotaBytes)} allowed`;
  if (taken < WARN_AT) return [good(name, detail)];
  const names = space.filter((own) => share(own.fileBytes, own) >= WARN_AT).map(({ member }) => nameOf(list, member));
  const helps = cures.some((cure) => cure.kind === 'defragment' && cure.member === fullest.member);
  const isLearner = memberOf(list, fullest.member)?.role === 'learner';
  const otherwise = isLearner
    ? 'A learner cannot be defragmented while it runs, so promote it first'
    : 'Delete keys and run this command again, or raise the quota and restart the members one at a time';
  return [
    (taken < FAIL_AT ? warning : wrong)(
      name,
      `${detail}: ${Math.floor(taken * 100)} % of the quota, on ${showList(names.toSorted())}`,
      `A full database refuses writes. ${helps ? WITH_EXECUTE : otherwise}`,
    ),
  ];
}

/** One compaction ends the outage, and the history then grows as before. */
export function compactionCheck(cures: readonly Cure[], advice: string | null): DoctorCheck[] {
  if (advice === null || !cures.some(({ kind }) => kind === 'compact')) return [];
  return [warning('compaction', 'without regular compaction, the history of keys will fill the quota again', advice)];
}

export function describeCure(cure: Cure): string {
  switch (cure.kind) {
    case 'end-stale-alarm':
      return `disarm the alarm about corrupt data of ${cure.member}, which is no longer a member`;
    case 'compact':
      return 'compact the history of keys; watches from older revisions must restart';
    case 'defragment':
      return `defragment the database of ${cure.name}; the member does not answer meanwhile`;
    case 'end-alarm':
      return 'disarm the alarm, so that writes are accepted again';
  }
}
