type Version = readonly [major: number, minor: number, patch: number];

/** A full version, as an upgrade needs it: `3.5.16`, `1.15.2+ent`, `0.1.0+5f2c91d0`. */
export const FULL_VERSION = /^\d+\.\d+\.\d+(?:[+-][\w.+-]+)?$/;

/** Reads the numbers and ignores the rest, because servers report versions such as `v1.8.7`, `1.8.7:` and `1.15.2+ent`. */
export function parseVersion(text: string): Version | null {
  const [, major, minor, patch = '0'] = /^v?(\d+)\.(\d+)(?:\.(\d+))?/.exec(text) ?? [];
  return major === undefined || minor === undefined ? null : [Number(major), Number(minor), Number(patch)];
}

const STAGES = ['alpha', 'beta', 'rc'];

/** Orders `-alpha.1`, `-beta2` and `-rc.1` before the release. Editions and builds, such as `+ent`, are equal. */
function stageOf(text: string): readonly [stage: number, count: number] {
  const [, stage, count = '0'] = /^v?[\d.]+-(alpha|beta|rc)[.-]?(\d+)?/.exec(text) ?? [];
  return stage === undefined ? [STAGES.length, 0] : [STAGES.indexOf(stage), Number(count)];
}

export function compareVersions(a: string, b: string): number {
  const [left, right] = [parseVersion(a) ?? [0, 0, 0], parseVersion(b) ?? [0, 0, 0]];
  const [early, late] = [stageOf(a), stageOf(b)];
  return left[0] - right[0] || left[1] - right[1] || left[2] - right[2] || early[0] - late[0] || early[1] - late[1];
}

/** Returns `2.0.0` for `2.0.0-rc.1+ent`. */
export function releaseOf(version: string): string {
  return parseVersion(version)?.join('.') ?? version;
}

/** Both ends are included, with their candidates. */
export function isVersionBetween(version: string, first: string, last: string): boolean {
  return compareVersions(releaseOf(version), first) >= 0 && compareVersions(version, last) <= 0;
}

/** Returns `3.5` for `3.5.16`. */
export function majorMinor(version: string): string {
  return (parseVersion(version) ?? [0, 0]).slice(0, 2).join('.');
}
