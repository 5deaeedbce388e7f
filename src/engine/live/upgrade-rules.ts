import type { RuleId } from '../errors.ts';
import type { CheckLine } from '../model/check-line.ts';
import type { SnapshotFileReport } from '../model/snapshot-file.ts';
import { compareVersions, parseVersion } from '../model/version.ts';
import type { LiveCluster } from './cluster.ts';

export interface VersionStep {
  readonly from: string;
  readonly to: string;
}

/** A reason to refuse an upgrade. */
export interface Obstacle {
  readonly rule: RuleId;
  readonly message: string;
  readonly hint: string;
  /** Whether the rule can be overridden. */
  readonly canLift: boolean;
}

/** The checks that were made before an upgrade, and the obstacles that they found. */
export interface Preflight {
  readonly checks: readonly CheckLine[];
  readonly obstacles: readonly Obstacle[];
}

/** Whether the old version can be installed again, and how. */
export interface WayBack {
  /** True when only a snapshot from before the upgrade brings the old version back. */
  readonly isClosed: boolean;
  readonly explanation: string;
}

/** What a rolling upgrade has to know about a product. */
export interface UpgradeRules {
  /** How long all members must be healthy before the next one is stopped. */
  readonly stableMs: number;
  /** True if an old leader is stopped without that wait, once it has handed over and the others are healthy. */
  readonly stopsAfterHandover: boolean;
  /** The format that `snapshot save` writes. */
  readonly snapshotFormat: SnapshotFileReport['format'];
  /**
   * Returns the reasons against going from one valid version to another.
   * @param worksAs The newest protocol or storage version that any member still uses, or null if that is unknown.
   */
  checkVersionChange(step: VersionStep, worksAs: string | null): Obstacle[];
  /** Returns how to roll back an upgrade once `upgraded` of the `members` run the new version. */
  wayBack(step: VersionStep, upgraded: number, members: number): WayBack;
  /** Further checks of a cluster that has a leader, or null if the product needs none. */
  readonly checkCluster: ((cluster: LiveCluster, step: VersionStep, timeoutMs: number) => Promise<Preflight>) | null;
}

/** Releases that harmed clusters, each with the release to use instead and the harm. */
export type WithdrawnReleases = Readonly<Record<string, readonly [fixedIn: string, harm: string]>>;

export function refuseDowngrade({ from, to }: VersionStep): Obstacle[] {
  if (compareVersions(to, from) >= 0) return [];
  const message = `${to} is older than the running version ${from}`;
  return [{ rule: 'version-older', message, hint: 'To go back, restore a snapshot of that version', canLift: false }];
}

/** Refuses a step to another major version, or over more than `maxMinors` minor versions. */
export function refuseLongStep(product: string, { from, to }: VersionStep, maxMinors: number): Obstacle[] {
  const [[major, minor], wanted] = [parseVersion(from) ?? [0, 0], parseVersion(to) ?? [0, 0]];
  if (wanted[0] === major && wanted[1] - minor <= maxMinors) return [];
  const pace = maxMinors === 1 ? 'one minor version' : `at most ${maxMinors} minor versions`;
  const message = `${from} to ${to} skips versions; ${product} is upgraded ${pace} at a time`;
  return [{ rule: 'version-skipped', message, hint: `Upgrade to ${major}.${minor + maxMinors} first`, canLift: false }];
}

export function refuseWithdrawn(releases: WithdrawnReleases, { to }: VersionStep): Obstacle[] {
  const [fixedIn, harm] = releases[to] ?? [];
  if (fixedIn === undefined) return [];
  const message = `${to} was withdrawn: ${harm}`;
  return [{ rule: 'bad-release', message, hint: `Use ${fixedIn} or newer`, canLift: true }];
}

export function openWayBack(explanation: string): WayBack {
  return { isClosed: false, explanation };
}

export function closedWayBack(explanation: string): WayBack {
  return { isClosed: true, explanation };
}
