// The checks of a cluster before an upgrade, which the plan makes and each run repeats.
import { InspectorError, RefusedError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { clusterChecks, compareStates } from '../../live/cluster-checks.ts';
import { resultOrError } from '../../live/failures.ts';
import type { MemberList } from '../../live/member-list.ts';
import { joinPreflights, NOTHING_FOUND, type Obstacle, passedCheck, type Preflight } from '../../live/upgrade-rules.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { commandText, type ConnectionFlags, helpText } from '../../model/command.ts';
import { LiftableError } from '../../model/liftable-error.ts';
import { compareVersions, majorMinor, parseVersion } from '../../model/version.ts';
import { describeClaim, readClaim } from '../../operations/change/claim.ts';
import { checkConditions, type SettingsOnHosts } from './conditions.ts';
import { sortedVersions } from './upgrade-plan.ts';
import { asPlanned, checkVersionChange, upgradeRules } from './version-rules.ts';

export interface PreflightOptions {
  readonly timeoutMs: number;
  /** The flags for the commands in hints. */
  readonly connection?: ConnectionFlags | undefined;
  /** The members that an upgrade has left in trouble. They are restarted first, so they may be down. */
  readonly failed?: readonly string[];
  /** Absent if no host is named. */
  readonly settings?: SettingsOnHosts | undefined;
  /** Whether `--hook-prepare` may change the settings, which are then checked again before each stop. */
  readonly isPrepared?: boolean;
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
 * Checks that the cluster can do without each of its members in turn, and is fit for the new version.
 * @returns Also the conditions of that version that are not known to hold.
 */
export async function preflight(
  cluster: LiveCluster,
  list: MemberList,
  to: string,
  { timeoutMs, connection = {}, failed = [], settings, isPrepared }: PreflightOptions,
): Promise<Preflight & { readonly unchecked: readonly CheckLine[] }> {
  const checks: CheckLine[] = [];
  const obstacles: Obstacle[] = [];
  const addCheck = (name: string, ok: boolean | null, detail: string, obstacle?: Refusal) => {
    checks.push({ name, ok, detail });
    if (ok === false && obstacle !== undefined) obstacles.push({ ...obstacle, message: detail, canLift: false });
  };
  const versions = sortedVersions(list).map((version) => asPlanned(cluster.kind, version, to));
  const from = versions[0] ?? to;
  const worksAs = compareVersions(to, from) < 0 ? await newestInUse(cluster, list, timeoutMs, failed) : null;
  // The last member did not get as far as the new version, so the upgrade is as unfinished as with mixed versions.
  const isUnfinished = failed.length > 0 && worksAs !== null && majorMinor(worksAs) === majorMinor(to);
  const steps = isUnfinished ? [] : checkVersionChange(cluster.kind, from, to, worksAs);
  obstacles.push(...steps);
  addCheck('versions', steps.length === 0, steps[0]?.message ?? describeStep(versions, from, to));
  checks.push(...checkRollback(cluster.kind, list.members, to));
  const isExcused = list.members.every(({ id, healthy }) => healthy || failed.includes(id));
  for (const { name, ok, detail } of clusterChecks(list))
    if (name === 'members' && ok === false && isExcused) addCheck(name, null, `${detail}, and restarted first`);
    else addCheck(name, ok, detail, refusals(connection)[name]);
  const claim = await readClaim(cluster);
  if (claim !== null)
    addCheck(
      'others',
      null,
      `another change is running or was interrupted (${describeClaim(claim)}): finish it before this one runs`,
    );
  // A cluster without a leader cannot answer, and is refused anyway.
  if (list.leader === null) return { checks, obstacles, unchecked: [] };
  const upgraded = { cluster, list, step: { from, to }, timeoutMs };
  const ofProduct = joinPreflights(
    (await upgradeRules(cluster.kind).checkCluster?.(upgraded)) ?? NOTHING_FOUND,
    await checkConditions(upgraded, settings),
  );
  const found = isPrepared && coversAll(settings, list) ? leaveSettingsToHook(ofProduct) : ofProduct;
  return { ...joinPreflights({ checks, obstacles }, found), unchecked: found.checks.filter(({ ok }) => ok === null) };
}

function coversAll(settings: SettingsOnHosts | undefined, { members }: MemberList): boolean {
  return settings !== undefined && settings.size >= members.length;
}

function leaveSettingsToHook({ checks, obstacles }: Preflight): Preflight {
  const left = obstacles.filter(({ isOfSettings }) => isOfSettings === true);
  const soften = (check: CheckLine): CheckLine =>
    left.some(({ message }) => message === check.detail)
      ? { ...check, ok: null, detail: `${check.detail}. --hook-prepare has to change that` }
      : check;
  return { checks: checks.map(soften), obstacles: obstacles.filter((each) => !left.includes(each)) };
}

/** The refusals for the obstacles that are not overridden. */
export function listRefusals(
  { obstacles }: Pick<Preflight, 'obstacles'>,
  overrides: readonly string[],
): RefusedError[] {
  return obstacles
    .filter(({ rule, canLift }) => !canLift || !overrides.includes(rule))
    .map(({ rule, message, hint, canLift }) => new (canLift ? LiftableError : RefusedError)(rule, message, hint));
}

/** Warns if the plan takes back a half-finished upgrade. It cannot refuse, since nothing shows which members have led. */
export function checkRollback(kind: LiveCluster['kind'], members: MemberList['members'], to: string): CheckLine[] {
  const newer = members.flatMap(({ version }) => (version && compareVersions(version, to) > 0 ? version : []));
  if (newer[0] === undefined || newer.length === members.length) return [];
  if (upgradeRules(kind).wayToReturn({ from: to, to: newer[0] }, to).by === 'restart') return [];
  const way = commandText('upgrade abort', [], { 'roll-back': true });
  return [
    {
      name: 'rollback',
      ok: null,
      detail: `${to} may not work on the data of ${newer[0]}. ${way} rebuilds those members`,
    },
  ];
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

/** The newest version that any member operates at, or null unless all of them report it, apart from the failed ones. */
export async function newestInUse(
  cluster: LiveCluster,
  list: MemberList,
  timeoutMs: number,
  failed: readonly string[],
): Promise<string | null> {
  const levels = (await cluster.features?.({ timeoutMs })) ?? [];
  const versions = levels.flatMap((level) => level.versions);
  const isWhole = list.members.every(({ id }) => failed.includes(id) || levels.some(({ member }) => member === id));
  if (!isWhole || versions.some((version) => parseVersion(version) === null)) return null;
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
