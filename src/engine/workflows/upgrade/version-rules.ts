import type { ClusterKind } from '../../live/cluster.ts';
import type { RuleId } from '../../errors.ts';

/** Why a step from one version to another is not taken. */
export interface Obstacle {
  readonly rule: RuleId;
  readonly message: string;
  readonly hint: string;
  /** Whether `--override` lifts it. */
  readonly canLift: boolean;
}

type Version = readonly [major: number, minor: number, patch: number];

/** Versions are compared by numbers: `v1.8.7`, `1.8.7:` and `1.15.2+ent` are what servers call themselves. */
export function versionOf(text: string): Version | null {
  const [, major, minor, patch = '0'] = /^v?(\d+)\.(\d+)(?:\.(\d+))?/.exec(text) ?? [];
  return major === undefined || minor === undefined ? null : [Number(major), Number(minor), Number(patch)];
}

export function compareVersions(a: string, b: string): number {
  const [left, right] = [versionOf(a) ?? [0, 0, 0], versionOf(b) ?? [0, 0, 0]];
  return left[0] - right[0] || left[1] - right[1] || left[2] - right[2];
}

/** A whole version, as an upgrade needs it: `3.5.16`, `1.15.2+ent`, `0.1.0+5f2c91d0`. */
export const WHOLE_VERSION = /^\d+\.\d+\.\d+(?:[+-][\w.+-]+)?$/;

/**
 * Whether a member that reports `version` runs the wanted one. Of two builds or editions with the same numbers the whole
 * text tells which is which.
 */
export function isWanted(version: string, { from, to }: { readonly from: string; readonly to: string }): boolean {
  return compareVersions(from, to) === 0 ? version === to : compareVersions(version, to) === 0;
}

/** `3.5` of `3.5.16`. */
export function minorOf(version: string): string {
  return (versionOf(version) ?? [0, 0]).slice(0, 2).join('.');
}

/** Longest step in minor versions; null: as far as wanted. */
const MOST_MINORS: Readonly<Record<ClusterKind, number | null>> = {
  etcd: 1,
  consul: 2,
  nomad: 2,
  vault: null,
  native: null,
};

/** Longer steps that have a page of their own in the upgrade guide: from, up to, target. */
const LONG_STEPS: Readonly<Partial<Record<ClusterKind, readonly (readonly [string, string, string])[]>>> = {
  consul: [
    ['0.8.5', '1.2.3', '1.2.4'],
    ['1.2.4', '1.6.9', '1.6.10'],
    ['1.6.9', '1.8.18', '1.8.19'],
    ['1.8.0', '1.9.17', '1.10.12'],
  ],
};

/** Patch levels that every member needs before the step, and what the older ones do. */
const PATCH_BEFORE: Readonly<Partial<Record<ClusterKind, Readonly<Record<string, readonly [string, string]>>>>> = {
  etcd: {
    '3.6': ['3.5.32', 'earlier ones leave members in the database that 3.6 counts again'],
    '3.7': ['3.6.11', 'the upgrade guide asks for it'],
  },
};

/** Releases that harmed clusters, and what to take instead. */
const WITHDRAWN: Readonly<Partial<Record<ClusterKind, Readonly<Record<string, readonly [string, string]>>>>> = {
  etcd: {
    '3.5.0': ['3.5.3', 'it can lose consistency after a crash'],
    '3.5.1': ['3.5.3', 'it can lose consistency after a crash'],
    '3.5.2': ['3.5.3', 'it can lose consistency after a crash'],
  },
  consul: {
    '1.13.0': ['1.13.1', 'it cannot restore older state that holds mesh proxies'],
    '1.15.0': ['1.15.2', 'it loses mesh certificates after 72 h'],
    '1.15.1': ['1.15.2', 'it loses mesh certificates after 72 h'],
  },
  nomad: {
    '1.4.0': ['1.4.1', 'as leader it makes older servers panic'],
    '1.7.0': ['1.7.1', 'a change of leaders breaks its keyring'],
    '1.9.2': ['1.9.3', 'it could drop all state'],
  },
};

/** Releases of etcd with authentication on that tell only users with the root role how a member stands. */
const TELLS_ROOT_ONLY = [
  ['3.5.28', '3.5.31'],
  ['3.6.9', '3.6.11'],
] as const;

export function tellsRootOnly(kind: ClusterKind, version: string): boolean {
  return (
    kind === 'etcd' &&
    TELLS_ROOT_ONLY.some(([first, last]) => compareVersions(version, first) >= 0 && compareVersions(version, last) <= 0)
  );
}

/**
 * Whether a cluster that runs `from` throughout can go back to `to` with its data: etcd, from 3.6 on, by one minor
 * version. `etcdctl downgrade enable` brings the data into the older form, then the servers are replaced one by one.
 */
function canStepBack(kind: ClusterKind, from: string, to: string): boolean {
  const [old, [major, minor]] = [versionOf(to) ?? [0, 0, 0], versionOf(from) ?? [0, 0, 0]];
  return kind === 'etcd' && old[0] === major && old[1] === minor - 1 && compareVersions(from, '3.6.0') >= 0;
}

/**
 * What stands between two versions of a product; nothing for a restart in the same version.
 * @param worksAs The newest version that any member still works as, whatever it runs; null: not known.
 */
export function judgeStep(kind: ClusterKind, from: string, to: string, worksAs: string | null = null): Obstacle[] {
  const [old, wanted] = [versionOf(from), versionOf(to)];
  if (old === null || wanted === null) return [];
  const found: Obstacle[] = [];
  const add = (rule: RuleId, message: string, hint: string, canLift = false): void =>
    void found.push({ rule, message, hint, canLift });
  const isBack = compareVersions(to, from) < 0 && (kind === 'etcd' ? minorOf(to) !== minorOf(from) : true);
  if (isBack && !canStepBack(kind, from, to))
    add('version-older', `${to} is older than ${from}, which runs`, 'To go back, restore a snapshot of that version');
  else if (isBack && (worksAs === null || minorOf(worksAs) !== minorOf(to)))
    add(
      'version-older',
      `${to} is older than ${from}, which runs, and does not start on its data`,
      `Have etcd prepare the data: etcdctl downgrade enable ${minorOf(to)}. Some seconds later, plan again`,
    );
  const most = MOST_MINORS[kind];
  const isLong = LONG_STEPS[kind]?.some(
    ([first, last, target]) => target === to && compareVersions(from, first) >= 0 && compareVersions(from, last) <= 0,
  );
  if (most !== null && isLong !== true && (wanted[0] !== old[0] || wanted[1] - old[1] > most)) {
    const next = `${old[0]}.${old[1] + most}`;
    const steps = most === 1 ? 'one minor version at a time' : `at most ${most} minor versions at a time`;
    add('version-skipped', `${from} to ${to} skips versions; ${kind} goes ${steps}`, `Upgrade to ${next} first`);
  }
  const [patch, why] = (minorOf(from) === minorOf(to) ? undefined : PATCH_BEFORE[kind]?.[minorOf(to)]) ?? [];
  if (patch !== undefined && compareVersions(from, patch) < 0 && minorOf(from) === minorOf(patch))
    add(
      'patch-too-old',
      `before ${minorOf(to)} every member needs ${patch}: ${why}`,
      `Upgrade to ${patch} first`,
      true,
    );
  const [better, harm] = WITHDRAWN[kind]?.[to] ?? [];
  if (better !== undefined) add('bad-release', `${to} was withdrawn: ${harm}`, `Take ${better} or newer`, true);
  return found;
}

/** Whether the old version can be installed again, and how. */
export interface WayBack {
  /** True when only a snapshot from before the upgrade brings the old version back. */
  readonly isClosed: boolean;
  readonly explanation: string;
}

/** The way back to the old version once `upgraded` of the `members` run the new one. */
export function judgeWayBack(kind: ClusterKind, from: string, to: string, upgraded: number, members: number): WayBack {
  const open = (explanation: string): WayBack => ({ isClosed: false, explanation });
  const closed = (explanation: string): WayBack => ({ isClosed: true, explanation });
  if (from === to) return open('not needed: the version stays the same');
  if (compareVersions(to, from) < 0) return open(`open: upgrade to ${from} again, at any time`);
  if (kind === 'native' || (kind === 'etcd' && minorOf(from) === minorOf(to)))
    return open(`open: install ${from} again and restart, at any time`);
  if (canStepBack(kind, to, from))
    return upgraded < members
      ? open(`open: install ${from} again and restart`)
      : open(`open: etcdctl downgrade enable ${minorOf(from)}, then upgrade plan --to ${from}`);
  if (kind === 'etcd')
    return upgraded < members
      ? open(`open until every member runs ${minorOf(to)}: install ${from} again and restart`)
      : closed(`closed: the cluster runs ${minorOf(to)}; only a snapshot from before brings ${minorOf(from)} back`);
  if (kind === 'vault')
    return upgraded === 0
      ? open(`open until an upgraded node is active: install ${from} again and restart`)
      : closed('closed once an upgraded node was active: then only a snapshot from before helps');
  return open(
    upgraded === 0 ? 'open: nothing was upgraded yet' : 'not promised by the product: keep a snapshot from before',
  );
}
