import type { Gate } from '../../../operations/change/gate.ts';
import { oddMember } from '../../../live/cluster-checks.ts';
import { InspectorError, RefusedError, UnreachableError, UsageError } from '../../../errors.ts';
import type { CallOptions, LiveCluster, MemberSpace } from '../../../live/cluster.ts';
import { markSilent } from '../../../live/confirm-voters.ts';
import type { PemTexts } from '../../../live/connection.ts';
import { type MemberList, nameOf, memberOf } from '../../../live/member-list.ts';
import { MixedClustersError } from '../../../live/mixed-clusters.ts';
import { productNamed } from '../../../products/index.ts';
import { hasTimeLimit } from '../../../system/time-limit.ts';
import { type Clock, REAL_CLOCK, waitUntil } from '../../../system/wait.ts';
import { type DoctorCheck, overallState } from '../../../model/doctor-check.ts';
import { listChecks, listUnpromoted, stateCheck } from './checks.ts';
import {
  alarmAdvice,
  compactionCheck,
  type Cure,
  describeCure,
  planCures,
  spaceCheck,
  withVitals,
} from './maintenance.ts';
import { compareAfterElection, compareServing } from '../../../cluster/replicas.ts';
import { measureRoundTrips } from './round-trip.ts';
import { checksWithoutList, describeOutage } from './outage.ts';
import {
  type EndpointRow,
  isRunning,
  isWorthShowing,
  type Look,
  lookAt,
  PATIENCE,
  type Surveyed,
  withRows,
} from '../../../cluster/endpoints.ts';
import type { Route } from '../../../system/route.ts';
import {
  shownCertificates,
  readVitals,
  groupReplies,
  describeClusters,
  askEachEndpoint,
  type EndpointReply,
  knownReply,
  type OpenEndpoints,
} from './probes.ts';
import { possibleVoters } from '../../../cluster/election.ts';
import type { Diagnosis } from '../../../model/troubles.ts';
import { isTransient, resultOrError } from '../../../live/failures.ts';
import type { RemoteHostReport } from '../host/examine-host.ts';
import { listDespiteStalls, repeatAfterStall } from '../../../live/stalls.ts';
import { isRefused } from '../../../live/endpoint-state.ts';

export interface Examination {
  readonly list: MemberList;
  /** The endpoints that could not give the member list when they were asked alone. */
  readonly failing?: readonly string[];
  readonly checks: readonly DoctorCheck[];
  readonly cures: readonly Cure[];
  /** The sizes of the databases, if they are known. */
  readonly space?: readonly MemberSpace[] | null;
  /** When the first of the servers' certificates expires. */
  readonly certificateEndsMs?: number | undefined;
  /** The member whose state differs from that of the majority. */
  readonly odd?: string | undefined;
  /** Present if there is no leader, or the endpoints disagree. */
  readonly endpoints?: readonly EndpointRow[];
}

/** How the operator reaches the cluster. */
export interface ClusterAccess extends Surveyed {
  readonly route: Route | undefined;
  readonly only: OpenEndpoints;
  readonly tls: PemTexts | null;
}

export interface ExamineOptions extends Clock {
  readonly timeoutMs: number;
}

/** The pause between the two samples is long enough for a write, or for a failed election. */
const WRITE_MS = 1000;
const ELECTION_MS = 3000;
const PROBE_MS = 2000;

/**
 * Samples a running cluster twice, and checks its members, its progress, whether their states agree, and its free
 * space.
 * @throws {NoListError} When no endpoint answers, or they belong to several clusters.
 */
export async function examine(
  cluster: LiveCluster,
  access: ClusterAccess,
  options: ExamineOptions,
): Promise<Examination> {
  const { timeoutMs } = options;
  const look = await lookAt(cluster, access, timeoutMs);
  const { rows } = look;
  const endpoints = isWorthShowing(look) ? { endpoints: rows } : {};
  if (look.list === null) {
    // A server without data knows no token, and so refuses every one.
    const isOutage = look.error instanceof UnreachableError || rows.every(({ state }) => state === 'empty');
    const checks = isOutage ? checksWithoutList(rows, productNamed(cluster.kind)) : null;
    if (checks === null) throw await explainFailure(look.error, rows, access, timeoutMs);
    const clusterId = rows.find((row) => row.clusterId !== null)?.clusterId ?? cluster.kind;
    return { list: { ...NO_MEMBERS, clusterId }, checks, cures: [], ...endpoints };
  }
  const answering = await withoutDownMembers(cluster, look.list, access);
  const found = await takeSecondSample(answering, look, access, options).finally(
    () => answering !== cluster && answering.close(),
  );
  return { ...found, ...endpoints };
}

const NO_MEMBERS: MemberList = {
  clusterId: '',
  leader: null,
  term: 0,
  commitIndex: 0,
  members: [],
  pendingChange: null,
  configurationIndex: 0,
  removedIds: [],
  quorum: 0,
  failuresTolerated: 0,
};

/** Leaves out the members that are down, since every later request would wait for one that hangs. */
async function withoutDownMembers(cluster: LiveCluster, { members }: MemberList, access: ClusterAccess) {
  const urls = members.flatMap(({ healthy, clientUrls = [] }) => (healthy ? clientUrls : []));
  const { waitsForEveryEndpoint } = productNamed(cluster.kind).health;
  const isSlow = waitsForEveryEndpoint && urls.length > 0 && members.some(({ healthy }) => !healthy);
  return isSlow ? access.only(urls) : cluster;
}

async function takeSecondSample(
  cluster: LiveCluster,
  look: Extract<Look, { list: MemberList }>,
  access: ClusterAccess,
  options: ExamineOptions,
): Promise<Examination> {
  const { list: first, rows } = look;
  const { nowMs, pause } = options;
  const product = productNamed(cluster.kind);
  const { health } = product;
  const { tls, route } = access;
  const probeMs = Math.min(options.timeoutMs, PROBE_MS);
  // Without a majority, no request that needs one is worth a long wait, and no election is worth watching.
  const hasMajority = possibleVoters(first).length >= first.quorum;
  const isStuck = first.leader === null && !hasMajority;
  const timeoutMs = hasMajority ? options.timeoutMs : probeMs;
  // While there is a leader, a server that was slow to answer is asked again.
  const silent = rows.flatMap((row) => (row.isMute === true && first.leader !== null ? [] : (knownReply(row) ?? [])));
  const others = access.endpoints.filter((endpoint) => !silent.some((reply) => reply.endpoint === endpoint));
  const askOthers = (): EndpointReply[] | Promise<EndpointReply[]> => {
    const hasAnswered = (endpoint: string): boolean =>
      rows.some((row) => row.endpoint === endpoint && !isRefused(row.state));
    return isStuck && others.every(hasAnswered)
      ? others.map((endpoint) => ({ endpoint, list: first }))
      : askEachAgain(others, access, probeMs, first.leader !== null);
  };
  // A host that is off the network is not waited for again. A member that was cut off by its certificate may be mute.
  const isAnyMute = rows.some(({ isMute }) => isMute === true);
  const peerUrls = first.members.flatMap(({ addresses, version }) => (version !== null || isAnyMute ? addresses : []));
  const startedAt = nowMs();
  const [hashes, sizes, alarms, answered, majorityAnswers, vitals, certificates, peerCertificates, replicas] =
    await Promise.all([
      first.leader === null ? null : answerOrError(timeoutMs, (call) => cluster.stateHashes?.(null, call)),
      readSpace(cluster, timeoutMs, first.leader !== null),
      readAlarms(cluster, first, timeoutMs),
      access.endpoints.length < 2 ? [] : askOthers(),
      first.leader === null ? null : answersReads(cluster, timeoutMs),
      health.parseVitals === null ? [] : readVitals(first, others, health.parseVitals, tls, probeMs, route),
      shownCertificates(others, tls, probeMs, route),
      shownCertificates(peerUrls, null, probeMs, route),
      compareServing(cluster, look, access, probeMs),
      pause(isStuck ? 0 : first.leader === null ? ELECTION_MS : WRITE_MS),
    ]);
  const position = ({ endpoint }: EndpointReply): number => access.endpoints.indexOf(endpoint);
  const replies = answered.length === 0 ? [] : [...answered, ...silent].toSorted((a, b) => position(a) - position(b));
  const groups = groupReplies(replies);
  if (groups.length > 1) throw await describeClusters(groups, access.only, timeoutMs);
  const listed = isStuck ? first : markSilent(await listAgain(cluster, first, rows, access, timeoutMs), look.silent);
  const unequalStates = replicas ?? (await compareAfterElection(cluster, look, listed, access, probeMs));
  const last = unequalStates === null ? listed : { ...listed, unequalStates };
  const betweenMs = nowMs() - startedAt;
  // Measured last, while this process has nothing else to do.
  const roundTrips = route === undefined ? await measureRoundTrips(others, probeMs) : null;
  const known = <T>(answer: T | InspectorError): T | null => (answer instanceof InspectorError ? null : answer);
  const space = sizes === null || sizes instanceof InspectorError ? sizes : withVitals(sizes, vitals);
  const storage = { list: last, space: known(space), hashes: known(hashes), alarms: known(alarms) };
  const cures = planCures(storage);
  const odd = storage.hashes === null || last.unequalStates !== undefined ? undefined : oddMember(last, storage.hashes);
  const seen = { replies, rows, majorityAnswers, vitals, certificates, peerCertificates, roundTrips };
  const promotionDelay = known(await readPromotionDelay(cluster, last, probeMs));
  const facts = { product, first, last, betweenMs, ...seen, promotionDelay, nowMs: Date.now() };
  const stored = [...stateCheck(last, hashes, health.privilegedUser), ...spaceCheck(space, last, cures)];
  return {
    list: last,
    checks: listChecks(facts, stored, alarmAdvice(storage, health.disarmCommand ?? '')),
    cures,
    space: storage.space,
    odd,
    certificateEndsMs: [
      ...[...certificates, ...peerCertificates].flatMap(({ validToMs }) => validToMs ?? []),
      ...last.members.flatMap(({ certificateEnds }) =>
        certificateEnds === undefined ? [] : Date.parse(certificateEnds),
      ),
    ].sort((a, b) => a - b)[0],
    failing: replies.flatMap(({ list, endpoint }) => (list === null ? endpoint : [])),
  };
}

/** While there is a leader, an endpoint that has used up its time is asked once more. */
function askEachAgain(endpoints: readonly string[], { only }: ClusterAccess, timeoutMs: number, hasLeader: boolean) {
  const ask = async (endpoint: string): Promise<EndpointReply[]> => {
    const startedAt = performance.now();
    const replies = await askEachEndpoint([endpoint], only, timeoutMs);
    const isMissed = replies[0]?.list === null && performance.now() - startedAt >= 0.9 * timeoutMs;
    return isMissed && hasLeader && !hasTimeLimit() ? askEachEndpoint([endpoint], only, PATIENCE * timeoutMs) : replies;
  };
  return Promise.all(endpoints.map(ask)).then((replies) => replies.flat());
}

/** Returns null unless a server waits for its vote. */
function readPromotionDelay(cluster: LiveCluster, list: MemberList, timeoutMs: number) {
  if (listUnpromoted(list, productNamed(cluster.kind)).length === 0) return null;
  return answerOrError(timeoutMs, (call) => cluster.promotionDelay?.(call));
}

/** Returns null without a leader, or if the product has no alarms. */
function readAlarms(cluster: LiveCluster, { leader, alarms }: MemberList, timeoutMs: number) {
  if (leader === null || alarms === undefined) return null;
  return answerOrError(timeoutMs, (call) => cluster.maintenance?.().alarms(call));
}

/** No step can be planned without the sizes, so they are asked for again. */
async function readSpace(cluster: LiveCluster, timeoutMs: number, hasLeader: boolean) {
  const ask = (limitMs: number) => answerOrError(limitMs, (call) => cluster.maintenance?.().space(call));
  const first = await ask(timeoutMs);
  return hasLeader && isTransient(first) ? ask(PATIENCE * timeoutMs) : first;
}

/** Only the endpoints show whether the term rises, if the product lists no term without a leader. */
async function listAgain(
  cluster: LiveCluster,
  first: MemberList,
  rows: readonly EndpointRow[],
  access: ClusterAccess,
  timeoutMs: number,
): Promise<MemberList> {
  const again = async (row: EndpointRow): Promise<EndpointRow> =>
    first.leader === null && row.endpoint !== null && isRunning(row)
      ? { ...row, ...(await access.ask(row.endpoint, Math.min(timeoutMs, PROBE_MS))), name: row.name }
      : row;
  const [list, now] = await Promise.all([
    resultOrError(listDespiteStalls(cluster, timeoutMs)),
    Promise.all(rows.map(again)),
  ]);
  if (!(list instanceof InspectorError)) return withRows(list, now);
  if (!(list instanceof UnreachableError)) throw list;
  // One missed answer is no fact. If the next is missed too, the diagnosis goes on without a list.
  const look = await lookAt(cluster, access, timeoutMs);
  if (look.list === null) throw await explainFailure(look.error, look.rows, access, timeoutMs);
  return look.list;
}

/** Returns a more useful error, which says which cluster each endpoint belongs to or why it does not answer. */
async function explainFailure(
  error: InspectorError,
  rows: readonly EndpointRow[],
  access: ClusterAccess,
  timeoutMs: number,
): Promise<NoListError> {
  const withSurvey = (better: InspectorError): NoListError => new NoListError(better, rows);
  if (error instanceof MixedClustersError)
    return withSurvey(await describeClusters(error.groups, access.only, timeoutMs));
  const isMixed = error instanceof RefusedError && ['mixed-clusters', 'wrong-lineage'].includes(error.rule);
  const running = rows.flatMap((row) => (isRunning(row) ? (row.endpoint ?? []) : []));
  if ((isMixed || error instanceof UnreachableError) && running.length > 1) {
    const groups = groupReplies(await askEachEndpoint(running, access.only, Math.min(timeoutMs, PROBE_MS)));
    if (groups.length > 1)
      return withSurvey(await describeClusters(groups, access.only, timeoutMs, isMixed ? error.rule : undefined));
  }
  return withSurvey(describeOutage(error, rows));
}

/** The member list could not be read. `error` says why, and `rows` what each endpoint says about itself. */
export class NoListError extends Error {
  constructor(
    readonly error: InspectorError,
    readonly rows: readonly EndpointRow[],
  ) {
    super(error.message);
  }
}

/** Tries a read that needs a majority. Returns null if it is not permitted or the cluster has no such service. */
export async function answersReads(cluster: LiveCluster, timeoutMs: number): Promise<boolean | null> {
  const answer = await answerOrError(timeoutMs, (call) => cluster.probe(call));
  if (answer instanceof UnreachableError) return false;
  return answer instanceof InspectorError ? null : true;
}

/** Returns the answer or the error, or null if the cluster does not support the request. */
function answerOrError<T>(
  timeoutMs: number,
  ask: (call: CallOptions) => Promise<T> | undefined,
): Promise<T | InspectorError | null> {
  return resultOrError(repeatAfterStall(timeoutMs, async (call) => (await ask(call)) ?? null));
}

/** The result of `doctor`. */
export interface DoctorReport {
  /** `unverified` if nothing failed but something required could not be read; `done` after a successful `--execute`. */
  state: 'well' | 'ill' | 'unverified' | 'done';
  kind: string;
  /** Set if the servers run a fork of the product, such as `openbao`. */
  fork?: string | undefined;
  clusterId: string;
  /** Null if all is well. */
  diagnosis: Diagnosis | null;
  /** Present if hosts were examined. */
  hosts?: readonly RemoteHostReport[];
  /** The members whose hosts were not named. Absent if there is none, or if no host was named. */
  unexamined?: readonly string[];
  checks: readonly DoctorCheck[];
  /** What each endpoint says about itself. Present if there is no leader, or the endpoints disagree. */
  endpoints?: readonly EndpointRow[];
  /** The steps that would help or, after `--execute`, the steps that were taken. */
  steps: { id: string; title: string; status: 'done' | 'not-started' }[];
}

export function buildReport(
  kind: string,
  { list, cures, endpoints }: Examination,
  {
    diagnosis,
    hosts,
    checks,
    unexamined,
  }: Required<Pick<DoctorReport, 'diagnosis' | 'hosts' | 'checks' | 'unexamined'>>,
  isDone: boolean,
): DoctorReport {
  const state = overallState(checks);
  return {
    state: state === 'well' && isDone ? 'done' : state,
    kind,
    fork: list.fork ?? hosts.find(({ fork }) => fork !== undefined)?.fork,
    clusterId: list.clusterId,
    diagnosis,
    checks: [...checks, ...compactionCheck(cures, productNamed(kind).health.compactionAdvice)],
    ...(hosts.length > 0 && { hosts }),
    ...(unexamined.length > 0 && { unexamined }),
    ...(endpoints && { endpoints }),
    steps: cures.map((cure) => ({
      id:
        cure.kind === 'defragment'
          ? `defragment ${cure.name}`
          : cure.kind === 'end-stale-alarm'
            ? `end-alarm ${cure.member}`
            : cure.kind,
      title: describeCure(cure),
      status: isDone ? 'done' : 'not-started',
    })),
  };
}

interface CureOptions {
  /** The timeout of one step. Defragmenting a large database takes minutes. */
  readonly timeoutMs: number;
  readonly pause: (ms: number) => Promise<void>;
  readonly begun: (cure: Cure) => void;
  readonly gate: Gate;
}

const ASK_MS = 5000;

/** Runs the steps in order. A member is defragmented only while all the others are healthy. */
export async function applyCures(cluster: LiveCluster, cures: readonly Cure[], options: CureOptions): Promise<void> {
  const maintenance = cluster.maintenance?.();
  if (maintenance === undefined) throw new UsageError(`${cluster.kind} has no maintenance operations`, '');
  const { timeoutMs, gate } = options;
  for (const cure of cures) {
    options.begun(cure);
    const admit = async (): Promise<void> => {
      // The history must not be given up for a defragmentation that would then be refused.
      if (cure.kind === 'compact') await waitForOtherMembers(cluster, null, options);
      if (cure.kind === 'defragment') await waitForOtherMembers(cluster, cure.member, options);
      await gate.confirmLock();
    };
    await gate.request(async (beforeSend) => {
      const call = { timeoutMs, beforeSend };
      if (cure.kind === 'compact') await maintenance.compact(call);
      else if (cure.kind === 'end-alarm') await maintenance.endSpaceAlarm(call);
      else if (cure.kind === 'end-stale-alarm') await maintenance.endCorruptionAlarm(cure.member, call);
      else await maintenance.defragment(cure.member, call);
    }, admit);
  }
}

/** @throws {RefusedError} `member-down`, because a second member must not become unavailable. */
async function waitForOtherMembers(
  cluster: LiveCluster,
  id: string | null,
  { timeoutMs, pause }: CureOptions,
): Promise<void> {
  let blocker = id;
  const isReady = async (): Promise<boolean> => {
    const list = await cluster.memberList({ timeoutMs: ASK_MS });
    const down = list.members.find((member) => member.id !== id && !member.healthy);
    blocker = down === undefined ? id : nameOf(list, down.id);
    return down === undefined && (id === null || memberOf(list, id) !== undefined);
  };
  if (await waitUntil(isReady, { timeoutMs, clock: { ...REAL_CLOCK, pause } })) return;
  throw new RefusedError(
    'member-down',
    `${blocker} is down, so no other member may pause`,
    'Start it, then run the same command again',
  );
}
