import { InspectorError, RefusedError, UnreachableError } from '../../../errors.ts';
import type { LiveCluster, MemberSpace } from '../../../live/cluster.ts';
import type { PemTexts } from '../../../live/connection.ts';
import { type MemberList, nameOf } from '../../../live/member-list.ts';
import { MixedClustersError } from '../../../live/mixed-clusters.ts';
import type { DoctorCheck } from '../check.ts';
import { conditionChecks } from './conditions.ts';
import { hostCommands } from './host-commands.ts';
import { leaderlessChecks } from './leaderless.ts';
import { progressChecks } from './progress.ts';
import { shownCertificates } from './server-certificates.ts';
import { type Vitals, vitalsAt } from './vitals.ts';
import {
  addressCheck,
  endpointCheck,
  settingsCheck,
  spaceCheck,
  standing,
  stateCheck,
  versionCheck,
} from './standing.ts';
import { clustersIn, describeClusters } from './several-clusters.ts';
import { hearEach, type Only } from './voices.ts';

/** One thing that would help, in the order in which it is done. */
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
  readonly only: Only;
  readonly tls: PemTexts | null;
}

export interface ExamineOptions {
  readonly timeoutMs: number;
  readonly nowMs: () => number;
  readonly pause: (ms: number) => Promise<void>;
}

const MIB = 1024 * 1024;
/** A file that is mostly empty is worth the pause that making it anew takes. */
const WORTH_BYTES = 64 * MIB;
/** Between the two looks: long enough for a write, or for an election that is not won. */
const WRITE_MS = 1000;
const ELECTION_MS = 3000;

/**
 * Looks twice at a running cluster: who is there, whether it makes progress, whether states agree, and whether there is
 * room.
 * @throws {UnreachableError} When no endpoint answers. @throws {RefusedError} `mixed-clusters`.
 */
export async function examine(
  cluster: LiveCluster,
  access: ClusterAccess,
  options: ExamineOptions,
): Promise<Examination> {
  const { timeoutMs } = options;
  const first = await cluster.memberList({ timeoutMs }).catch((error: unknown) => explain(error, access, timeoutMs));
  const answering = await thoseThatAnswer(cluster, first, access);
  return examineAgain(answering, first, access, options).finally(() => answering !== cluster && answering.close());
}

/** A member that hangs would be waited for at each of the questions that follow. */
async function thoseThatAnswer(cluster: LiveCluster, { members }: MemberList, access: ClusterAccess) {
  const urls = members.flatMap(({ healthy, clientUrls = [] }) => (healthy ? clientUrls : []));
  const isSlow = cluster.kind === 'etcd' && urls.length > 0 && members.some(({ healthy }) => !healthy);
  return isSlow ? access.only(urls) : cluster;
}

async function examineAgain(
  cluster: LiveCluster,
  first: MemberList,
  access: ClusterAccess,
  { timeoutMs, nowMs, pause }: ExamineOptions,
): Promise<Examination> {
  const startedAt = nowMs();
  const [hashes, space, voices, majorityAnswers, vitals, certificates] = await Promise.all([
    first.leader === null ? null : known(cluster.stateHashes?.(null, { timeoutMs })),
    known(cluster.maintenance?.().space({ timeoutMs })),
    voicesOf(access, Math.min(timeoutMs, LOOK_MS)),
    first.leader === null ? null : answersReads(cluster, timeoutMs),
    cluster.kind === 'etcd' ? vitalsOf(first, access, timeoutMs) : [],
    shownCertificates(access.endpoints, access.tls, Math.min(timeoutMs, LOOK_MS)),
    pause(first.leader === null ? ELECTION_MS : WRITE_MS),
  ]);
  const groups = clustersIn(voices);
  if (groups.length > 1) throw await describeClusters(groups, access.only, timeoutMs);
  const last = await cluster.memberList({ timeoutMs });
  const betweenMs = nowMs() - startedAt;
  const facts = { first, last, betweenMs, voices, majorityAnswers, vitals, certificates, nowMs: Date.now() };
  const [leader, members, margin, alarms] = standing(last, voices);
  const rest = [...endpointCheck(last, voices), addressCheck(last), ...settingsCheck(last)];
  const room = [...stateCheck(last, hashes), ...spaceCheck(space)];
  return {
    list: last,
    checks:
      last.leader === null
        ? // As they are asked at night: each is worth asking only when those before it are answered.
          [leader, members, ...leaderlessChecks(facts, cluster.kind), ...rest, ...conditionChecks(facts), alarms]
            .concat(room, versionCheck(last), margin)
            .flatMap((check) => check ?? [])
        : [leader, members, margin, ...progressChecks(facts), alarms, versionCheck(last)]
            .concat(rest, room, conditionChecks(facts))
            .flatMap((check) => check ?? []),
    cures: curesFor(last, space instanceof InspectorError ? null : space),
  };
}

const LOOK_MS = 2000;

async function voicesOf({ endpoints, only }: ClusterAccess, timeoutMs: number) {
  return endpoints.length < 2 ? [] : hearEach(endpoints, only, timeoutMs);
}

/** Says of each endpoint why it does not answer, or which cluster it belongs to. */
async function explain(error: unknown, access: ClusterAccess, timeoutMs: number): Promise<never> {
  if (error instanceof MixedClustersError) throw await describeClusters(error.groups, access.only, timeoutMs);
  const isMixed = error instanceof RefusedError && ['mixed-clusters', 'wrong-lineage'].includes(error.rule);
  if (!(isMixed || error instanceof UnreachableError) || access.endpoints.length < 2) throw error;
  const voices = await hearEach(access.endpoints, access.only, Math.min(timeoutMs, LOOK_MS));
  const groups = clustersIn(voices);
  if (groups.length > 1) throw await describeClusters(groups, access.only, timeoutMs, isMixed ? error.rule : undefined);
  const silent = voices.flatMap((voice) => (voice.list === null ? [voice] : []));
  if (silent.length < voices.length) throw error;
  throw new UnreachableError(
    `no member answers: ${silent.map(({ endpoint, problem }) => `${endpoint} ${problem}`).join('; ')}`,
    silent[0]?.hint ?? error.hint,
    { cause: error, next: hostCommands(access.endpoints) },
  );
}

/** Null where the request is not permitted, or the cluster has no such service. */
export async function answersReads(cluster: LiveCluster, timeoutMs: number): Promise<boolean | null> {
  try {
    await cluster.probe({ timeoutMs });
    return true;
  } catch (error) {
    if (error instanceof InspectorError) return error instanceof UnreachableError ? false : null;
    throw error;
  }
}

/** Each member at the first of its client addresses that answers. */
async function vitalsOf({ members }: MemberList, { tls }: ClusterAccess, timeoutMs: number): Promise<Vitals[]> {
  const limit = Math.min(timeoutMs, LOOK_MS);
  const up = members.filter(({ healthy }) => healthy);
  const found = await Promise.all(
    up.map(async ({ clientUrls = [] }) => {
      const answers = clientUrls.filter((url) => /^https?:/.test(url)).map((url) => vitalsAt(url, tls, limit));
      return (await Promise.all(answers)).find((answer) => answer !== null) ?? null;
    }),
  );
  return found.filter((vitals) => vitals !== null);
}

/** The answer, or why there is none. Null where the cluster has no such thing. */
async function known<T>(asked: Promise<T> | undefined): Promise<T | InspectorError | null> {
  try {
    return (await asked) ?? null;
  } catch (error) {
    if (error instanceof InspectorError) return error;
    throw error;
  }
}

/** History goes first, then the files are made anew, the leader's last; only then does the alarm end. */
function curesFor(list: MemberList, space: readonly MemberSpace[] | null): Cure[] {
  const isFull = list.alarmKinds?.includes('no-space') === true;
  const isHollow = ({ fileBytes, usedBytes }: MemberSpace): boolean =>
    fileBytes > WORTH_BYTES && usedBytes < fileBytes / 2;
  if (space === null || list.leader === null || !(isFull || space.some(isHollow))) return [];
  const members = space
    .filter((member) => isFull || isHollow(member))
    .toSorted((a, b) => Number(a.member === list.leader) - Number(b.member === list.leader));
  return [
    ...(isFull ? [{ kind: 'compact' as const }] : []),
    ...members.map(({ member }) => ({ kind: 'defragment' as const, member, name: nameOf(list, member) })),
    ...(isFull ? [{ kind: 'end-alarm' as const }] : []),
  ];
}
