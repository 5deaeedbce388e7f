import path from 'node:path';
import type { Donor } from '../../../disk/recovery-target.ts';
import { CorruptDataError, RefusedError } from '../../../errors.ts';
import type { Finding } from '../../../model/finding.ts';
import { asSentence, showList, showTime } from '../../../model/measure-words.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import { describeStateAsOf, stateOfSnapshot } from '../../../model/state-as-of.ts';
import { describeRange, findReach, planReplay, type Replay } from '../../../operations/replay/plan.ts';
import { refuseRepositoryWithLog } from '../../../operations/replay/repository-as-source.ts';
import { openSnapshotSource } from '../../../operations/replay/sources.ts';
import type { FetchedBackup } from '../../repository/fetch.ts';
import { endsAfter } from '../../../cluster/pick/backups.ts';
import { describeObstacle, findLogs } from '../reach.ts';
import { requireChecksum, verifyForRestore } from '../../../operations/restore/restore.ts';
import { names } from './course.ts';
import type { RestoreFacts } from '../../../cluster/situation/facts.ts';
import type { HostsPick } from './ranking.ts';
import { describeAmount } from '../../../cluster/situation/judge.ts';
import { withNames } from '../../../sites/paths/remote-files.ts';
import type { RunOptions } from './options.ts';

/** What `--snapshot` or `--repo` names. */
export interface RunBackup {
  readonly snapshot: SnapshotFileReport | null;
  readonly fetched?: FetchedBackup;
}

export async function openBackup(options: RunOptions): Promise<RunBackup> {
  const { snapshot: file, repo, identity, timeline, overrides = [] } = options;
  refuseRepositoryWithLog(file);
  if (file !== undefined) {
    const names = new Map(options.snapshotPlace === undefined ? [] : [[file, options.snapshotPlace]]);
    return { snapshot: await withNames(names, () => verifyForRestore({ file, overrides, ...readOptions(options) })) };
  }
  if (repo === undefined) return { snapshot: null };
  const { openRepository } = await import('../../repository/open.ts');
  const { fetchBackup } = await import('../../repository/fetch.ts');
  const fetched = await fetchBackup(await openRepository(repo), { identity, timeline, ...readOptions(options) }).catch(
    (error: unknown) => {
      if (!(error instanceof CorruptDataError)) throw error;
      // The hint names flags that this command does not have.
      throw new CorruptDataError(
        error.file,
        error.byteOffset,
        error.problem,
        `Use snapshot restore --repo instead. ${error.hint}`,
      );
    },
  );
  return { snapshot: requireChecksum(fetched.snapshot.report, overrides), fetched };
}

/** The backup as a file from which a salvage can take what a member has lost. */
export async function listDonors({
  snapshot,
  fetched,
  options,
}: RunBackup & { readonly options: RunOptions }): Promise<Donor[]> {
  if (snapshot === null) return [];
  const { file } = fetched?.snapshot ?? (await openSnapshotSource(options.snapshot ?? '', readOptions(options)));
  return [{ kind: 'backup', label: 'the backup', path: path.resolve(file) }];
}

function readOptions({ keys, progress }: RunOptions) {
  return { ...(keys && { keys }), ...(progress && { progress }) };
}

/** `refusal` is set if going on without the replay would give up writes, and `risk` if that is not known. */
type ReplayChoice = { replay?: Replay; refusal?: RefusedError; risk?: string };

/**
 * Plans to apply the logs of the repository and the disks to the snapshot, up to their first gap.
 * @param rival The host that is recovered unless the replay keeps more.
 */
export async function chooseReplay(
  { snapshot, fetched, options }: RunBackup & { readonly options: RunOptions },
  { disks, outcome }: HostsPick,
  rival: string | null,
): Promise<ReplayChoice> {
  const after = snapshot?.index ?? 0;
  const members = findLogs(disks, after);
  const survey = outcome.surveys.find(({ member }) => member.label === rival);
  const isComplete = survey !== undefined && outcome.report.loss.verdict === 'none';
  if (snapshot === null || (fetched === undefined && (members.length === 0 || isComplete))) return {};
  let isNeeded = survey === undefined;
  try {
    const base = fetched ?? { snapshot: await openSnapshotSource(options.snapshot ?? '', readOptions(options)) };
    const sources = { ...base, members };
    const reach = await findReach(sources);
    if (survey !== undefined && (reach.index === after || !endsAfter(reach, survey))) return {};
    isNeeded = true;
    const { binary, overrides } = options;
    return { replay: await planReplay(sources, { until: reach.index, binary, overrides }) };
  } catch (error) {
    const reason = `the log cannot be replayed on the snapshot: ${describeObstacle(error)}`;
    if (!isNeeded) return { risk: asSentence(reason, []) };
    const rule = error instanceof RefusedError ? error.rule : 'hosts-disagree';
    const ways = [
      rule === 'no-server' ? 'Name the server program with --binary' : 'Use a later backup of this cluster',
      rule === 'forced-recovery' && 'If the revision was not raised, add --override forced-recovery',
      rival !== null && `To recover from ${rival} alone, add --keep ${rival}`,
      members.length > 0 &&
        `To give up the logs of the hosts, add --replace ${names(disks.map(({ host }) => host)).join(',')}`,
    ];
    return { refusal: new RefusedError(rule, reason, ways.filter(Boolean).join('. '), { cause: error }) };
  }
}

/** A login is left out, because the run checks it and says what it has found. */
export function describeNeeds({ needs = [] }: SnapshotFileReport): string[] {
  return needs.filter(({ kind }) => kind !== 'login').map(({ detail }) => `The snapshot needs ${detail}.`);
}

/** Says what a restore keeps and loses. @param floor The highest index that the disks prove committed. */
export function describeRestoreCourse(
  backup: RunBackup & { readonly snapshot: SnapshotFileReport },
  replay: Replay | undefined,
  floor: number,
): Pick<RestoreFacts, 'effect' | 'loss' | 'risks'> {
  const { snapshot, fetched } = backup;
  const { dropped = null, inDoubt = null, entries = 0 } = replay?.report ?? {};
  const { effect, verdict, line } =
    replay === undefined || entries === 0 ? withoutReplay(backup) : withReplay(backup, replay, floor);
  const state = `This is the state as of ${describeStateAsOf(replay?.asOf ?? stateOfSnapshot(snapshot))}.`;
  const gap = dropped === null ? [] : [`A gap in the log prevents the replay of ${describeRange(dropped)}.`];
  const findings = [fetched, replay].flatMap((each) => each?.findings ?? []);
  const risks = [
    ...describeNeeds(replay?.base.snapshot ?? snapshot),
    ...findings.map(describeFinding),
    ...(inDoubt === null ? [] : [`The replay keeps ${describeRange(inDoubt)}, although no log shows the commit.`]),
  ];
  return { effect, loss: { verdict, lines: [line, state, ...gap] }, risks };
}

interface RestoreEnd {
  readonly effect: string;
  readonly verdict: 'certain' | 'possible';
  readonly line: string;
}

function withoutReplay({ snapshot, fetched }: RunBackup & { readonly snapshot: SnapshotFileReport }): RestoreEnd {
  const index = snapshot.index ?? 0;
  const taken = snapshot.takenAt === null ? '' : `, at ${snapshot.takenAt.slice(0, 19).replace('T', ' ')} UTC,`;
  return {
    effect: 'the snapshot is restored',
    verdict: (fetched?.knownEnd.index ?? 0) > index ? 'certain' : 'possible',
    line: `Every write after the snapshot was taken${taken} is lost. It ends at ${describeAmount(index, snapshot.state?.revision)}.`,
  };
}

function withReplay({ fetched }: RunBackup, { report }: Replay, floor: number): RestoreEnd {
  const { to, sources } = report;
  const logs = showList([...new Set(sources.map(({ label }) => label))]);
  const mark = fetched?.shipped.marks.find(({ index }) => index === to);
  const shipped = mark === undefined ? '' : `, which was shipped at ${showTime(mark.atMs)}`;
  const committed = Math.max(floor, fetched?.knownEnd.index ?? 0);
  const rest = committed > to ? `The cluster had committed up to entry ${committed}.` : 'Any later write is lost.';
  return {
    effect: `the snapshot is restored, with a replay of ${describeRange(report)} from ${logs}`,
    verdict: committed > to ? 'certain' : 'possible',
    line: `The replay ends at entry ${to}${shipped}. ${rest}`,
  };
}

function describeFinding({ file, message, fix }: Finding): string {
  return `${file === null ? asSentence(message, []) : `${file}: ${message}.`}${fix ? ` ${fix}.` : ''}`;
}
