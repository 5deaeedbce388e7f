import path from 'node:path';
import type { FindRemoteProgram } from '../../../disk/replay.ts';
import type { Donor } from '../../../disk/recovery-target.ts';
import { RefusedError } from '../../../errors.ts';
import { unlessFailed } from '../../../live/failures.ts';
import type { Finding } from '../../../model/finding.ts';
import { asSentence, showList, showTime } from '../../../model/measure-words.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import { describeStateAsOf, stateOfSnapshot } from '../../../model/state-as-of.ts';
import { describeRange, findReach, planReplay, type Replay } from '../../../operations/replay/plan.ts';
import { refuseRepositoryWithLog } from '../../../operations/replay/repository-as-source.ts';
import { DOUBTS } from '../../../operations/replay/proof.ts';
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
import { isRewind } from './target.ts';
import { orRefuse } from './unfetched-backup.ts';
import type { RunBackup, RunOptions } from './options.ts';

const DAMAGED = 'repository-damaged';

export async function openBackup(options: RunOptions): Promise<RunBackup> {
  if (options.drill !== undefined) return options.drill.backup;
  const { snapshot: file, repo, overrides = [] } = options;
  refuseRepositoryWithLog(file);
  if (file !== undefined) {
    const names = new Map(options.snapshotPlace === undefined ? [] : [[file, options.snapshotPlace]]);
    return { snapshot: await withNames(names, () => verifyForRestore({ file, overrides, ...readOptions(options) })) };
  }
  if (repo === undefined) return { snapshot: null };
  const opening = openRepositoryBackup(repo, options);
  return options.isRepoOptional === true ? orRefuse(opening, options.isRepoUnfetched !== true) : opening;
}

async function openRepositoryBackup(repo: string, options: RunOptions): Promise<RunBackup> {
  const { identity, timeline, beforeMs, until, overrides = [] } = options;
  const { openRepository } = await import('../../repository/open.ts');
  const { fetchBackup } = await import('../../repository/fetch.ts');
  const { watchFeed } = await import('../../repository/feed.ts');
  const { readDescents } = await import('../../repository/descent.ts');
  const { traceDescents } = await import('../../repository/history/kinship.ts');
  const { refuseRewound } = await import('../../repository/rewound.ts');
  const wanted = { identity, timeline, beforeMs, until, ...readOptions(options) };
  const store = await openRepository(repo);
  const listDescents = async () => (await unlessFailed(readDescents(store)))?.descents ?? [];
  if (options.isRepoUnfetched === true) {
    const { readExistingCatalog } = await import('../../repository/catalog.ts');
    const [catalog, descents, feed] = await Promise.all([readExistingCatalog(store), listDescents(), watchFeed(store)]);
    return { snapshot: null, catalog, kin: traceDescents(catalog, descents).members, feed };
  }
  const fetched = await fetchBackup(store, wanted);
  const descents = await listDescents();
  return {
    snapshot: requireChecksum(fetched.snapshot.report, overrides),
    fetched,
    kin: traceDescents(fetched.origin.catalog, descents).members,
    rewound: refuseRewound(fetched, descents, wanted),
    store,
    feed: await watchFeed(store),
  };
}

/** The backup as a file from which a salvage can take what a member has lost. */
export async function listDonors({
  snapshot,
  fetched,
  options,
}: RunBackup & { readonly options: RunOptions }): Promise<Donor[]> {
  if (snapshot === null) return [];
  const { file } = fetched?.snapshot ?? (await openSnapshotSource(options.snapshot ?? '', readOptions(options)));
  return [{ kind: 'backup', label: path.basename(options.snapshot ?? file), path: path.resolve(file) }];
}

function readOptions({ keys, progress }: RunOptions) {
  return { ...(keys && { keys }), ...(progress && { progress }) };
}

/** `refusal` is set if going on without the replay would give up writes, and `risk` if that is not known. */
type ReplayChoice = { replay?: Replay; refusal?: RefusedError; risk?: string };

/** The logs of the hosts are left out, because nothing that they add lies before a point that the repository holds. */
async function planRewind(
  fetched: FetchedBackup,
  { beforeMs, until, binary, overrides, scratch }: RunOptions,
  findRemote: FindRemoteProgram,
): Promise<ReplayChoice> {
  try {
    return {
      replay: await planReplay(
        { ...fetched, members: [] },
        { beforeMs, until, binary, findRemote, overrides, scratch },
      ),
    };
  } catch (error) {
    if (error instanceof RefusedError) return { refusal: error };
    throw error;
  }
}

/** @param rival See `planLongestReplay`. */
export async function chooseReplay(
  backup: RunBackup & { readonly options: RunOptions },
  pick: HostsPick,
  rival: string | null,
  findRemote: FindRemoteProgram,
): Promise<ReplayChoice> {
  const { fetched, rewound, options } = backup;
  if (fetched !== undefined && isRewind(options)) return planRewind(fetched, options, findRemote);
  const choice = await planLongestReplay(backup, pick, rival, findRemote);
  if (rewound == null || (rival !== null && (choice.replay ?? choice.refusal) === undefined)) return choice;
  const keep = rival === null ? '' : `. To recover from ${rival} alone, add --keep ${rival}`;
  return { refusal: new RefusedError(rewound.rule, rewound.reason, `${rewound.hint}${keep}`) };
}

/**
 * Plans to apply the logs of the repository and the disks to the snapshot, up to their first gap.
 * @param rival The host that is recovered unless the replay keeps more.
 */
async function planLongestReplay(
  { snapshot, fetched, options }: RunBackup & { readonly options: RunOptions },
  { disks, outcome }: HostsPick,
  rival: string | null,
  findRemote: FindRemoteProgram,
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
    const { binary, overrides, scratch } = options;
    return { replay: await planReplay(sources, { until: reach.index, binary, findRemote, overrides, scratch }) };
  } catch (error) {
    const reason = `the log cannot be replayed on the snapshot: ${describeObstacle(error)}`;
    if (!isNeeded) return { risk: asSentence(reason, []) };
    const rule = error instanceof RefusedError ? error.rule : 'hosts-disagree';
    const ways = describeWaysOn(rule, rival, members.length > 0 ? names(disks.map(({ host }) => host)) : []);
    return { refusal: new RefusedError(rule, reason, ways, { cause: error }) };
  }
}

/** @param hosts The hosts whose logs could be given up. */
function describeWaysOn(rule: string, rival: string | null, hosts: readonly string[]): string {
  const ways = [
    rule === 'no-server' ? 'Name the server program with --binary' : 'Use a later backup of this cluster',
    rule === 'forced-recovery' && 'If the revision was not raised, add --override forced-recovery',
    DOUBTS.some((each) => each === rule) &&
      `If you are sure that the log continues the snapshot, add --override ${rule}`,
    rival !== null && `To recover from ${rival} alone, add --keep ${rival}`,
    hosts.length > 0 && `To give up the logs of the hosts, add --replace ${hosts.join(',')}`,
  ];
  return ways.filter(Boolean).join('. ');
}

/** A login is left out, because the run checks it and says what it has found. */
export function describeNeeds({ needs = [] }: SnapshotFileReport): string[] {
  return needs.filter(({ kind }) => kind !== 'login').map(({ detail }) => `The snapshot needs ${detail}.`);
}

/** Says what a restore keeps and loses. @param floor The highest index that the disks prove committed. */
export function describeRestoreCourse(
  backup: RunBackup & { readonly snapshot: SnapshotFileReport; readonly options: RunOptions },
  replay: Replay | undefined,
  floor: number,
): Pick<RestoreFacts, 'effect' | 'loss' | 'risks'> {
  const { snapshot, fetched } = backup;
  const { dropped = null, inDoubt = null, entries = 0 } = replay?.report ?? {};
  const end = replay === undefined || entries === 0 ? withoutReplay(backup) : withReplay(backup, replay, floor);
  const isChosen = replay !== undefined && isRewind(backup.options);
  const { effect, verdict, line } = isChosen ? { ...end, ...atPoint(replay, floor) } : end;
  const state = `This is the state as of ${describeStateAsOf(replay?.asOf ?? stateOfSnapshot(snapshot))}.`;
  const gap =
    dropped === null || isChosen ? [] : [`A gap in the log prevents the replay of ${describeRange(dropped)}.`];
  // The loss names the entries that are missing, after the logs of the hosts have filled what they can.
  const findings = [fetched, replay]
    .flatMap((each) => each?.findings ?? [])
    .filter(({ rule }) => rule !== 'entries-missing');
  // The report keeps the loss, so it has to name the damage that may be its cause.
  const causes = findings.filter(({ rule }) => rule === DAMAGED && verdict === 'certain' && !isChosen);
  const risks = [
    ...describeNeeds(replay?.base.snapshot ?? snapshot),
    ...findings.filter((each) => !causes.includes(each)).map(describeFinding),
    ...(inDoubt === null ? [] : [`The replay keeps ${describeRange(inDoubt)}, although no log shows the commit.`]),
  ];
  return { effect, loss: { verdict, lines: [line, state, ...gap, ...causes.map(describeFinding)] }, risks };
}

interface RestoreEnd {
  readonly effect: string;
  readonly verdict: 'certain' | 'possible';
  readonly line: string;
}

function withoutReplay({ snapshot, fetched }: RunBackup & { readonly snapshot: SnapshotFileReport }): RestoreEnd {
  const index = snapshot.index ?? 0;
  const taken = snapshot.takenAt === null ? '' : `, at ${snapshot.takenAt.slice(0, 19).replace('T', ' ')} UTC,`;
  const earlier = snapshot.isUnconfirmed ? ', and earlier ones may be, because no majority confirmed it' : '';
  return {
    effect: 'the snapshot is restored',
    verdict: (fetched?.knownEnd.index ?? 0) > index ? 'certain' : 'possible',
    line: `Every write after the snapshot was taken${taken} is lost${earlier}. It ends at ${describeAmount(index, snapshot.state?.revision)}.`,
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

function atPoint({ report: { to }, asOf }: Replay, floor: number): Omit<RestoreEnd, 'effect'> {
  return {
    verdict: asOf.missing !== null || floor > to ? 'certain' : 'possible',
    line: `The rewind discards every write after entry ${to}.`,
  };
}

function describeFinding({ rule, file, message, fix: given }: Finding): string {
  // That advice is for a cluster that can still be backed up.
  const fix = rule === DAMAGED ? null : given;
  return `${file === null ? asSentence(message, []) : `${file}: ${message}.`}${fix ? ` ${fix}.` : ''}`;
}
