import { RefusedError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import {
  closedWayBack,
  type Obstacle,
  openWayBack,
  type Preflight,
  refuseDowngrade,
  refuseLongStep,
  refuseWithdrawn,
  type UpgradeRules,
  type VersionStep,
  type WayBack,
  type WithdrawnReleases,
} from '../../live/upgrade-rules.ts';
import { compareVersions, isVersionBetween, majorMinor, parseVersion } from '../../model/version.ts';

const WITHDRAWN: WithdrawnReleases = {
  '3.5.0': ['3.5.3', 'it can lose consistency after a crash'],
  '3.5.1': ['3.5.3', 'it can lose consistency after a crash'],
  '3.5.2': ['3.5.3', 'it can lose consistency after a crash'],
};

/** The patch release that every member needs before the upgrade to a minor version, and why. */
const REQUIRED_PATCH: Readonly<Record<string, readonly [patch: string, reason: string]>> = {
  '3.6': ['3.5.32', 'earlier ones leave members in the database that 3.6 counts again'],
  '3.7': ['3.6.11', 'the upgrade guide asks for it'],
};

/** With authentication on, these releases report a member's status only to users with the root role. */
const STATUS_NEEDS_ROOT = [
  ['3.5.28', '3.5.31'],
  ['3.6.9', '3.6.11'],
] as const;

export const upgrade: UpgradeRules = {
  // etcd itself counts a member as active once it has been connected for 5 s.
  stableMs: 5000,
  stopsAfterHandover: false,
  snapshotFormat: 'etcd-db',
  checkVersionChange: (step, worksAs) => [
    ...judgeDowngrade(step, worksAs),
    ...refuseLongStep('etcd', step, 1),
    ...refuseOldPatch(step),
    ...refuseWithdrawn(WITHDRAWN, step),
  ],
  wayBack,
  checkCluster: checkAuthentication,
};

/**
 * From 3.6 on, a cluster can go back by one minor version and keep its data. `etcdctl downgrade enable` converts the data
 * to the older format, and then the servers are replaced one by one.
 */
function canDowngrade(from: string, to: string): boolean {
  const [old, [major, minor]] = [parseVersion(to) ?? [0, 0], parseVersion(from) ?? [0, 0]];
  return old[0] === major && old[1] === minor - 1 && compareVersions(from, '3.6.0') >= 0;
}

function judgeDowngrade({ from, to }: VersionStep, worksAs: string | null): Obstacle[] {
  if (majorMinor(to) === majorMinor(from)) return [];
  if (!canDowngrade(from, to)) return refuseDowngrade({ from, to });
  if (worksAs !== null && majorMinor(worksAs) === majorMinor(to)) return [];
  const message = `${to} is older than the running version ${from}, and cannot start on its data`;
  const hint = `Have etcd prepare the data: etcdctl downgrade enable ${majorMinor(to)}. Wait a few seconds, then plan again`;
  return [{ rule: 'version-older', message, hint, canLift: false }];
}

function refuseOldPatch({ from, to }: VersionStep): Obstacle[] {
  const [patch, reason] = REQUIRED_PATCH[majorMinor(to)] ?? [];
  if (patch === undefined || majorMinor(from) !== majorMinor(patch) || compareVersions(from, patch) >= 0) return [];
  const message = `before ${majorMinor(to)} every member needs ${patch}: ${reason}`;
  return [{ rule: 'patch-too-old', message, hint: `Upgrade to ${patch} first`, canLift: true }];
}

function wayBack({ from, to }: VersionStep, upgraded: number, members: number): WayBack {
  const [old, wanted] = [majorMinor(from), majorMinor(to)];
  if (old === wanted) return openWayBack(`open: install ${from} again and restart, at any time`);
  if (canDowngrade(to, from))
    return upgraded < members
      ? openWayBack(`open: install ${from} again and restart`)
      : openWayBack(`open: etcdctl downgrade enable ${old}, then upgrade plan --to ${from}`);
  return upgraded < members
    ? openWayBack(`open until every member runs ${wanted}: install ${from} again and restart`)
    : closedWayBack(`closed: the cluster runs ${wanted}; only a snapshot from before brings ${old} back`);
}

async function checkAuthentication(cluster: LiveCluster, step: VersionStep, timeoutMs: number): Promise<Preflight> {
  const changesUserEntries = majorMinor(step.from) === '3.4' && majorMinor(step.to) === '3.5';
  const needsRoot = STATUS_NEEDS_ROOT.some(([first, last]) => isVersionBetween(step.to, first, last));
  const hasAuth = changesUserEntries || needsRoot ? await cluster.hasUsers?.({ timeoutMs }) : undefined;
  const failed = (name: string, rule: Obstacle['rule'], message: string, hint: string): Preflight => ({
    checks: [{ name, ok: false, detail: message }],
    obstacles: [{ rule, hint, message, canLift: false }],
  });
  if (changesUserEntries && hasAuth === false)
    return { checks: [{ name: 'auth', ok: true, detail: 'authentication is off' }], obstacles: [] };
  if (changesUserEntries && hasAuth === true)
    return failed(
      'auth',
      'auth-on',
      'authentication is on',
      'From 3.4 to 3.5 the entries for users changed, and old members read new ones wrongly. ' +
        'Switch it off for the upgrade: etcdctl auth disable',
    );
  if (hasAuth === true && !(await isRoot(cluster, timeoutMs)))
    return failed(
      'user',
      'root-needed',
      `etcd ${step.to} reports the status of its members only to users with the root role`,
      'Without that role, the upgrade cannot see a member come back. Use a user who has it: ETCDCTL_USER=<name>:<password>',
    );
  return { checks: [], obstacles: [] };
}

/** In every release, only users with the root role may ask for the hashes of the data. */
async function isRoot(cluster: LiveCluster, timeoutMs: number): Promise<boolean> {
  try {
    await cluster.stateHashes?.(null, { timeoutMs });
    return true;
  } catch (error) {
    if (error instanceof RefusedError && error.rule === 'not-authorized') return false;
    throw error;
  }
}
