import { z } from 'zod';
import { UsageError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { type LiveMember, type MemberList, nameOf, memberOf } from '../../live/member-list.ts';
import { compareVersions, FULL_VERSION } from '../../model/version.ts';
import { CLUSTER_KINDS } from '../../products/index.ts';
import { unlessFailed } from '../../live/failures.ts';
import { withConnection } from '../../live/with-connection.ts';
import { asPlanned, judgeWayBack } from './version-rules.ts';

const UPGRADE_FORMAT = 'raft-inspector/upgrade/v1';

const member = z.object({
  id: z.string(),
  name: z.string(),
  version: z.string().nullable(),
  role: z.enum(['voter', 'learner']),
  address: z.string(),
});

const shellCommand = z.string().regex(/^[^\0]*$/, 'not a command');

/** A snapshot from before the upgrade, as the last resort for going back. */
export const UPGRADE_SNAPSHOT = z.object({
  /** A path on the operator's machine, or `host:path`. */
  file: z.string(),
  bytes: z.number(),
  sha256: z.string(),
  takenAt: z.string().nullable(),
  /** Set, and equal to `takenAt`, if the snapshot does not say when it was taken. */
  fileTime: z.string().exactOptional(),
});

export type UpgradeSnapshot = z.output<typeof UPGRADE_SNAPSHOT>;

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
  hookRestart: shellCommand.nullable(),
  /** Installs the new version on the host of a member, and leaves its server running. */
  hookPrepare: shellCommand.exactOptional(),
  /** The operator's checks, which have to pass after each member. */
  checkCommands: z.array(shellCommand).exactOptional(),
  /** How long each member has to run in the new version before the next one follows. See `soak.ts` for the default. */
  soakMs: z.number().nonnegative().exactOptional(),
  /** Set if only these members are restarted. */
  only: z.array(z.string()).exactOptional(),
  /** Set if this plan takes another one back. `prepared` are the members that have its version installed, but not started. */
  rollBack: z.object({ planId: z.string(), rebuilds: z.boolean(), prepared: z.array(z.string()) }).exactOptional(),
  /**
   * The members that a rollback goes on without. Each run finds them anew.
   * - `removed`: it is no member any more.
   * - `down`: it is down, and there is nothing to take back.
   * - `due`: it still has to be taken back, and its host does not answer.
   */
  absent: z
    .array(z.object({ id: z.string(), name: z.string(), reason: z.enum(['removed', 'down', 'due']) }))
    .exactOptional(),
  wayBack: z.string(),
  snapshot: UPGRADE_SNAPSHOT.nullable().default(null),
  /** Rules that the operator overrode. */
  overrides: z.array(z.string()).default([]),
  /** The flags that connect to the cluster. They hold the paths of keys, never the keys. */
  connection: z.record(z.string(), z.union([z.string(), z.array(z.string())])),
});

export type UpgradePlan = z.output<typeof UPGRADE_PLAN>;

export type PlannedMember = z.output<typeof member>;

export function toPlannedMember(list: MemberList, { id, version, role, addresses }: LiveMember): PlannedMember {
  return { id, name: nameOf(list, id), version, role, address: addresses[0] ?? '' };
}

export function isAbsent({ absent = [] }: UpgradePlan, id: string): boolean {
  return absent.some((each) => each.id === id);
}

/** A plan that was made with hosts, of the flags or of a profile, stores no endpoints. */
export function isPlannedOnHosts({ connection }: UpgradePlan): boolean {
  return connection['endpoint'] === undefined && connection['lab'] === undefined;
}

/** Learners first, then followers, then the leader, so that the least disruptive restarts come first. */
export function restartOrder(list: MemberList): LiveMember[] {
  const rank = ({ role, isLeader }: LiveMember): number => (isLeader ? 2 : role === 'voter' ? 1 : 0);
  return list.members.toSorted((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1));
}

/** Gives each rebuilt member the id that it has in the plan, because the product may have chosen a new one. */
export function asPlannedMembers({ members: planned, rollBack }: UpgradePlan, list: MemberList): MemberList {
  if (rollBack?.rebuilds !== true) return list;
  const members = list.members.map((member) => {
    if (planned.some(({ id }) => id === member.id)) return member;
    const old = planned.find(({ name, address }) => name === member.name || member.addresses.includes(address));
    return old === undefined || memberOf(list, old.id) !== undefined ? member : { ...member, id: old.id };
  });
  return { ...list, members, leader: members.find(({ isLeader }) => isLeader)?.id ?? list.leader };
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
    members: restartOrder(list).map((each) => toPlannedMember(list, each)),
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
