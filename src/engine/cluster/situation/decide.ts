import { RefusedError, UsageError } from '../../errors.ts';
import { CLEAR_FORECAST, type Forecast } from '../../model/forecast.ts';
import { showList } from '../../model/measure-words.ts';
import { answersAsMember, type HostFacts, mayHaveFiles } from '../view.ts';
import { accountForWrites } from './accounts.ts';
import { type Decision, type Draft, hostsWith, names } from './decision.ts';
import { Deliberation } from './deliberation.ts';
import { continueRebuild, discardOldMembers, observeRebuild } from './earlier-rebuild.ts';
import { type Answers, type CourseFacts, Inquiry, type OpenQuestions } from './facts.ts';
import { fromDisks } from './from-disks.ts';
import { describeAmount, isForeign, isUnused } from './judge.ts';
import { guardLostFiles } from './lost-files.ts';
import { groupClusters, type ServingCluster } from './members.ts';
import { forecastDecision } from './obstacles.ts';
import { findOldVoters } from './old-voters.ts';
import { rewind } from './rewind.ts';
import { refuseSilentMajority, SilentMajorityError } from './silent-majority.ts';
import { guardRebuild } from './unseen-voters.ts';
import { withCluster } from './with-cluster.ts';

const MAX_DEFAULTS_BYTES = 64 * 2 ** 20;

export interface Decided {
  readonly decision: Decision;
  readonly forecast: Forecast;
}

/**
 * Chooses the least invasive way to a cluster at full strength, and finds its obstacles. The result depends only on
 * the arguments. If it needs facts that take time to get, such as the content of a disk, it returns the questions, and
 * is called again with their answers.
 * @throws {InspectorError} If the flags do not fit the hosts.
 */
export function decideCourse(facts: CourseFacts, answers: Answers): Decided | OpenQuestions {
  refuseOtherProduct(facts);
  return Inquiry.attempt(answers, (inquiry) => {
    const decided = decide(facts, inquiry);
    const silence = decided.decision.conflict;
    if (!(silence instanceof SilentMajorityError)) return decided;
    // The operator reads the whole preview together with the question, so that the next command can be the last.
    const overrides = [...facts.flags.overrides, silence.rule];
    const attested = decide({ ...facts, flags: { ...facts.flags, overrides } }, inquiry);
    return attested.decision.conflict === null ? withLastObstacle(attested, silence) : decided;
  });
}

function decide(facts: CourseFacts, inquiry: Inquiry): Decided {
  const notes = new Deliberation(facts, inquiry);
  const chosen = accountForWrites(notes, choose(notes));
  if (chosen.conflict !== null) return { decision: chosen, forecast: CLEAR_FORECAST };
  const decision = {
    ...chosen,
    risks: [...notes.risks, ...describeFailedStarts(notes, chosen)],
    oldVoters: findOldVoters(notes, chosen),
  };
  const forecast = forecastDecision(notes, decision);
  return withLastObstacle({ decision, forecast }, refuseSilentMajority(notes, decision));
}

function withLastObstacle({ decision, forecast }: Decided, obstacle: RefusedError | null): Decided {
  return {
    decision,
    forecast: obstacle === null ? forecast : { ...forecast, obstacles: [...forecast.obstacles, obstacle] },
  };
}

/** The same choice for a diagnosis, which does not look for the obstacles on the hosts. */
export function decideSituation(facts: CourseFacts, answers: Answers): Decided | OpenQuestions {
  return Inquiry.attempt(answers, (inquiry) => {
    const notes = new Deliberation(facts, inquiry);
    const decision = accountForWrites(notes, choose(notes));
    return {
      decision: { ...decision, risks: notes.risks },
      forecast: { ...CLEAR_FORECAST, obstacles: notes.obstacles },
    };
  });
}

/** The operator may have removed the cause in a way that no fact shows, so a server that has ended is tried again. */
function describeFailedStarts(notes: Deliberation, decision: Decision): string[] {
  return notes.hosts.flatMap((host) => {
    const { failedStart } = notes.historyOf(host);
    if (failedStart === null || host.isRunning || !hostsWith(decision, 'start').includes(host.name)) return [];
    return `The last start of ${host.name} failed: ${failedStart}. Unless you have removed the cause, run doctor first, or add --replace ${host.name}.`;
  });
}

function refuseOtherProduct({ backup, product }: CourseFacts): void {
  if (backup?.product == null || backup.product.name === product.name) return;
  throw new UsageError(
    `${backup.snapshot.path} is a snapshot of ${backup.product.title}, and the hosts run ${product.title}`,
    'Name another snapshot. If the hosts run both products, choose one with --cluster-kind',
  );
}

function choose(notes: Deliberation): Draft {
  return findServerWithoutData(notes) ?? guardLostFiles(notes, chooseFromData(notes));
}

function chooseFromData(notes: Deliberation): Draft {
  const clusters = groupClusters(notes.hosts).map((cluster) => checkForWrites(notes, checkForDefaults(notes, cluster)));
  const rebuild = observeRebuild(notes, clusters);
  if (rebuild !== null) {
    const conflict = discardOldMembers(notes, rebuild, clusters);
    if (conflict !== null) return conflict;
    if (rebuild.stage !== 'verified') return continueRebuild(notes, rebuild);
  }
  // Data that was half set aside is no member's data.
  notes.discard(notes.hosts.filter((host) => notes.historyOf(host).rejoin === 'setting-aside'));
  for (const host of clusters.filter(isUnused).flatMap(({ hosts }) => hosts)) notes.unused.add(host);
  const { backup } = notes.facts;
  if (rebuild === null && backup?.point !== undefined)
    return guardRebuild(notes, rewind(notes, backup, backup.point, clusters));

  const serving = clusters.filter(({ hosts }) => hosts.some((host) => !notes.discarded.has(host)));
  const wanted =
    notes.kept === null ? withoutEmptyClusters(notes, serving) : onlyKeptCluster(notes, notes.kept, serving);
  const [only] = wanted;
  if (only === undefined) return guardRebuild(notes, fromDisks(notes));
  if (wanted.length === 1) return guardRebuild(notes, withCluster(notes, only));
  const each = wanted.map(
    ({ hosts, list, contents }) =>
      `one on ${showList(names(hosts))} (${list.clusterId}, ${describeAmount(list.commitIndex, contents?.revision)})`,
  );
  return notes.dispute(
    'clusters',
    wanted.flatMap(({ hosts }) => hosts),
    `${wanted.length} separate clusters serve: ${showList(each)}`,
  );
}

/**
 * Every server creates files before it answers. If there are none, its data is elsewhere, or has been deleted and lives
 * only as long as the process. Either may be the best data that there is.
 */
function findServerWithoutData(notes: Deliberation): Draft | null {
  const host = notes.hosts.find(
    (each) =>
      answersAsMember(each) &&
      !mayHaveFiles(each) &&
      !notes.replaced.has(each) &&
      notes.historyOf(each).rejoin === null,
  );
  if (host === undefined) return null;
  return notes.conflict(
    new RefusedError(
      'server-without-data',
      `the server on ${host.name} answers, but there is no data in ${host.dataDir}`,
      'Do not stop it: if its files were deleted, the process holds the last copy, so take a snapshot from it first. ' +
        'If it uses another directory, name its settings with --from. ' +
        `If other members or a new snapshot hold its data, add --replace ${host.name}`,
    ),
  );
}

/**
 * The first host of a cluster may be configured to found it, and does so again when it has lost its data. The new
 * cluster has the id of the old one, and the programs on that host fill it at once, so only its keys give it away.
 */
function checkForDefaults({ facts, inquiry }: Deliberation, cluster: ServingCluster): ServingCluster {
  const [host] = cluster.hosts;
  const isSmall = cluster.list.members.length === 1 && (cluster.contents?.usedBytes ?? Infinity) <= MAX_DEFAULTS_BYTES;
  if (host === undefined || !facts.product.recognisesDefaults || !isSmall || isUnused(cluster)) return cluster;
  if (facts.hosts.length + facts.missing.length === 1 || facts.run.rebuild?.host === host.name) return cluster;
  return { ...cluster, hasOnlyDefaults: inquiry.ask('disk', { host: host.name }).hasOnlyDefaults };
}

/** Servers that have all lost their data may found a cluster at once. It must not stand in the way of the backup. */
function checkForWrites({ facts, inquiry }: Deliberation, cluster: ServingCluster): ServingCluster {
  const leader = cluster.hosts.find(({ state }) => state?.isLeader);
  if (leader === undefined || !facts.product.recognisesOwnCommands || !isBackupForeign(facts, cluster)) return cluster;
  inquiry.ask('disk', { host: leader.name });
  return { ...cluster, hasOnlyDefaults: inquiry.ask('unwritten', { host: leader.name }) };
}

function isBackupForeign({ backup }: CourseFacts, { list }: ServingCluster): boolean {
  const ids = list.members.map(({ id }) => id);
  return backup !== null && isForeign(backup.snapshot, ids);
}

function onlyKeptCluster(notes: Deliberation, kept: HostFacts, serving: readonly ServingCluster[]): ServingCluster[] {
  const own = serving.filter(({ hosts }) => hosts.includes(kept));
  const others = serving.filter((cluster) => !own.includes(cluster));
  for (const { hosts } of others) notes.discard(hosts);
  return own;
}

/** A server that is started on an empty directory may found a cluster of its own. */
function withoutEmptyClusters(notes: Deliberation, serving: readonly ServingCluster[]): readonly ServingCluster[] {
  const used = serving.filter((cluster) => !isUnused(cluster));
  if (used.length === 0 && (serving.length === 0 || !hasDataOutside(notes, serving))) return serving;
  for (const { hosts } of serving.filter(isUnused)) {
    notes.discard(hosts);
    notes.risks.push(`An empty cluster has formed on ${showList(names(hosts))}. It will be stopped.`);
  }
  return used;
}

function hasDataOutside(notes: Deliberation, clusters: readonly ServingCluster[]): boolean {
  const { backup } = notes.facts;
  if (
    backup !== null &&
    ((backup.snapshot.state?.revision ?? 0) > 1 || backup.shippedTo > (backup.snapshot.index ?? 0))
  )
    return true;
  if (notes.facts.product.recognisesOwnCommands && clusters.some((each) => isBackupForeign(notes.facts, each)))
    return true;
  const outside = notes.hosts.filter((host) => !clusters.some(({ hosts }) => hosts.includes(host)));
  return notes
    .read(outside)
    .some(({ evidence }) => (evidence.report.revisionAtEnd ?? evidence.report.state?.revision ?? 0) > 1);
}
