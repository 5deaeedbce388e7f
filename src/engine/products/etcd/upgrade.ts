import type { LiveCluster, ServerSetup } from '../../live/cluster.ts';
import { isDenied } from '../../live/failures.ts';
import { nameOf } from '../../live/member-list.ts';
import {
  closedWayBack,
  failedCheck,
  joinPreflights,
  NOTHING_FOUND,
  passedCheck,
  type ReleaseLines,
  type UpgradedCluster,
  type Obstacle,
  openWayBack,
  type Preflight,
  refuseDowngrade,
  refuseLongStep,
  refuseWithdrawn,
  type UpgradeRules,
  type VersionStep,
  type WayBack,
  type WayToReturn,
  type WithdrawnReleases,
} from '../../live/upgrade-rules.ts';
import { compareVersions, isVersionBetween, majorMinor } from '../../model/version.ts';

const RELEASES: ReleaseLines = {
  product: 'etcd',
  lines: '2.3 3.0 3.1 3.2 3.3 3.4 3.5 3.6 3.7'.split(' '),
  maxSteps: 1,
};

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
  ['3.4.42', '3.4.45'],
  ['3.5.28', '3.5.31'],
  ['3.6.0', '3.6.11'],
] as const;

/** The first release of each line that lets only the root role move the leader. Later lines do so from the start. */
const TRANSFER_NEEDS_ROOT: Readonly<Record<string, string>> = { '3.4': '3.4.42', '3.5': '3.5.28' };

type FlagsByLine = Readonly<Record<string, { readonly names: RegExp; readonly all: string }>>;

/** The flags with which a line no longer starts. */
const REMOVED_FLAGS: FlagsByLine = {
  '3.4': { names: /^(?:peer-)?ca-file$/, all: '--ca-file and --peer-ca-file' },
  '3.5': { names: /^(?:debug|log-output|log-package-levels)$/, all: '--debug, --log-output and --log-package-levels' },
  '3.6': {
    names: /^(?:enable-v2|experimental-enable-v2v3|proxy(?:-.*)?)$/,
    all: '--enable-v2, --experimental-enable-v2v3 and --proxy*',
  },
  '3.7': {
    names: /^(?:experimental-.*|discovery(?:-proxy)?)$/,
    all: '--experimental-*, --discovery and --discovery-proxy',
  },
};

/** The flags that etcd v3.6.18 has, and v3.5.37 does not. v3.7.5 has added none. */
const NEW_IN_3_6 = `
  bootstrap-defrag-threshold-megabytes compact-hash-check-time compaction-batch-limit compaction-sleep-interval
  corrupt-check-time discovery-(?:cacert|cert|endpoints|key|password|token|user|insecure-.*|keepalive-.*|.*-timeout)
  distributed-tracing-.* downgrade-check-time enable-distributed-tracing feature-gates log-format max-learners
  memory-mlock peer-skip-client-san-verification snapshot-catchup-entries warning-apply-duration
  (?:experimental-)?warning-unary-request-duration watch-progress-notify-interval`;

/** The flags that a line does not have yet, with which a downgrade to it does not start. */
const LATER_FLAGS: FlagsByLine = {
  '3.5': {
    names: new RegExp(`^(?:${NEW_IN_3_6.trim().split(/\s+/).join('|')})$`),
    all: 'the flags that 3.6 has added, such as --feature-gates and --log-format',
  },
};

/** The first line that does not start on keys in the v2 store. */
const WITHOUT_V2 = '3.6';
const SHOWN_KEYS = 3;

/**
 * Up to 3.5, a member announces itself with an entry of the v2 API. 3.7 panics if it replays one, and no call shows
 * where a member's last Raft snapshot is.
 * @see etcd v3.7.1, server/etcdserver/apply/apply.go (Apply)
 */
const WITHOUT_V2_ENTRIES = '3.7';
const OLD_ENTRIES =
  `not checked: ${WITHOUT_V2_ENTRIES} does not start if a member's log has entries of 3.5 after its last Raft snapshot. ` +
  'If the cluster has taken fewer than --snapshot-count writes (10,000 by default) since it ran 3.5, ' +
  'first restart each member once with --snapshot-count=1';

export const upgrade: UpgradeRules = {
  // etcd itself counts a member as active once it has been connected for 5 s.
  stableMs: 5000,
  stopsAfterHandover: false,
  reportsSuffixes: true,
  snapshotFormat: 'etcd-db',
  checkVersionChange: (step, worksAs) => [
    ...judgeDowngrade(step, worksAs),
    ...refuseLongStep(RELEASES, step),
    ...refuseOldPatch(step),
    ...refuseWithdrawn(WITHDRAWN, step),
  ],
  wayBack,
  wayToReturn,
  conditions: [
    {
      name: 'v2 clients',
      line: '3.4',
      effect: 'serves the v2 API only with --enable-v2, and the gateway at /v3 in place of /v3beta',
      advice: 'Check which of them your clients use',
    },
  ],
  checkFlags(step, host, flags) {
    const gone = flags.filter((name) => removedBy(step)?.names.test(name)).map((name) => `--${name}`);
    return gone.length === 0 ? [] : [removedFlagObstacle(`${host} would start with ${gone.join(', ')}`, step)];
  },
  checkCluster: async (upgraded) => joinPreflights(await checkAuthentication(upgraded), await checkSetups(upgraded)),
};

/**
 * From 3.6 on, a cluster can go back by one minor version and keep its data. `etcdctl downgrade enable` converts the data
 * to the older format, and then the servers are replaced one by one.
 */
function canDowngrade(from: string, to: string): boolean {
  const before = RELEASES.lines.findLast((line) => compareVersions(line, majorMinor(from)) < 0);
  return before === majorMinor(to) && compareVersions(majorMinor(from), '3.6') >= 0;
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
    : closedWayBack(
        `closed: the cluster runs ${wanted}; ${old === '3.4' ? `${ROLLING_DOWNGRADE}, or` : 'only'} a snapshot from before brings ${old} back`,
      );
}

const ROLLING_DOWNGRADE = "etcd's own downgrade to 3.4.32 or later";

function wayToReturn({ from, to }: VersionStep, worksAs: string | null): WayToReturn {
  const old = majorMinor(from);
  if (old === majorMinor(to) || old === majorMinor(worksAs ?? to)) return { by: 'restart' };
  const reason =
    worksAs === null
      ? `it is not known whether the cluster still works as ${old}`
      : `the cluster works as ${majorMinor(worksAs)}, and etcd ${from} does not start on its data`;
  const advice = canDowngrade(to, from)
    ? `To keep the writes, run etcdctl downgrade enable ${old}, and then this command again`
    : old === '3.4'
      ? `To keep the writes, follow the guide of ${ROLLING_DOWNGRADE}, which needs authentication off`
      : '';
  return { by: 'restore', reason, advice };
}

function transferNeedsRoot(version: string): boolean {
  return compareVersions(version, TRANSFER_NEEDS_ROOT[majorMinor(version)] ?? '3.6.0-alpha') >= 0;
}

/** Says why the upgrade needs the root role if authentication is on, or returns null. */
function whyRoot({ list: { members }, step: { to } }: UpgradedCluster): string | null {
  if (STATUS_NEEDS_ROOT.some(([first, last]) => isVersionBetween(to, first, last)))
    return `etcd ${to} reports the status of its members only to users with the root role`;
  const voters = members.filter(({ role }) => role === 'voter').flatMap(({ version }) => version ?? []);
  // Only a member that is still to be restarted has to hand over.
  const left = voters.some((version) => version !== to) ? voters.filter((version) => version !== to) : voters;
  const strict = voters.length > 1 ? left.find(transferNeedsRoot) : undefined;
  return strict === undefined ? null : `etcd ${strict} lets only users with the root role move the leader`;
}

async function checkAuthentication(upgraded: UpgradedCluster): Promise<Preflight> {
  const { cluster, step, timeoutMs } = upgraded;
  const changesUserEntries = majorMinor(step.from) === '3.4' && majorMinor(step.to) === '3.5';
  const message = whyRoot(upgraded);
  const hasAuth = changesUserEntries || message !== null ? await cluster.hasUsers?.({ timeoutMs }) : undefined;
  if (changesUserEntries && hasAuth === false) return passedCheck('auth', true, 'authentication is off');
  if (changesUserEntries && hasAuth === true)
    return failedCheck('auth', {
      rule: 'auth-on',
      message: 'authentication is on',
      hint:
        'From 3.4 to 3.5 the entries for users changed, and old members read new ones wrongly. ' +
        'Switch it off for the upgrade: etcdctl auth disable',
      canLift: false,
    });
  if (message === null || hasAuth !== true || (await isRoot(cluster, timeoutMs))) return NOTHING_FOUND;
  const hint =
    'Without that role, the upgrade would stop half-way. Use a user who has it: ETCDCTL_USER=<name>:<password>';
  return failedCheck('user', { rule: 'root-needed', message, hint, canLift: false });
}

function removedBy({ from, to }: VersionStep) {
  if (canDowngrade(from, to)) return LATER_FLAGS[majorMinor(to)];
  return compareVersions(majorMinor(from), majorMinor(to)) < 0 ? REMOVED_FLAGS[majorMinor(to)] : undefined;
}

function removedFlagObstacle(use: string, { to }: VersionStep): Obstacle {
  return {
    rule: 'flag-removed',
    message: `${use}, which etcd ${majorMinor(to)} does not have`,
    hint: 'Take that out of the settings of each member, and restart it',
    canLift: true,
    isOfSettings: true,
  };
}

/** Looks for what would keep a member from starting in the next line. */
async function checkSetups({ cluster, list, step: { from, to }, timeoutMs }: UpgradedCluster): Promise<Preflight> {
  const line = majorMinor(to);
  const removed = removedBy({ from, to });
  if (removed === undefined) return NOTHING_FOUND;
  const old = list.members.filter(({ version }) => majorMinor(version ?? from) !== line).map(({ id }) => id);
  const setups = ((await cluster.serverSetups?.({ timeoutMs })) ?? []).filter(({ member }) => old.includes(member));
  const stale = setups.flatMap(({ member, flags, legacyKeys }) => {
    const used = new Set([...(flags ?? []), ...(legacyKeys === null ? [] : ['enable-v2'])]);
    const gone = [...used].filter((name) => removed.names.test(name)).map((name) => `--${name}`);
    return gone.length === 0 ? [] : [`${nameOf(list, member)} runs with ${gone.join(', ')}`];
  });
  const isRead = setups.filter(({ flags }) => flags !== null).length === old.length;
  const unread = isRead ? 'no command line has them; variables and files were not checked' : 'not checked';
  const flags =
    stale.length === 0
      ? passedCheck('flags', null, `${line} does not start with ${removed.all}: ${unread}`)
      : failedCheck('flags', removedFlagObstacle(stale.join('; '), { from, to }));
  if (line === WITHOUT_V2_ENTRIES) return joinPreflights(passedCheck('old entries', null, OLD_ENTRIES), flags);
  return joinPreflights(line === WITHOUT_V2 ? checkV2Store(setups) : NOTHING_FOUND, flags);
}

function checkV2Store(setups: readonly ServerSetup[]): Preflight {
  const keys = [...new Set(setups.flatMap(({ legacyKeys }) => legacyKeys ?? []))].toSorted();
  const check = 'on each member, while it is stopped: etcdutl check v2store --data-dir <directory>';
  // The API leaves out hidden keys and the users of v2, so an empty listing proves nothing either.
  if (keys.length === 0)
    return passedCheck('v2 store', null, `not checked: ${WITHOUT_V2} does not start on v2 keys. Run ${check}`);
  const more = keys.length > SHOWN_KEYS ? ` and ${keys.length - SHOWN_KEYS} more` : '';
  return failedCheck('v2 store', {
    rule: 'v2-data',
    message: `the v2 store holds ${keys.slice(0, SHOWN_KEYS).join(', ')}${more}, and etcd ${WITHOUT_V2} does not start on v2 keys`,
    hint:
      'Copy what is still needed to the v3 store, and remove each key: ETCDCTL_API=2 etcdctl rm --recursive <key>. ' +
      `Then run ${check}`,
    canLift: true,
  });
}

/** In every release, only users with the root role may ask for the hashes of the data. */
async function isRoot(cluster: LiveCluster, timeoutMs: number): Promise<boolean> {
  try {
    await cluster.stateHashes?.(null, { timeoutMs });
    return true;
  } catch (error) {
    if (isDenied(error)) return false;
    throw error;
  }
}
