import type { RuleId } from '../errors.ts';
import type { CheckLine } from '../model/check-line.ts';
import type { SnapshotFileReport } from '../model/snapshot-file.ts';
import { compareVersions, majorMinor, releaseOf } from '../model/version.ts';
import type { LiveCluster } from './cluster.ts';
import type { MemberList } from './member-list.ts';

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
  /** Set if a change of the settings removes it, which the operator's hook may make. */
  readonly isOfSettings?: true;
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

/** What has to hold before a cluster enters a release line. */
export interface Condition {
  readonly name: string;
  /** The first `major.minor` that needs it, or the first release if that is a patch. */
  readonly line: string;
  /** Set if it applies to this fork, and not to the product itself. */
  readonly fork?: string;
  /** What happens if it does not hold, and what to do about it. */
  readonly effect: string;
  readonly advice: string;
  /** Whether the settings with which a server starts next meet it. */
  readonly isMetBy?: (settings: ReadonlyMap<string, string>) => boolean;
  /** Returns true if it holds, what breaks it, or null if the cluster does not tell. */
  readonly ask?: (upgraded: UpgradedCluster) => Promise<true | string | null>;
}

/** How the members that have run a new version return to the old one. */
export type WayToReturn =
  /** `restart`: on their own data. `rebuild`: without it, from a leader that has the old version. */
  | { readonly by: 'restart' | 'rebuild' }
  /** `advice` names another way than the restore of a snapshot. */
  | { readonly by: 'restore'; readonly reason: string; readonly advice: string };

/** What a rolling upgrade has to know about a product. */
export interface UpgradeRules {
  /** How long all members must be healthy before the next one is stopped, after trouble that nothing explains. */
  readonly stableMs: number;
  /** True if a server may need keys after each start. */
  readonly startsSealed?: boolean;
  /** True if an old leader is stopped without that wait, once it has handed over and the others are healthy. */
  readonly stopsAfterHandover: boolean;
  /** False if the servers report `2.0.0` for `2.0.0-rc.1` and for `2.0.0+ent` too. */
  readonly reportsSuffixes: boolean;
  /** The format that `snapshot save` writes. */
  readonly snapshotFormat: SnapshotFileReport['format'];
  /**
   * Returns the reasons against going from one valid version to another.
   * @param worksAs The newest protocol or storage version that any member still uses, or null if that is unknown.
   */
  checkVersionChange(step: VersionStep, worksAs: string | null): Obstacle[];
  /** Returns how to roll back an upgrade once `upgraded` of the `members` run the new version. */
  wayBack(step: VersionStep, upgraded: number, members: number): WayBack;
  /** @param worksAs The version at which the cluster still operates, or null if that is unknown. */
  wayToReturn(step: VersionStep, worksAs: string | null): WayToReturn;
  readonly conditions: readonly Condition[];
  /** Finds the flags of a server's next start that the new version does not have. */
  checkFlags?(step: VersionStep, host: string, flags: readonly string[]): Obstacle[];
  /** Further checks of a cluster that has a leader, or null if the product needs none. */
  readonly checkCluster: ((upgraded: UpgradedCluster) => Promise<Preflight>) | null;
}

export interface UpgradedCluster {
  readonly cluster: LiveCluster;
  readonly list: MemberList;
  readonly step: VersionStep;
  readonly timeoutMs: number;
}

export const NOTHING_FOUND: Preflight = { checks: [], obstacles: [] };

export function passedCheck(name: string, ok: true | null, detail: string): Preflight {
  return { checks: [{ name, ok, detail }], obstacles: [] };
}

export function failedCheck(name: string, obstacle: Obstacle): Preflight {
  return { checks: [{ name, ok: false, detail: obstacle.message }], obstacles: [obstacle] };
}

export function joinPreflights(...all: readonly Preflight[]): Preflight {
  return { checks: all.flatMap(({ checks }) => checks), obstacles: all.flatMap(({ obstacles }) => obstacles) };
}

/** The releases of a product, and how far one upgrade may go. */
export interface ReleaseLines {
  readonly product: string;
  /** Every `major.minor` that was released, oldest first. */
  readonly lines: readonly string[];
  readonly maxSteps: number;
}

/** Releases that harmed clusters, each with the release to use instead and the harm. */
export type WithdrawnReleases = Readonly<Record<string, readonly [fixedIn: string, harm: string]>>;

export function refuseDowngrade({ from, to }: VersionStep): Obstacle[] {
  if (compareVersions(to, from) >= 0) return [];
  const message = `${to} is older than the running version ${from}`;
  return [{ rule: 'version-older', message, hint: 'To go back, restore a snapshot of that version', canLift: false }];
}

/**
 * Refuses a step over more release lines than the product allows. A line that is not in the list may be newer than this
 * tool, so the operator can lift that refusal, unless the known lines already make the step too long.
 */
export function refuseLongStep({ product, lines, maxSteps }: ReleaseLines, { from, to }: VersionStep): Obstacle[] {
  const [first, last] = [majorMinor(from), majorMinor(to)];
  if (compareVersions(first, last) >= 0) return [];
  const skipped = lines.filter((line) => compareVersions(first, line) < 0 && compareVersions(line, last) < 0);
  const furthest = skipped[maxSteps - 1];
  const pace = maxSteps === 1 ? 'one minor version' : `at most ${maxSteps} minor versions`;
  const rule = 'version-skipped';
  if (furthest !== undefined) {
    const message = `${from} to ${to} skips versions; ${product} is upgraded ${pace} at a time`;
    return [{ rule, message, hint: `Upgrade to ${furthest} first`, canLift: false }];
  }
  const unknown = [last, first].find((line) => !lines.includes(line));
  if (unknown === undefined) return [];
  const message = `${from} to ${to} may skip versions: this tool knows ${product} up to ${lines.at(-1)}, and no ${unknown}`;
  return [{ rule, message, hint: 'Check the version, and that its upgrade guide allows this step', canLift: true }];
}

export function refuseWithdrawn(releases: WithdrawnReleases, { to }: VersionStep): Obstacle[] {
  const [fixedIn, harm] = releases[releaseOf(to)] ?? [];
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
