import { RefusedError, UsageError } from '../../errors.ts';
import { CLEAR_FORECAST, type Forecast } from '../../model/forecast.ts';
import { showList } from '../../model/measure-words.ts';
import { type Decision, names } from './decision.ts';
import { Deliberation } from './deliberation.ts';
import { continueRebuild, discardOldMembers } from './earlier-rebuild.ts';
import { type Answers, type CourseFacts, type HostFacts, Inquiry, type Question, Unanswered } from './facts.ts';
import { fromDisks } from './from-disks.ts';
import { describeAmount, isForeign, isUnused } from './judge.ts';
import { groupClusters, type ServingCluster } from './members.ts';
import { forecastDecision } from './obstacles.ts';
import { findOldVoters } from './old-voters.ts';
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
export function decideCourse(
  facts: CourseFacts,
  answers: Answers,
): Decided | { readonly questions: readonly Question[] } {
  try {
    refuseOtherProduct(facts);
    const notes = new Deliberation(facts, new Inquiry(answers));
    const chosen = choose(notes);
    if (chosen.conflict !== null) return { decision: chosen, forecast: CLEAR_FORECAST };
    const decision = { ...chosen, risks: notes.risks, oldVoters: findOldVoters(notes, chosen) };
    return { decision, forecast: forecastDecision(notes, decision) };
  } catch (error) {
    if (error instanceof Unanswered) return { questions: error.questions };
    throw error;
  }
}

function refuseOtherProduct({ backup, product }: CourseFacts): void {
  if (backup?.product == null || backup.product.name === product.name) return;
  throw new UsageError(
    `${backup.snapshot.path} is a snapshot of ${backup.product.title}, and the hosts run ${product.title}`,
    'Name another snapshot. If the hosts run both products, choose one with --cluster-kind',
  );
}

function choose(notes: Deliberation): Decision {
  const contradiction = findServerWithoutData(notes);
  if (contradiction !== null) return contradiction;
  const clusters = groupClusters(notes.hosts).map((cluster) => checkForWrites(notes, checkForDefaults(notes, cluster)));
  const { rebuild } = notes.facts.run;
  if (rebuild !== null) {
    const conflict = discardOldMembers(notes, rebuild, clusters);
    if (conflict !== null) return conflict;
    if (rebuild.stage !== 'verified') return continueRebuild(notes, rebuild);
  }
  // Data that was half set aside is no member's data.
  notes.discard(notes.hosts.filter((host) => notes.historyOf(host).rejoin === 'setting-aside'));

  const serving = clusters.filter(({ hosts }) => hosts.some((host) => !notes.discarded.has(host)));
  const wanted =
    notes.kept === null ? withoutEmptyClusters(notes, serving) : onlyKeptCluster(notes, notes.kept, serving);
  const [only] = wanted;
  if (only === undefined) return fromDisks(notes);
  if (wanted.length === 1) return withCluster(notes, only);
  const each = wanted.map(
    ({ hosts, list, contents }) =>
      `one on ${showList(names(hosts))} (${list.clusterId}, ${describeAmount(list.commitIndex, contents?.revision)})`,
  );
  return notes.disagreement(`${wanted.length} separate clusters serve: ${showList(each)}`);
}

/**
 * Every server creates files before it answers. If there are none, its data is elsewhere, or has been deleted and lives
 * only as long as the process. Either may be the best data that there is.
 */
function findServerWithoutData(notes: Deliberation): Decision | null {
  const host = notes.hosts.find(
    (each) =>
      answersAsMember(each) && !each.hasFiles && !notes.replaced.has(each) && notes.historyOf(each).rejoin === null,
  );
  if (host === undefined) return null;
  return notes.conflict(
    new RefusedError(
      'server-without-data',
      `the server on ${host.name} answers, but there is no data in ${host.dataDir}`,
      'Do not stop it: if its files were deleted, the process holds the last copy, so take a snapshot from it first. ' +
        'If it uses another directory, name its settings with --from. ' +
        `To give up what it holds, add --replace ${host.name}`,
    ),
  );
}

export function answersAsMember({ state }: Pick<HostFacts, 'state'>): boolean {
  return state !== null && ['serving', 'no-leader', 'sealed', 'removed'].includes(state.state);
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
  const used = others.filter((cluster) => !isUnused(cluster)).flatMap(({ hosts }) => names(hosts));
  if (used.length > 0) {
    const line = `What clients wrote to the cluster on ${showList(used)} is kept only in the data that is set aside.`;
    notes.loss = {
      verdict: notes.loss.verdict === 'certain' ? 'certain' : 'possible',
      lines: [...notes.loss.lines, line],
    };
  }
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
  return notes.read(outside).some(({ evidence }) => (evidence.report.state?.revision ?? 0) > 1);
}
