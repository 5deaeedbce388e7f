import { RefusedError } from '../../errors.ts';
import type { ClusterKind } from '../../live/cluster.ts';
import {
  type Obstacle,
  openWayBack,
  type UpgradeRules,
  type VersionStep,
  type WayBack,
} from '../../live/upgrade-rules.ts';
import { compareVersions, parseVersion, releaseOf } from '../../model/version.ts';
import { productNamed } from '../../products/index.ts';

/** @throws {RefusedError} `not-supported`, for a product without upgrade rules. */
export function upgradeRules(kind: ClusterKind): UpgradeRules {
  const { upgrade, title } = productNamed(kind);
  if (upgrade !== null) return upgrade;
  throw new RefusedError(
    'not-supported',
    `this tool cannot upgrade ${title}`,
    'Follow the upgrade guide of the product',
  );
}

/** Returns `to` in place of a reported version that cannot be told from it, because the product drops suffixes. */
export function asPlanned(kind: ClusterKind, reported: string, to: string): string {
  return productNamed(kind).upgrade?.reportsSuffixes === false && reported === releaseOf(to) ? to : reported;
}

/** Whether a member runs the target version. Two builds or editions with the same numbers are told apart by their text. */
export function isTargetVersion(reported: string, { kind, from, to }: VersionStep & { kind: ClusterKind }): boolean {
  const version = asPlanned(kind, reported, to);
  return compareVersions(from, to) === 0 ? version === to : compareVersions(version, to) === 0;
}

/**
 * Returns the reasons against going from one version of a product to another.
 * @param worksAs The newest protocol or storage version that any member still uses, or null if that is unknown.
 */
export function checkVersionChange(
  kind: ClusterKind,
  from: string,
  to: string,
  worksAs: string | null = null,
): Obstacle[] {
  if (parseVersion(from) === null || parseVersion(to) === null) return [];
  return productNamed(kind).upgrade?.checkVersionChange({ from, to }, worksAs) ?? [];
}

/** Returns how to roll back to the old version once `upgraded` of the `members` run the new one. */
export function judgeWayBack(kind: ClusterKind, from: string, to: string, upgraded: number, members: number): WayBack {
  if (from === to) return openWayBack('open: the version stays the same, and changed settings can be put back');
  if (compareVersions(to, from) < 0) return openWayBack(`open: upgrade to ${from} again, at any time`);
  return upgradeRules(kind).wayBack({ from, to }, upgraded, members);
}
