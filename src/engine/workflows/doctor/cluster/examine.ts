import { InspectorError, RefusedError, UnreachableError, UsageError } from '../../../errors.ts';
import type { LiveCluster, MemberSpace } from '../../../live/cluster.ts';
import type { PemTexts } from '../../../live/connection.ts';
import { type MemberList, nameOf, memberOf } from '../../../live/member-list.ts';
import { MixedClustersError } from '../../../live/mixed-clusters.ts';
import { productNamed } from '../../../products/index.ts';
import { type Clock, REAL_CLOCK, waitUntil } from '../../../system/wait.ts';
import { type DoctorCheck, overallState } from '../check.ts';
import { listChecks, spaceCheck, stateCheck } from './checks.ts';
import { hostCommands } from './host-commands.ts';
import {
  shownCertificates,
  readVitals,
  groupReplies,
  describeClusters,
  askEachEndpoint,
  type OpenEndpoints,
} from './probes.ts';

/** One step of `doctor --execute`. */
export type Cure =
  | { readonly kind: 'compact' }
  | { readonly kind: 'defragment'; readonly member: string; readonly name: string }
  | { readonly kind: 'end-alarm' };

export interface Examination {
  readonly list: MemberList;
  readonly checks: readonly DoctorCheck[];
  readonly cures: readonly Cure[];
}

/** How the operator reaches the cluster. */
export interface ClusterAccess {
  readonly endpoints: readonly string[];
  readonly only: OpenEndpoints;
  readonly tls: PemTexts | null;
}

export interface ExamineOptions extends Clock {
  readonly timeoutMs: number;
}

const MIB = 1024 * 1024;
/** Above this size, a mostly empty database is worth the pause that defragmenting it causes. */
const MIN_DEFRAGMENT_BYTES = 64 * MIB;
/** The pause between the two samples is long enough for a write, or for a failed election. */
const WRITE_MS = 1000;
const ELECTION_MS = 3000;
const PROBE_MS = 2000;

/**
 * Samples a running cluster twice, and checks its members, its progress, whether their states agree, and its free
 * space.
 * @throws {UnreachableError} When no endpoint answers.
 * @throws {RefusedError} `mixed-clusters`.
 */
export async function examine(
  cluster: LiveCluster,
  access: ClusterAccess,
  options: ExamineOptions,
): Promise<Examination> {
  const { timeoutMs } = options;
  const first = await cluster
    .memberList({ timeoutMs })
    .catch((error: unknown) => explainFailure(error, access, timeoutMs));
  const answering = await withoutDownMembers(cluster, first, access);
  return takeSecondSample(answering, first, access, options).finally(() => answering !== cluster && answering.close());
}

/** Leaves out the members that are down, since every later request would wait for one that hangs. */
async function withoutDownMembers(cluster: LiveCluster, { members }: MemberList, access: ClusterAccess) {
  const urls = members.flatMap(({ healthy, clientUrls = [] }) => (healthy ? clientUrls : []));
  const { waitsForEveryEndpoint } = productNamed(cluster.kind).health;
  const isSlow = waitsForEveryEndpoint && urls.length > 0 && members.some(({ healthy }) => !healthy);
  return isSlow ? access.only(urls) : cluster;
}

async function takeSecondSample(
  cluster: LiveCluster,
  first: MemberList,
  access: ClusterAccess,
  { timeoutMs, nowMs, pause }: ExamineOptions,
): Promise<Examination> {
  const { health } = productNamed(cluster.kind);
  const probeMs = Math.min(timeoutMs, PROBE_MS);
  const startedAt = nowMs();
  const [hashes, space, replies, majorityAnswers, vitals, certificates] = await Promise.all([
    first.leader === null ? null : answerOrError(cluster.stateHashes?.(null, { timeoutMs })),
    answerOrError(cluster.maintenance?.().space({ timeoutMs })),
    access.endpoints.length < 2 ? [] : askEachEndpoint(access.endpoints, access.only, probeMs),
    first.leader === null ? null : answersReads(cluster, timeoutMs),
    health.parseVitals === null ? [] : readVitals(first, health.parseVitals, access.tls, probeMs),
    shownCertificates(access.endpoints, access.tls, probeMs),
    pause(first.leader === null ? ELECTION_MS : WRITE_MS),
  ]);
  const groups = groupReplies(replies);
  if (groups.length > 1) throw await describeClusters(groups, access.only, timeoutMs);
  const last = await cluster.memberList({ timeoutMs });
  const betweenMs = nowMs() - startedAt;
  const facts = { first, last, betweenMs, replies, majorityAnswers, vitals, certificates, nowMs: Date.now() };
  const stored = [...stateCheck(last, hashes, health.privilegedUser), ...spaceCheck(space)];
  const cures = planCures(last, space instanceof InspectorError ? null : space);
  return { list: last, checks: listChecks(facts, cluster.kind, stored), cures };
}

/** Throws a more useful error, which says for each endpoint why it does not answer or which cluster it belongs to. */
async function explainFailure(error: unknown, access: ClusterAccess, timeoutMs: number): Promise<never> {
  if (error instanceof MixedClustersError) throw await describeClusters(error.groups, access.only, timeoutMs);
  const isMixed = error instanceof RefusedError && ['mixed-clusters', 'wrong-lineage'].includes(error.rule);
  if (!(isMixed || error instanceof UnreachableError) || access.endpoints.length < 2) throw error;
  const replies = await askEachEndpoint(access.endpoints, access.only, Math.min(timeoutMs, PROBE_MS));
  const groups = groupReplies(replies);
  if (groups.length > 1) throw await describeClusters(groups, access.only, timeoutMs, isMixed ? error.rule : undefined);
  const silent = replies.flatMap((reply) => (reply.list === null ? [reply] : []));
  if (silent.length < replies.length) throw error;
  throw new UnreachableError(
    `no member answers: ${silent.map(({ endpoint, problem }) => `${endpoint} ${problem}`).join('; ')}`,
    silent[0]?.hint ?? error.hint,
    { cause: error, next: hostCommands(access.endpoints) },
  );
}

/** Tries a read that needs a majority. Returns null if it is not permitted or the cluster has no such service. */
export async function answersReads(cluster: LiveCluster, timeoutMs: number): Promise<boolean | null> {
  try {
    await cluster.probe({ timeoutMs });
    return true;
  } catch (error) {
    if (error instanceof InspectorError) return error instanceof UnreachableError ? false : null;
    throw error;
  }
}

/** Returns the answer or the error, or null if the cluster does not support the request. */
async function answerOrError<T>(asked: Promise<T> | undefined): Promise<T | InspectorError | null> {
  try {
    return (await asked) ?? null;
  } catch (error) {
    if (error instanceof InspectorError) return error;
    throw error;
  }
}

/**
 * Compacts the history first, then defragments each database with the leader's last, and only then disarms the alarm.
 */
function planCures(list: MemberList, space: readonly MemberSpace[] | null): Cure[] {
  const isFull = list.alarmKinds?.includes('no-space') === true;
  const isMostlyEmpty = ({ fileBytes, usedBytes }: MemberSpace): boolean =>
    fileBytes > MIN_DEFRAGMENT_BYTES && usedBytes < fileBytes / 2;
  if (space === null || list.leader === null || !(isFull || space.some(isMostlyEmpty))) return [];
  const members = space
    .filter((member) => isFull || isMostlyEmpty(member))
    .toSorted((a, b) => Number(a.member === list.leader) - Number(b.member === list.leader));
  return [
    ...(isFull ? [{ kind: 'compact' as const }] : []),
    ...members.map(({ member }) => ({ kind: 'defragment' as const, member, name: nameOf(list, member) })),
    ...(isFull ? [{ kind: 'end-alarm' as const }] : []),
  ];
}

/** The result of `doctor`. */
export interface DoctorReport {
  /** `unverified` if nothing failed but something required could not be read; `done` after a successful `--execute`. */
  state: 'well' | 'ill' | 'unverified' | 'done';
  kind: string;
  clusterId: string;
  checks: readonly DoctorCheck[];
  /** The steps that would help or, after `--execute`, the steps that were taken. */
  steps: { id: string; title: string; status: 'done' | 'not-started' }[];
}

export function buildReport(kind: string, { list, checks, cures }: Examination, isDone: boolean): DoctorReport {
  const state = overallState(checks);
  return {
    state: state === 'well' && isDone ? 'done' : state,
    kind,
    clusterId: list.clusterId,
    checks,
    steps: cures.map((cure) => ({
      id: cure.kind === 'defragment' ? `defragment ${cure.name}` : cure.kind,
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
}

const ASK_MS = 5000;

export function describeCure(cure: Cure): string {
  switch (cure.kind) {
    case 'compact':
      return 'compact the history of keys; watches from older revisions must restart';
    case 'defragment':
      return `defragment the database of ${cure.name}; the member does not answer meanwhile`;
    case 'end-alarm':
      return 'disarm the alarm, so that writes are accepted again';
  }
}

/** Runs the steps in order. A member is defragmented only while all the others are healthy. */
export async function applyCures(cluster: LiveCluster, cures: readonly Cure[], options: CureOptions): Promise<void> {
  const maintenance = cluster.maintenance?.();
  if (maintenance === undefined) throw new UsageError(`${cluster.kind} has no maintenance operations`, '');
  const { timeoutMs } = options;
  for (const cure of cures) {
    options.begun(cure);
    if (cure.kind === 'compact') await maintenance.compact({ timeoutMs });
    else if (cure.kind === 'end-alarm') await maintenance.endSpaceAlarm({ timeoutMs });
    else {
      await waitForOtherMembers(cluster, cure.member, options);
      await maintenance.defragment(cure.member, { timeoutMs });
    }
  }
}

/** @throws {RefusedError} `member-down`, because a second member must not become unavailable. */
async function waitForOtherMembers(cluster: LiveCluster, id: string, { timeoutMs, pause }: CureOptions): Promise<void> {
  let blocker = id;
  const isReady = async (): Promise<boolean> => {
    const list = await cluster.memberList({ timeoutMs: ASK_MS });
    const down = list.members.find((member) => member.id !== id && !member.healthy);
    blocker = down === undefined ? id : nameOf(list, down.id);
    return down === undefined && memberOf(list, id) !== undefined;
  };
  if (await waitUntil(isReady, { timeoutMs, clock: { ...REAL_CLOCK, pause } })) return;
  throw new RefusedError(
    'member-down',
    `${blocker} is down, so no other member may pause`,
    'Start it, then run the same command again',
  );
}
