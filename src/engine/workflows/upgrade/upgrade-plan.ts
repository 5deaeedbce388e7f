import { z } from 'zod';
import { InspectorError, RefusedError, UsageError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { clusterChecks, compareStates } from '../../live/cluster-checks.ts';
import { type LiveMember, type MemberList, nameOf, memberOf } from '../../live/member-list.ts';
import { joinPreflights, NOTHING_FOUND, type Obstacle, passedCheck, type Preflight } from '../../live/upgrade-rules.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { commandText, type ConnectionFlags, helpText } from '../../model/command.ts';
import { compareVersions, FULL_VERSION, parseVersion } from '../../model/version.ts';
import { CLUSTER_KINDS } from '../../products/index.ts';
import { unlessFailed, resultOrError } from '../../live/failures.ts';
import { withConnection } from '../../live/with-connection.ts';
import { describeClaim, readClaim } from '../../operations/change/claim.ts';
import { asPlanned, checkVersionChange, judgeWayBack, upgradeRules } from './version-rules.ts';

const UPGRADE_FORMAT = 'raft-inspector/upgrade/v1';

const member = z.object({
  id: z.string(),
  name: z.string(),
  version: z.string().nullable(),
  role: z.enum(['voter', 'learner']),
  address: z.string(),
});

/** The plan of a rolling upgrade. A run reads the current state from the cluster again. */
export const UPGRADE_PLAN = z.object({
  format: z.literal(UPGRADE_FORMAT),
  planId: z.uuid(),
  createdAt: z.string(),
  tool: z.string(),
  kind: z.enum(CLUSTER_KINDS),
  /** Set if the servers run a fork of the product. */
  fork: z.string().exactOptional(),
  clusterId: z.string(),
  from: z.string(),
  to: z.string().regex(FULL_VERSION, 'not a version'),
  /** In the order of their restarts. The member that leads during the run is moved to the end. */
  members: z.array(member).min(1),
  /** Runs once for each member through `sh -c`. If null, the services on the hosts are used, or else the operator is asked. */
  hookRestart: z
    .string()
    .regex(/^[^\0]*$/, 'not a command')
    .nullable(),
  wayBack: z.string(),
  /** A snapshot from before the upgrade, as the last resort for going back. */
  snapshot: z
    .object({
      file: z.string(),
      bytes: z.number(),
      sha256: z.string(),
      takenAt: z.string().nullable(),
      /** Set, and equal to `takenAt`, if the snapshot does not say when it was taken. */
      fileTime: z.string().exactOptional(),
    })
    .nullable()
    .default(null),
  /** Rules that the operator overrode. */
  overrides: z.array(z.string()).default([]),
  /** The flags that connect to the cluster. They hold the paths of keys, never the keys. */
  connection: z.record(z.string(), z.union([z.string(), z.array(z.string())])),
});

export type UpgradePlan = z.output<typeof UPGRADE_PLAN>;

/** A plan that was made with hosts, of the flags or of a profile, stores no endpoints. */
export function isPlannedOnHosts({ connection }: UpgradePlan): boolean {
  return connection['endpoint'] === undefined && connection['lab'] === undefined;
}

/** Learners first, then followers, then the leader, so that the least disruptive restarts come first. */
export function restartOrder(list: MemberList): LiveMember[] {
  const rank = ({ role, isLeader }: LiveMember): number => (isLeader ? 2 : role === 'voter' ? 1 : 0);
  return list.members.toSorted((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1));
}

/** The versions that the members report, oldest first. */
export function sortedVersions({ members }: MemberList): string[] {
  return members.flatMap(({ version }) => version ?? []).toSorted(compareVersions);
}

/**
 * Resolves `--to`. For example, `0.1.0` also matches a build that reports `0.1.0+5f2c91d0`.
 * @throws {UsageError} When members run several builds of that version.
 */
export function wantedVersion(list: MemberList, to: string): string {
  const alike = [...new Set(sortedVersions(list))].filter((version) => compareVersions(version, to) === 0);
  if (alike.includes(to) || to.includes('+') || alike.length === 0) return to;
  const [only = to, ...others] = alike;
  if (others.length > 0)
    throw new UsageError(`--to ${to} could be ${alike.join(' or ')}`, `Say which: --to ${others.at(-1) ?? only}`);
  return only;
}

type Refusal = Pick<Obstacle, 'rule' | 'hint'>;

/** The refusal for each failed check of the cluster. */
const refusals = (connection: ConnectionFlags): Readonly<Record<string, Refusal>> => ({
  leader: {
    rule: 'no-leader',
    hint: `Bring up a majority of the voters first: ${commandText('member list', [], connection)}`,
  },
  members: {
    rule: 'member-down',
    hint: 'An upgrade stops one member at a time, so first start or replace the members that are down',
  },
  alarms: { rule: 'alarm', hint: `End the alarm first: ${commandText('doctor', [], connection)}` },
});

/**
 * Checks that the cluster can do without each of its members in turn.
 * @param connection The flags for the commands in hints.
 */
export async function preflight(
  cluster: LiveCluster,
  list: MemberList,
  to: string,
  timeoutMs: number,
  connection: ConnectionFlags = {},
): Promise<Preflight> {
  const { checkCluster } = upgradeRules(cluster.kind);
  const checks: CheckLine[] = [];
  const obstacles: Obstacle[] = [];
  const addCheck = (name: string, ok: boolean | null, detail: string, obstacle?: Refusal) => {
    checks.push({ name, ok, detail });
    if (ok === false && obstacle !== undefined) obstacles.push({ ...obstacle, message: detail, canLift: false });
  };
  const versions = sortedVersions(list).map((version) => asPlanned(cluster.kind, version, to));
  const from = versions[0] ?? to;
  const worksAs = compareVersions(to, from) < 0 ? await newestInUse(cluster, list, timeoutMs) : null;
  const steps = checkVersionChange(cluster.kind, from, to, worksAs);
  obstacles.push(...steps);
  addCheck('versions', steps.length === 0, steps[0]?.message ?? describeStep(versions, from, to));
  checks.push(...checkRollback(cluster.kind, list.members, to));
  for (const { name, ok, detail } of clusterChecks(list)) addCheck(name, ok, detail, refusals(connection)[name]);
  const claim = await readClaim(cluster);
  if (claim !== null)
    addCheck(
      'others',
      null,
      `another change is running or was interrupted (${describeClaim(claim)}): finish it before this one runs`,
    );
  // A cluster without a leader cannot answer, and is refused anyway.
  if (checkCluster === null || list.leader === null) return { checks, obstacles };
  return joinPreflights({ checks, obstacles }, await checkCluster({ cluster, list, step: { from, to }, timeoutMs }));
}

/** Warns if the plan takes back a half-finished upgrade. It cannot refuse, since nothing shows which members have led. */
export function checkRollback(kind: LiveCluster['kind'], members: MemberList['members'], to: string): CheckLine[] {
  const newer = members.flatMap(({ version }) => (version && compareVersions(version, to) > 0 ? version : []));
  if (newer[0] === undefined || newer.length === members.length) return [];
  const { isClosed, explanation } = judgeWayBack(kind, to, newer[0], newer.length, members.length);
  return isClosed ? [{ name: 'rollback', ok: null, detail: `the way back from ${newer[0]} is ${explanation}` }] : [];
}

/** A plan may be made with fewer rights than its run needs, so this only warns. The run refuses before it stops a member. */
export async function checkRights(cluster: LiveCluster, list: MemberList, timeoutMs: number): Promise<Preflight> {
  try {
    if (list.leader !== null) await cluster.checkMayOperate?.({ timeoutMs });
    return NOTHING_FOUND;
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
    const detail = error instanceof RefusedError ? `too few for upgrade run (${error.reason}). ${error.hint}` : null;
    return passedCheck('rights', null, detail ?? `not checked: ${error.message}`);
  }
}

/** The newest version that any member operates at, or null unless all of them report it. */
async function newestInUse(cluster: LiveCluster, list: MemberList, timeoutMs: number): Promise<string | null> {
  const levels = (await cluster.features?.({ timeoutMs })) ?? [];
  const versions = levels.flatMap((level) => level.versions);
  if (levels.length < list.members.length || versions.some((version) => parseVersion(version) === null)) return null;
  return versions.toSorted(compareVersions).at(-1) ?? null;
}

/**
 * A member with diverged data can go unnoticed until its restart, and may then fail to start or serve that data. The
 * hashes are compared only when the plan is made, because large databases are slow to read, and only between equal
 * versions, because versions may hash differently.
 */
export async function compareData(cluster: LiveCluster, list: MemberList, timeoutMs: number): Promise<Preflight> {
  const isMixed = new Set(list.members.map(({ version }) => version)).size > 1;
  if (cluster.stateHashes === undefined || isMixed || list.leader === null) return NOTHING_FOUND;
  const hashes = await resultOrError(cluster.stateHashes(null, { timeoutMs }));
  // They may not be permitted, or not come in time.
  if (hashes instanceof InspectorError) return passedCheck('state', null, `not checked: ${hashes.message}`);
  if (hashes.length < 2) return NOTHING_FOUND;
  const { verdict, detail } = compareStates(list, hashes);
  const hint = `Replace the member that differs from the others first: ${helpText('member replace')}`;
  return {
    checks: [{ name: 'state', ok: verdict === 'unknown' ? null : verdict === 'equal', detail }],
    obstacles: verdict === 'apart' ? [{ rule: 'state-differs', message: `state ${detail}`, hint, canLift: true }] : [],
  };
}

function describeStep(versions: readonly string[], from: string, to: string): string {
  if (compareVersions(from, to) !== 0) return `${from} to ${to} is one step`;
  const isSame = versions.every((version) => version === to);
  return isSame ? `all run ${to} already, and are restarted in it` : `some still run ${to}: the others go back to it`;
}

export type PlanFacts = Omit<UpgradePlan, 'format' | 'clusterId' | 'from' | 'members' | 'wayBack'>;

export function planUpgrade(list: MemberList, { planId, createdAt, tool, kind, to, ...facts }: PlanFacts): UpgradePlan {
  const versions = sortedVersions(list).map((version) => asPlanned(kind, version, to));
  // When a half-finished upgrade is reverted, `from` is the newer version.
  const from =
    versions.find((version) => compareVersions(version, to) !== 0) ?? versions.find((version) => version !== to) ?? to;
  return {
    format: UPGRADE_FORMAT,
    planId,
    createdAt,
    tool,
    kind,
    ...(list.fork !== undefined && { fork: list.fork }),
    clusterId: list.clusterId,
    from,
    to,
    members: restartOrder(list).map(({ id, version, role, addresses }) => ({
      id,
      name: nameOf(list, id),
      version,
      role,
      address: addresses[0] ?? '',
    })),
    wayBack: judgeWayBack(kind, from, to, 0, list.members.length).explanation,
    ...facts,
  };
}

const IDENTIFY_MS = 2000;

/**
 * Adds the endpoints of the other members that are reachable from here, because a single endpoint is useless while its
 * member restarts. An address such as localhost may lead to another cluster, so the identity of each is checked.
 */
export async function withOtherEndpoints(
  given: readonly string[],
  list: MemberList,
  through: (endpoints: readonly string[]) => Promise<LiveCluster>,
): Promise<string[]> {
  const plain = (url: string): string => url.replace(/^https?:\/\/|\/$/g, '');
  const known = new Set(given.map(plain));
  const others = list.members.filter(
    ({ healthy, clientUrls = [] }) => healthy && !clientUrls.some((url) => known.has(plain(url))),
  );
  const found = await Promise.all(others.map((member) => findReachableUrl(member, list.clusterId, through)));
  return [...given, ...found.flatMap((url) => url ?? [])];
}

async function findReachableUrl(
  { id, clientUrls = [] }: LiveMember,
  clusterId: string,
  through: (endpoints: readonly string[]) => Promise<LiveCluster>,
): Promise<string | null> {
  for (const url of clientUrls) {
    const seen = await withConnection(through([url]), (own) =>
      unlessFailed(own.memberList({ timeoutMs: IDENTIFY_MS })),
    );
    if (seen?.clusterId === clusterId && memberOf(seen, id)?.healthy === true) return url;
  }
  return null;
}
