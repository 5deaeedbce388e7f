import { z } from 'zod';
import { InspectorError, UsageError } from '../../errors.ts';
import type { ClusterKind, LiveCluster } from '../../live/cluster.ts';
import { clusterChecks } from '../../live/cluster-checks.ts';
import { compareStates } from '../../live/compare-states.ts';
import { type LiveMember, type MemberList, nameOf } from '../../live/member-list.ts';
import type { Obstacle, Preflight } from '../../live/upgrade-rules.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { commandText, helpText } from '../../model/command.ts';
import { compareVersions, FULL_VERSION, parseVersion } from '../../model/version.ts';
import { CLUSTER_KINDS } from '../../products/index.ts';
import { claimOf } from './claim.ts';
import { judgeStep, judgeWayBack, upgradeRules } from './version-rules.ts';

export const UPGRADE_FORMAT = 'raft-inspector/upgrade/v1';

const member = z.object({
  id: z.string(),
  name: z.string(),
  version: z.string().nullable(),
  role: z.enum(['voter', 'learner']),
  address: z.string(),
});

/** A rolling upgrade as it was planned. What is true when it runs is read from the cluster again. */
export const UPGRADE_PLAN = z.object({
  format: z.literal(UPGRADE_FORMAT),
  planId: z.uuid(),
  createdAt: z.string(),
  tool: z.string(),
  kind: z.enum(CLUSTER_KINDS),
  clusterId: z.string(),
  from: z.string(),
  to: z.string().regex(FULL_VERSION, 'not a version'),
  /** In the order in which they are restarted; whoever leads then comes last. */
  members: z.array(member).min(1),
  /** Runs once for each member, through `sh -c`; null: people restart them. */
  hookRestart: z
    .string()
    .regex(/^[^\0]*$/, 'not a command')
    .nullable(),
  wayBack: z.string(),
  /** Taken before the upgrade: what brings the old version back when nothing else does. */
  snapshot: z
    .object({ file: z.string(), bytes: z.number(), sha256: z.string(), takenAt: z.string().nullable() })
    .nullable()
    .default(null),
  /** Rules that the operator lifted. */
  overrides: z.array(z.string()).default([]),
  /** How the cluster is reached: flags of the command line; places of keys, never what they hold. */
  connection: z.record(z.string(), z.union([z.string(), z.array(z.string())])),
});

export type UpgradePlan = z.output<typeof UPGRADE_PLAN>;

/** Followers before the leader, learners first of all: the fewer people notice, the earlier. */
export function orderOf(list: MemberList): LiveMember[] {
  const rank = ({ role, isLeader }: LiveMember): number => (isLeader ? 2 : role === 'voter' ? 1 : 0);
  return list.members.toSorted((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1));
}

/** The oldest version that runs: what the step is judged from. */
export function oldestOf(list: MemberList): string | null {
  return list.members.flatMap(({ version }) => version ?? []).toSorted(compareVersions)[0] ?? null;
}

/**
 * The version that `--to` means: `0.1.0` is also what a build calls `0.1.0+5f2c91d0`.
 * @throws {UsageError} When members run several builds of it.
 */
export function wantedVersion({ members }: MemberList, to: string): string {
  const alike = [...new Set(members.flatMap(({ version }) => version ?? []))].filter(
    (version) => compareVersions(version, to) === 0,
  );
  if (alike.includes(to) || to.includes('+') || alike.length === 0) return to;
  const [only = to, ...others] = alike;
  if (others.length > 0)
    throw new UsageError(`--to ${to} could be ${alike.join(' or ')}`, `Say which: --to ${others.at(-1) ?? only}`);
  return only;
}

/** What a failed check of the cluster means for an upgrade. */
const OBSTACLES: Readonly<Record<string, Omit<Obstacle, 'message' | 'canLift'>>> = {
  leader: { rule: 'no-leader', hint: `Bring up a majority of the voters first: ${commandText('member list')}` },
  members: {
    rule: 'member-down',
    hint: 'An upgrade takes one member away at a time: bring the others back, or replace them, first',
  },
  alarms: { rule: 'alarm', hint: `End the alarm first: ${commandText('doctor')}` },
};

/** Whether the cluster is fit to lose one member after the other for a moment. */
export async function preflight(
  cluster: LiveCluster,
  list: MemberList,
  to: string,
  timeoutMs: number,
): Promise<Preflight> {
  const { checkCluster } = upgradeRules(cluster.kind);
  const checks: CheckLine[] = [];
  const obstacles: Obstacle[] = [];
  const look = (name: string, ok: boolean | null, detail: string, obstacle?: Omit<Obstacle, 'message' | 'canLift'>) => {
    checks.push({ name, ok, detail });
    if (ok === false && obstacle !== undefined) obstacles.push({ ...obstacle, message: detail, canLift: false });
  };
  const from = oldestOf(list) ?? to;
  const worksAs = compareVersions(to, from) < 0 ? await newestInUse(cluster, list, timeoutMs) : null;
  const steps = judgeStep(cluster.kind, from, to, worksAs);
  obstacles.push(...steps);
  look('versions', steps.length === 0, steps[0]?.message ?? wordsOf(list, from, to));
  for (const { name, ok, detail } of clusterChecks(list)) look(name, ok, detail, OBSTACLES[name]);
  const claim = await claimOf(cluster, timeoutMs);
  if (claim !== null)
    look('others', null, `plan ${claim} is not ended here: go on with it, or upgrade abort it, before this one runs`);
  // A cluster without a leader cannot answer, and is refused anyway.
  if (checkCluster === null || list.leader === null) return { checks, obstacles };
  const more = await checkCluster(cluster, { from, to }, timeoutMs);
  return { checks: [...checks, ...more.checks], obstacles: [...obstacles, ...more.obstacles] };
}

/** The newest version that any member works as; null unless all of them tell. */
async function newestInUse(cluster: LiveCluster, list: MemberList, timeoutMs: number): Promise<string | null> {
  const levels = (await cluster.features?.({ timeoutMs })) ?? [];
  const versions = levels.flatMap((level) => level.versions);
  if (levels.length < list.members.length || versions.some((version) => parseVersion(version) === null)) return null;
  return versions.toSorted(compareVersions).at(-1) ?? null;
}

/**
 * A member with other data goes on unnoticed until it is restarted: then it may not come up, or serve what it has. Asked
 * once, when the plan is made, since large databases are slow to read. Versions may count differently.
 */
export async function compareData(cluster: LiveCluster, list: MemberList, timeoutMs: number): Promise<Preflight> {
  const isMixed = new Set(list.members.map(({ version }) => version)).size > 1;
  const nothing = { checks: [], obstacles: [] };
  if (cluster.stateHashes === undefined || isMixed || list.leader === null) return nothing;
  const hashes = await cluster.stateHashes(null, { timeoutMs }).catch((error: unknown) => {
    if (!(error instanceof InspectorError)) throw error;
    return error; // not permitted, or not in time
  });
  if (hashes instanceof InspectorError)
    return { checks: [{ name: 'state', ok: null, detail: `not checked: ${hashes.message}` }], obstacles: [] };
  if (hashes.length < 2) return nothing;
  const { verdict, detail } = compareStates(list, hashes);
  const hint = `Replace the member that differs from the others first: ${helpText('member replace')}`;
  return {
    checks: [{ name: 'state', ok: verdict === 'unknown' ? null : verdict === 'equal', detail }],
    obstacles: verdict === 'apart' ? [{ rule: 'state-differs', message: `state ${detail}`, hint, canLift: true }] : [],
  };
}

function wordsOf({ members }: MemberList, from: string, to: string): string {
  if (compareVersions(from, to) !== 0) return `${from} to ${to} is one step`;
  const isSame = members.every(({ version }) => version === null || version === to);
  return isSame ? `all run ${to} already, and are restarted in it` : `some still run ${to}: the others go back to it`;
}

export interface PlanFacts extends Pick<
  UpgradePlan,
  'planId' | 'createdAt' | 'tool' | 'to' | 'hookRestart' | 'snapshot' | 'overrides' | 'connection'
> {
  readonly kind: ClusterKind;
}

export function planUpgrade(list: MemberList, { planId, createdAt, tool, kind, to, ...facts }: PlanFacts): UpgradePlan {
  const versions = list.members.flatMap(({ version }) => version ?? []).toSorted(compareVersions);
  // A half-done upgrade that is taken back begins with what is newer.
  const from =
    versions.find((version) => compareVersions(version, to) !== 0) ?? versions.find((version) => version !== to) ?? to;
  return {
    format: UPGRADE_FORMAT,
    planId,
    createdAt,
    tool,
    kind,
    clusterId: list.clusterId,
    from,
    to,
    members: orderOf(list).map(({ id, version, role, addresses }) => ({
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
