import type { ReplayRules } from '../../disk/replay.ts';
import { RefusedError } from '../../errors.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { MemberReport } from '../../model/member-report.ts';
import type { LogPosition } from '../../model/raft.ts';
import { type ComparedMember, compareOrigin } from '../snapshot/against.ts';
import { type SnapshotSource, type Sources, toLogSource } from './sources.ts';
import { EntryStream, type LogSource } from './stream.ts';

/** How many entries before a snapshot are compared with its content. */
const COMPARED_ENTRIES = 10_000;

/** With these findings, a replay may give a state that the cluster never had. */
export const DOUBTS = ['history-unproven', 'transaction-in-doubt'] as const;

export interface ProvenStream {
  readonly stream: EntryStream;
  /** A warning for each snapshot that could not be shown to belong to the logs. */
  readonly findings: readonly Finding[];
  /** The logs of the members that share no entry with a repository. Without one, those of all members. */
  readonly unshared: readonly LogSource[];
}

/**
 * Merges the logs of the sources, and checks that they and the snapshots are of one history.
 * @param shipped The log that a repository holds for the snapshot. It was checked against the cluster when it was stored.
 * @param stored The snapshots that come from that repository.
 * @throws {RefusedError} `other-history`.
 */
export function mergeSources(
  { snapshots, members }: Pick<Sources, 'snapshots' | 'members'>,
  rules: ReplayRules,
  shipped?: LogSource,
  stored: readonly SnapshotSource[] = snapshots,
): ProvenStream {
  refuseStrangers(members);
  if (shipped !== undefined) refuseForeignSnapshots(snapshots, stored[0]?.origin.clusterId, shipped);
  const known = snapshots.flatMap(({ report: { term, index } }): LogPosition[] =>
    term === null || index === null ? [] : [{ term, index }],
  );
  const proven = snapshots.map((snapshot) => members.filter((member) => isOfMember(snapshot, member)));
  const own = members.map((member) => ({ log: toLogSource(member), report: member.reading.report }));
  const logs = [...(shipped === undefined ? [] : [shipped]), ...own.map(({ log }) => log)];
  const stream = new EntryStream(logs, 1, known, rules.toRestoredCommand);
  // The stream has compared the entries that a member shares with the repository.
  const unshared = own.filter(({ report }) => !holdsEntryOf(shipped, report)).map(({ log }) => log);
  const findings = snapshots.flatMap((snapshot, at) => {
    // A member vouches for the log that follows the snapshot only if it holds the beginning of it too.
    const next = (snapshot.report.index ?? 0) + 1;
    const isVouched = proven[at]?.some(
      ({
        reading: {
          report: { log },
        },
      }) => stream.pieceAt(next) === undefined || (log.firstIndex <= next && next <= log.lastIndex),
    );
    const needsProof = stored.includes(snapshot) ? unshared.length > 0 : stream.sources.length > 0;
    if (isOfLog(snapshot, stream, rules) || isVouched === true || !needsProof) return [];
    const message = `nothing contradicts that ${snapshot.report.path} and the log are of one history, but it is not proven`;
    const fix = 'Make sure that the cluster was not restored or set up again after the snapshot was taken';
    return [finding('history-unproven', 'warn', message, { fix })];
  });
  return { stream, findings, unshared };
}

/** The refusal for the first finding that puts the result of a replay in doubt, unless its rule is overridden. */
export function refuseDoubt(findings: readonly Finding[], overrides: readonly string[]): RefusedError | null {
  for (const rule of DOUBTS.filter((each) => !overrides.includes(each))) {
    const found = findings.find((each) => each.rule === rule);
    const ways = `The snapshot alone is safe. To use the log anyway, add --override ${rule}`;
    if (found !== undefined) return new RefusedError(rule, found.message, `${found.fix}. ${ways}`);
  }
  return null;
}

/** Whether a log holds one of the entries that a member knows to be committed. */
function holdsEntryOf(shipped: LogSource | undefined, { log, commitFloor }: MemberReport): boolean {
  const [entry] = shipped?.entries({ from: log.firstIndex, to: Math.min(log.lastIndex, commitFloor) }) ?? [];
  return entry !== undefined;
}

export function otherHistory(reason: string): RefusedError {
  return new RefusedError('other-history', reason, 'Name only sources of one cluster, from after its last restore');
}

function refuseStrangers(members: readonly ComparedMember[]): void {
  const [first, ...others] = members.map(({ reading }) => reading.report).filter(({ clusterId }) => clusterId !== null);
  const stranger = others.find(({ clusterId }) => clusterId !== first?.clusterId);
  if (stranger !== undefined)
    throw otherHistory(
      `${first?.path} is of cluster ${first?.clusterId}, and ${stranger.path} of ${stranger.clusterId}`,
    );
}

function refuseForeignSnapshots(
  snapshots: readonly SnapshotSource[],
  clusterId: string | undefined,
  shipped: LogSource,
): void {
  const foreign = snapshots.find(
    ({ origin }) => clusterId !== undefined && (origin.clusterId ?? clusterId) !== clusterId,
  );
  if (foreign !== undefined)
    throw otherHistory(
      `${shipped.label} is of cluster ${clusterId}, and ${foreign.report.path} of ${foreign.origin.clusterId}`,
    );
}

function isOfMember({ report, origin }: SnapshotSource, member: ComparedMember): boolean {
  const compared = compareOrigin(report, origin, member);
  if (compared.sameness === 'other') throw otherHistory(`${report.path}: ${compared.why}`);
  return compared.sameness === 'same';
}

function isOfLog({ file, report }: SnapshotSource, stream: EntryStream, { compareWithLog }: ReplayRules): boolean {
  const index = report.index ?? 0;
  const piece = stream.pieceAt(index);
  if (piece === undefined) return false;
  if (report.term !== null && piece.term !== report.term)
    throw otherHistory(`entry ${index} has term ${piece.term} in the log, and term ${report.term} in ${report.path}`);
  const from = Math.max(stream.reachBack(index), index - COMPARED_ENTRIES);
  const sameness = compareWithLog?.(file, stream.entries({ from, to: index })) ?? null;
  if (sameness === 'other') throw otherHistory(`${report.path} does not hold what the log wrote before entry ${index}`);
  return sameness === 'same';
}
