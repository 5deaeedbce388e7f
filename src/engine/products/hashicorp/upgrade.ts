import { InspectorError } from '../../errors.ts';
import { isDenied, isTransient } from '../../live/failures.ts';
import {
  closedWayBack,
  failedCheck,
  NOTHING_FOUND,
  passedCheck,
  type Obstacle,
  type Preflight,
  type ReleaseLines,
  type UpgradedCluster,
  openWayBack,
  refuseDowngrade,
  refuseLongStep,
  refuseWithdrawn,
  type UpgradeRules,
  type VersionStep,
  type WithdrawnReleases,
} from '../../live/upgrade-rules.ts';
import { isVersionBetween, majorMinor, releaseOf } from '../../model/version.ts';
import { CONDITIONS, isEnterprise } from './conditions.ts';
import type { HashicorpKind } from './live/api.ts';

const CONSUL: ReleaseLines = {
  product: 'consul',
  lines:
    '0.7 0.8 0.9 1.0 1.1 1.2 1.3 1.4 1.5 1.6 1.7 1.8 1.9 1.10 1.11 1.12 1.13 1.14 1.15 1.16 1.17 1.18 1.19 1.20 1.21 1.22 2.0 2.1'.split(
      ' ',
    ),
  maxSteps: 2,
};

const NOMAD: ReleaseLines = {
  product: 'nomad',
  lines: '0.8 0.9 0.10 0.11 0.12 1.0 1.1 1.2 1.3 1.4 1.5 1.6 1.7 1.8 1.9 1.10 1.11 2.0 2.1'.split(' '),
  maxSteps: 2,
};

/** Consul Enterprise may go from each long-term line to the next. */
const CONSUL_LONG_TERM: Readonly<Record<string, string>> = { '1.15': '1.18', '1.18': '1.21' };

/** Larger version jumps that Consul's upgrade guide documents: the first and last source version, and the target. */
const CONSUL_LONG_STEPS = [
  ['0.8.5', '1.2.3', '1.2.4'],
  ['1.2.4', '1.6.9', '1.6.10'],
  ['1.6.9', '1.8.18', '1.8.19'],
  ['1.8.0', '1.9.17', '1.10.12'],
] as const;

const CONSUL_WITHDRAWN: WithdrawnReleases = {
  '1.13.0': ['1.13.1', 'it cannot restore older state that holds mesh proxies'],
  '1.15.0': ['1.15.2', 'it loses mesh certificates after 72 h'],
  '1.15.1': ['1.15.2', 'it loses mesh certificates after 72 h'],
};

const NOMAD_WITHDRAWN: WithdrawnReleases = {
  '1.4.0': ['1.4.1', 'older servers panic when it is the leader'],
  '1.7.0': ['1.7.1', 'a change of leaders breaks its keyring'],
  '1.9.2': ['1.9.3', 'it could drop all state'],
};

const BY_REBUILD = 'the upgraded members are rebuilt from the others. After that, only a snapshot from before helps';

const CONSUL_AND_NOMAD: Omit<
  UpgradeRules,
  'snapshotFormat' | 'checkVersionChange' | 'reportsSuffixes' | 'checkCluster' | 'conditions'
> = {
  // Matches the time that Autopilot waits before it considers a server stable.
  stableMs: 10_000,
  // An old server receives what the new leader writes, and older releases crash on entries that they do not know.
  stopsAfterHandover: true,
  wayToReturn: () => ({ by: 'rebuild' }),
  wayBack: (_step, upgraded, members) =>
    openWayBack(
      upgraded < members
        ? `open until an upgraded server has led: ${BY_REBUILD}`
        : 'not promised by the product: keep a snapshot from before',
    ),
};

export const upgrade: Readonly<Record<HashicorpKind, UpgradeRules>> = {
  consul: {
    ...CONSUL_AND_NOMAD,
    reportsSuffixes: false,
    checkCluster: checkMigration('consul operator autopilot'),
    snapshotFormat: 'consul-archive',
    conditions: CONDITIONS.consul,
    checkVersionChange: (step) => [
      ...refuseDowngrade(step),
      ...judgeConsulStep(step),
      ...refuseWithdrawn(CONSUL_WITHDRAWN, step),
    ],
  },
  nomad: {
    ...CONSUL_AND_NOMAD,
    reportsSuffixes: true,
    checkCluster: checkMigration('nomad operator autopilot'),
    snapshotFormat: 'nomad-archive',
    conditions: CONDITIONS.nomad,
    checkVersionChange: (step) => [
      ...refuseDowngrade(step),
      ...refuseLongStep(NOMAD, step),
      ...refuseWithdrawn(NOMAD_WITHDRAWN, step),
    ],
  },
  vault: {
    // Vault still reports a node as healthy for a little over 10 s after it has stopped or was sealed.
    stableMs: 15_000,
    stopsAfterHandover: false,
    startsSealed: true,
    reportsSuffixes: false,
    snapshotFormat: 'vault-archive',
    conditions: CONDITIONS.vault,
    wayToReturn: () => ({ by: 'rebuild' }),
    checkVersionChange: refuseDowngrade,
    wayBack: (_step, upgraded, members) =>
      upgraded < members
        ? openWayBack(`open until an upgraded node has been active: ${BY_REBUILD}`)
        : closedWayBack('closed once an upgraded node was active: then only a snapshot from before helps'),
    checkCluster: checkMigration('vault operator raft autopilot'),
  },
};

function judgeConsulStep({ from, to }: VersionStep): Obstacle[] {
  if (
    CONSUL_LONG_STEPS.some(([first, last, target]) => target === releaseOf(to) && isVersionBetween(from, first, last))
  )
    return [];
  const obstacles = refuseLongStep(CONSUL, { from, to });
  if (CONSUL_LONG_TERM[majorMinor(from)] !== majorMinor(to)) return obstacles;
  if (isEnterprise(to)) return [];
  return obstacles.map((each) => ({
    ...each,
    hint: `${each.hint}. Consul Enterprise may take this step: --to ${to}+ent`,
  }));
}

/**
 * In the Enterprise editions, autopilot withholds the vote from servers of a newer version until there are enough of
 * them to replace the old ones. An upgrade in place never has that many.
 */
function checkMigration(autopilot: string): (upgraded: UpgradedCluster) => Promise<Preflight> {
  const refuse = (message: string, hint: string): Preflight =>
    failedCheck('autopilot', { rule: 'upgrade-migration', message, hint, canLift: true });
  const disable = `${autopilot} set-config -disable-upgrade-migration=true`;
  return async ({ cluster, step: { from, to }, timeoutMs }) => {
    const migration = cluster.voteMigration?.();
    if (migration === undefined || releaseOf(from) === releaseOf(to)) return NOTHING_FOUND;
    const isKnown = isEnterprise(from) || (await migration.isEnterprise({ timeoutMs }));
    if (!(isKnown ?? isEnterprise(to))) return NOTHING_FOUND;
    try {
      if (!(await migration.isEnabled({ timeoutMs })))
        return passedCheck('autopilot', true, 'upgrade migration is off');
    } catch (error) {
      if (!(error instanceof InspectorError) || isTransient(error)) throw error;
      const message = `it is not known whether upgrade migration is off (${error.message})`;
      if (isDenied(error)) return refuse(message, error.hint);
      return isKnown === true ? refuse(message, `Switch it off: ${disable}`) : passedCheck('autopilot', null, message);
    }
    return refuse(
      'automated upgrade migration is on, so an upgrade in place can lose the quorum',
      `Switch it off for the upgrade: ${disable}`,
    );
  };
}
