import type { LogIndex, Term } from '../../model/raft.ts';
import { type MemberReport, termInRuns } from '../../model/member-report.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { type MemberReading, readEntryAt } from '../../model/reading.ts';
import type { SnapshotFileReport } from '../../model/snapshot-file.ts';
import type { Sameness, SnapshotOrigin } from '../../disk/snapshots/origin.ts';
import { PRODUCTS, SNAPSHOT_FORMATS, storeNamed } from '../../products/index.ts';
import { isStateDamaged } from '../../cluster/disks/verdict.ts';

/** A member that snapshots are compared with, and the local directory of its files. */
export interface ComparedMember {
  readonly reading: MemberReading;
  readonly directory: string;
}

/** The number of entries that the member has and the snapshot does not. */
export function entriesPast(index: LogIndex | null, member: MemberReport): number | null {
  return index === null ? null : Math.max(0, member.lastEntry.index - index);
}

/**
 * Checks that a snapshot fits a member: both belong to one cluster, the member has the same term at the snapshot's
 * index, and there is no gap between the snapshot and the log (Raft §7). Terms and member names are often equal by
 * chance, so the content is also compared where possible.
 */
export function checkAgainst(
  snapshot: SnapshotFileReport,
  origin: SnapshotOrigin,
  { reading, directory }: ComparedMember,
): CheckLine {
  const member = reading.report;
  const { index, term } = snapshot;
  const { label, lastEntry, log } = member;
  const result = (ok: boolean | null, detail: string): CheckLine => ({ name: 'against', ok, detail });
  if (index === null) return result(null, `the snapshot names no index, so it cannot be compared with ${label}`);
  const known = termAt(member, index);
  const compared = compareOrigin(snapshot, origin, { reading, directory }, known);
  if (compared.sameness === 'other') return result(false, compared.why);
  if (log.entries > 0 && index < log.firstIndex - 1) {
    const gap = `${index + 1}-${log.firstIndex - 1}`;
    return result(false, `the log of ${label} begins at ${log.firstIndex}: entries ${gap} would be missing`);
  }
  const stateFile = origin.contentProof?.stateFile;
  if (stateFile !== undefined && compared.sameness === null)
    return result(null, `the ${stateFile} of ${label} does not show whether the snapshot is of its cluster`);
  if (index > lastEntry.index)
    return result(true, `${index - lastEntry.index} entries ahead of ${label}, which would take it whole`);
  const reach = log.entries > 0 && log.lastIndex > index ? ', and its log reaches back to it for a replay' : '';
  const agreed = known === null || term === null ? 'index fits' : 'index and term match';
  return result(true, `${agreed}; ${label} holds ${entriesPast(index, member)} entries past it${reach}`);
}

/**
 * Whether a snapshot and a member are of one history. The sameness is null if nothing proves or contradicts that.
 * @param known The member's term at the index of the snapshot. By default, only a committed entry counts.
 */
export function compareOrigin(
  snapshot: SnapshotFileReport,
  origin: SnapshotOrigin,
  { reading, directory }: ComparedMember,
  known = (snapshot.index ?? 0) <= reading.report.commitFloor ? termAt(reading.report, snapshot.index ?? 0) : null,
): { sameness: 'other'; why: string } | { sameness: 'same' | null } {
  const member = reading.report;
  const { label } = member;
  const [index, term] = [snapshot.index ?? 0, snapshot.term];
  const other = (why: string) => ({ sameness: 'other', why }) as const;
  const stranger = otherProgram(snapshot, member) ?? otherCluster(snapshot, origin, reading);
  if (stranger !== null) return other(stranger);
  const ofTerms = otherTerm(index, term, known, label);
  if (ofTerms !== null) return other(ofTerms);
  const hasState = !isStateDamaged(reading);
  const sameness =
    (known === null ? null : compareChain(origin, index, reading)) ??
    (hasState ? compareState(origin, directory) : null);
  if (sameness === 'other')
    return other(`the content of the snapshot shows that it is not of the cluster and history of ${label}`);
  const difference =
    (known === null ? null : otherMembers(snapshot, index, reading)) ??
    (hasState ? otherRevision(snapshot, member) : null);
  if (difference !== null) return other(difference);
  return { sameness: sameness ?? (isProvenByIds(snapshot, index, reading) ? 'same' : null) };
}

function otherTerm(index: LogIndex, term: Term | null, known: Term | null, label: string): string | null {
  if (known === null || term === null || known === term) return null;
  return `index ${index} has term ${known} in ${label}, term ${term} in the snapshot: another history`;
}

function compareState(origin: SnapshotOrigin, directory: string): Sameness {
  return origin.compareWithMember?.(directory) ?? null;
}

/** Where servers draw their ids at random, a shared server with the same term at the same index is proof. */
function isProvenByIds({ confState, term }: SnapshotFileReport, index: LogIndex, reading: MemberReading): boolean {
  const member = reading.report;
  const hasRandomIds = storeNamed(member.store).traits.hasRandomIdsIn.includes(member.software?.name ?? '');
  return hasRandomIds && sharesServer(confState, reading) && term !== null && termAt(member, index) === term;
}

function sharesServer(own: SnapshotFileReport['confState'], { report, configurations }: MemberReading): boolean {
  const listed = [report.confState ?? [], configurations].flat();
  const known = new Set(listed.flatMap(({ voters, learners }) => [...voters, ...learners]));
  return own !== null && [...own.voters, ...own.learners].some((id) => known.has(id));
}

/** One entry raises the revision by at most one. A restore or a raised revision breaks that rule. */
function otherRevision({ index, state }: SnapshotFileReport, member: MemberReport): string | null {
  const [own, other, applied] = [state?.revision, member.state?.revision, member.appliedIndex];
  if (!storeNamed(member.store).traits.hasRevisions || own == null || other == null || index === null || !applied)
    return null;
  const [entries, revisions] = [applied - index, other - own];
  return revisions >= Math.min(0, entries) && revisions <= Math.max(0, entries)
    ? null
    : `the snapshot has revision ${own} at entry ${index}, and ${member.label} has ${other} at entry ${applied}: another history`;
}

function termAt({ log, snapshots }: MemberReport, index: LogIndex): Term | null {
  const snapshot = snapshots.find((snapshot) => snapshot.index === index && snapshot.status !== 'bad');
  return termInRuns(log.termRuns, index) ?? snapshot?.term ?? null;
}

function otherProgram({ format }: SnapshotFileReport, { store, software, label }: MemberReport): string | null {
  const own = SNAPSHOT_FORMATS.get(format)?.product ?? null;
  const other = [store, software?.name].find((name) => PRODUCTS.some((product) => product.name === name));
  return own === null || other === undefined || own === other
    ? null
    : `it is a snapshot of ${own}, and ${label} holds data of ${other}: they belong to different clusters`;
}

/** Compares the hash over the log up to the snapshot, for stores whose entries carry one. */
function compareChain({ chainHash }: SnapshotOrigin, index: LogIndex, reading: MemberReading): Sameness {
  const own = chainHash === undefined ? undefined : readEntryAt(reading, index)?.extensions;
  if (own === undefined) return null;
  return Buffer.from(own).toString('hex') === chainHash ? 'same' : 'other';
}

/** Describes the difference if the log had other members at the index of the snapshot. */
function otherMembers(
  { confState }: SnapshotFileReport,
  index: LogIndex,
  { report, configurations }: MemberReading,
): string | null {
  if (confState === null || !storeNamed(report.store).traits.hasExactSnapshotMembers) return null;
  const then = configurations.findLast((change) => change.effective && change.index <= index);
  // Each Vault node writes its own entry 1, and a change from before the start of the log may be missing.
  if (then === undefined || then.index <= 1 || then.index < report.log.firstIndex) return null;
  const [own, other] = [confState, then].map(({ voters, learners }) => [...voters, ...learners].toSorted().join(', '));
  return own === other
    ? null
    : `at index ${index} the members were ${other} in ${report.label}, but ${own} in the snapshot: another history`;
}

function otherCluster(
  snapshot: SnapshotFileReport,
  { clusterId }: SnapshotOrigin,
  reading: MemberReading,
): string | null {
  const member = reading.report;
  if (clusterId !== undefined && member.clusterId !== null && clusterId !== member.clusterId)
    return `the snapshot is of cluster ${clusterId}, and ${member.label} is of ${member.clusterId}: they belong to different clusters`;
  const [own, other] = [snapshot.confState, member.confState];
  if (own === null || other === null || own.voters.length === 0 || other.voters.length === 0) return null;
  if (sharesServer(own, reading)) return null;
  return `the snapshot and ${member.label} share no server: they belong to different clusters`;
}
