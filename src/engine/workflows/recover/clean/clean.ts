// Plans what `recover clean` removes, and removes it once the operator has agreed.
import { isDeepStrictEqual } from 'node:util';
import { observed } from '../../../cluster/fact.ts';
import { isBlank } from '../../../cluster/situation/judge.ts';
import { DriftError, InspectorError, PartialError } from '../../../errors.ts';
import { resultOrError } from '../../../live/failures.ts';
import { nameOf } from '../../../live/member-list.ts';
import { command, commandText, placeholder } from '../../../model/command.ts';
import { Change } from '../../../operations/change/change.ts';
import { recordOwnRemoval, recordRemoval, type Removal } from '../../../operations/change/removals.ts';
import { answersWithoutCase } from '../../../operations/install/read-disk.ts';
import type { SeenHost } from '../../../operations/observe/probes.ts';
import { operatorName } from '../../../operations/steps/operator.ts';
import { removeLeftovers } from '../../../sites/data/leftovers.ts';
import { listData } from '../../../sites/data/listing.ts';
import { settleAll } from '../../../system/parallel.ts';
import { placeOn } from '../run/given-up.ts';
import {
  type Content,
  findRecordedDoubt,
  isCandidate,
  judgeLeftovers,
  judgeListed,
  type Limits,
  runOf,
} from './judge.ts';
import { type CleanReport, type Found, isRemoved, type Leftover } from './leftover.ts';
import { holdsRecovery, removeOnThisMachine } from './on-this-machine.ts';
import { compareWithMembers } from './readiness.ts';
import { type Survey, surveyLeftovers, type SurveyOptions } from './survey.ts';

export interface CleanOptions extends SurveyOptions, Limits {
  readonly progress: (text: string) => void;
  readonly warn: (text: string) => void;
}

export interface CleanPlan {
  readonly survey: Survey;
  /** Its items are in the order of `survey.found`. */
  readonly report: CleanReport;
}

export async function planClean(options: CleanOptions): Promise<CleanPlan> {
  const survey = await surveyLeftovers(options);
  const { found, history, refusal, cluster, hosts, records } = survey;
  const contents = refusal === null ? await readContents(survey, options) : new Map<Found, Content>();
  const verdicts = refusal === null ? judgeLeftovers(found, history, contents, options) : found.map(judgeListed);
  const items = found.map((each, at): Leftover => {
    const { host, path, kind, bytes, ageMs } = each;
    const verdict = verdicts[at] ?? judgeListed(each);
    const isInDoubt = verdict.action === 'withhold' || verdict.action === 'give-up';
    const commands = isInDoubt ? listWaysToWrites(each, contents.get(each), survey, options) : [];
    return { host, path, kind, bytes, ageMs, ...verdict, commands };
  });
  const unnamed = cluster && compareWithMembers(hosts, cluster.list, records.found.member).unnamed;
  const report: CleanReport = {
    state: refusal === null ? 'preview' : 'refused',
    product: cluster?.list.fork ?? survey.product.name,
    clusterId: cluster?.list.clusterId ?? null,
    removedBytes: items.filter(isRemoved).reduce((sum, { bytes }) => sum + bytes, 0),
    items,
    unnamedMembers: cluster === null ? [] : (unnamed ?? []).map(({ id }) => nameOf(cluster.list, id)),
  };
  return { survey, report };
}

/** Reads the data that the records would let go, and compares it with the log of the leader. */
async function readContents(survey: Survey, options: CleanOptions): Promise<Map<Found, Content>> {
  const { hosts, cluster, product, history } = survey;
  const serving = hosts.filter((host) => cluster?.hosts.includes(host));
  const leader = serving.find(({ state }) => state?.isLeader) ?? (serving[0] as SeenHost);
  const disks = survey.found
    .filter((each) => each.isDataDir === true && isCandidate(each, options))
    .flatMap((each) =>
      hosts.filter(({ name }) => name === each.host).map((host) => [each, asStopped(host, each)] as const),
    );
  const answers = answersWithoutCase([leader, ...disks.map(([, disk]) => disk)], product, options.access);
  const read = async (each: Found, { name, server }: SeenHost): Promise<Content | null> => {
    if ((await listData(server.data)).files.length === 0) return { kind: 'empty' };
    if (findRecordedDoubt(each, history) !== null) return null;
    options.progress(`comparing ${name} with the cluster`);
    const disk = await answers.disk({ host: name });
    if (isBlank(disk)) return { kind: 'blank' };
    if (disk.fault !== null) return { kind: 'unreadable', reason: disk.fault };
    const isAhead = disk.evidence.report.commitFloor > (cluster?.list.commitIndex ?? 0);
    return { kind: 'compared', isAhead, ...(await answers.history({ host: name, survivor: leader.name })) };
  };
  const contents = new Map<Found, Content>();
  // They share one copy of the leader's log, so they take turns.
  for (const [each, disk] of disks) {
    const content = await resultOrError(read(each, disk));
    if (content !== null)
      contents.set(each, content instanceof InspectorError ? { kind: 'unreadable', reason: content.message } : content);
  }
  return contents;
}

/** Presents data that was set aside as a stopped host. */
function asStopped(host: SeenHost, { path: dataDir }: Found): SeenHost {
  const data = { host: host.server.host, dataDir, walDir: null, only: null, owner: null };
  const stopped = { isRunning: false, state: null, cluster: observed(null) };
  return { ...host, ...stopped, name: `${host.name}:${dataDir}`, dataDir, server: { ...host.server, data } };
}

function listWaysToWrites(data: Found, content: Content | undefined, survey: Survey, options: CleanOptions): string[] {
  const host = survey.hosts.find(({ name }) => name === data.host);
  if (host === undefined || data.isDataDir !== true) return [];
  const source = placeOn(host, data.path);
  if (content?.kind === 'unreadable') return [commandText('inspect fsck', [source])];
  const writes = content?.kind === 'compared' && content.unshared.isKnown ? content.unshared.value : null;
  const { isRewind, keptTo } = runOf(data, survey.history) ?? {};
  const from = writes?.from ?? (isRewind === true && keptTo !== undefined ? keptTo + 1 : undefined);
  const range = { 'from-index': from, 'to-index': writes?.to, tail: from === undefined ? 20 : undefined };
  const putBack = commandText('kv restore', [], { prefix: placeholder('prefix'), source, ...options.connection });
  return [commandText('inspect log', [source], range), ...(survey.product.data?.loadKeyRules ? [putBack] : [])];
}

/**
 * Removes what a plan has decided, if the cluster is still healthy and nothing has changed it since. Repeating the
 * command finishes an interrupted one.
 * @param onBegin Is called before the first change.
 */
export async function carryOutClean(plan: CleanPlan, options: CleanOptions, onBegin: () => void): Promise<CleanReport> {
  const { access, connection, warn, progress } = options;
  const servers = plan.survey.hosts.map(({ server }) => server);
  const serving = plan.survey.hosts.filter((host) => plan.survey.cluster?.hosts.includes(host));
  const going = plan.survey.found.filter((_, at) => isRemoved(plan.report.items[at] as Leftover));
  const hosts = servers.map(({ host }) => host);
  const change = await Change.begin({
    command: 'recover clean',
    kind: null,
    hosts,
    lock: 'strict',
    connection,
    warn,
    progress,
  });
  try {
    await change.claim(() => access.open(serving.map(({ server }) => server)));
    const now = await surveyLeftovers(options, servers);
    if (now.refusal !== null) throw now.refusal;
    refuseDrift(plan.survey, now, going);
    onBegin();
    const removeOnHosts = (batch: readonly Found[]) =>
      settleAll(
        hosts.map(async (host) => {
          const paths = batch.filter((each) => each.host === host.name).map(({ path }) => path);
          if (paths.length > 0) await change.gate.discard(host.name, () => removeLeftovers(host, paths));
        }),
      );
    progress('removing');
    // What no undo needs goes first, and so makes room for the record.
    await removeOnHosts(going.filter(({ changes }) => changes.length === 0));
    await change.gate.discard('the record', () => announce(going, now, warn));
    await removeOnHosts(going.filter(({ changes }) => changes.length > 0));
    for (const each of going.filter(({ host }) => host === null))
      await change.gate.discard('this machine', async () => removeHere(each));
    return { ...plan.report, state: 'done', changed: true };
  } finally {
    await change.release();
  }
}

function refuseDrift(before: Survey, now: Survey, going: readonly Found[]): void {
  const outline = ({ records, cluster, history }: Survey) => [
    Object.values(records.found).map(({ id, generation, serial }) => [id, generation, serial]),
    cluster?.list.members.map(({ id }) => id).toSorted(),
    history.runs,
  ];
  const isAsBefore = ({ host, path, changes, holdsData }: Found): boolean => {
    const same = now.found.find((each) => each.host === host && each.path === path);
    return (
      same === undefined ||
      isDeepStrictEqual([same.obstacle, same.changes, same.holdsData], [undefined, changes, holdsData])
    );
  };
  if (isDeepStrictEqual(outline(before), outline(now)) && going.every(isAsBefore)) return;
  throw new DriftError(
    'hosts-changed',
    'another command has worked on this cluster since the preview',
    'Nothing was removed. Run the command again to see the new preview',
    [],
    { next: [command('recover clean')] },
  );
}

/** Records the removal before it begins, so that no undo counts on data of which a part is gone. */
async function announce(going: readonly Found[], { records }: Survey, warn: CleanOptions['warn']): Promise<void> {
  const removal: Removal = {
    at: new Date().toISOString(),
    by: operatorName(),
    changes: [...new Set(going.flatMap(({ host, changes }) => (host === null ? [] : changes)))],
    cases: going.filter(({ kind, path }) => kind === 'case' && holdsRecovery(path)).map(({ path }) => path),
  };
  if (removal.changes.length + removal.cases.length === 0) return;
  const failure = removal.changes.length === 0 ? null : await resultOrError(recordRemoval(records.places, removal));
  if (failure instanceof InspectorError)
    throw new PartialError(
      `the removal cannot be recorded beside the servers: ${failure.message}`,
      'No set-aside data was removed, because an undo would not learn of that. Remove the cause, then run the same command again',
    );
  try {
    recordOwnRemoval(removal);
  } catch (error) {
    warn(`The removal cannot be recorded on this machine: ${(error as Error).message}. It goes on.`);
  }
}

function removeHere(found: Found): void {
  try {
    removeOnThisMachine(found);
  } catch (cause) {
    const hint = 'Remove the cause, then run the same command again';
    throw new PartialError(`${found.path} was not removed: ${(cause as Error).message}`, hint, { cause });
  }
}
