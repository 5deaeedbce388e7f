import {
  closedWayBack,
  openWayBack,
  refuseDowngrade,
  refuseLongStep,
  refuseWithdrawn,
  type UpgradeRules,
  type VersionStep,
  type WithdrawnReleases,
} from '../../live/upgrade-rules.ts';
import { isVersionBetween } from '../../model/version.ts';
import type { HashicorpKind } from './live/api.ts';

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

const CONSUL_AND_NOMAD: Omit<UpgradeRules, 'snapshotFormat' | 'checkVersionChange'> = {
  // Matches the time that Autopilot waits before it considers a server stable.
  stableMs: 10_000,
  // An old server receives what the new leader writes, and older releases crash on entries that they do not know.
  stopsAfterHandover: true,
  wayBack: (_step, upgraded) =>
    openWayBack(
      upgraded === 0 ? 'open: nothing was upgraded yet' : 'not promised by the product: keep a snapshot from before',
    ),
  checkCluster: null,
};

export const upgrade: Readonly<Record<HashicorpKind, UpgradeRules>> = {
  consul: {
    ...CONSUL_AND_NOMAD,
    snapshotFormat: 'consul-archive',
    checkVersionChange: (step) => [
      ...refuseDowngrade(step),
      ...(isDocumentedLongStep(step) ? [] : refuseLongStep('consul', step, 2)),
      ...refuseWithdrawn(CONSUL_WITHDRAWN, step),
    ],
  },
  nomad: {
    ...CONSUL_AND_NOMAD,
    snapshotFormat: 'nomad-archive',
    checkVersionChange: (step) => [
      ...refuseDowngrade(step),
      ...refuseLongStep('nomad', step, 2),
      ...refuseWithdrawn(NOMAD_WITHDRAWN, step),
    ],
  },
  vault: {
    // Vault still reports a node as healthy for a little over 10 s after it has stopped or was sealed.
    stableMs: 15_000,
    stopsAfterHandover: false,
    snapshotFormat: 'vault-archive',
    checkVersionChange: refuseDowngrade,
    wayBack: ({ from }, upgraded) =>
      upgraded === 0
        ? openWayBack(`open until an upgraded node is active: install ${from} again and restart`)
        : closedWayBack('closed once an upgraded node was active: then only a snapshot from before helps'),
    checkCluster: null,
  },
};

function isDocumentedLongStep({ from, to }: VersionStep): boolean {
  return CONSUL_LONG_STEPS.some(([first, last, target]) => target === to && isVersionBetween(from, first, last));
}
