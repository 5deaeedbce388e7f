// Lists the conditions of each release line that an upgrade enters, and checks those that can be read.
import {
  type Condition,
  failedCheck,
  joinPreflights,
  passedCheck,
  type Preflight,
  type UpgradedCluster,
  type VersionStep,
} from '../../live/upgrade-rules.ts';
import { listUnread } from '../../model/host-rules.ts';
import { showList } from '../../model/measure-words.ts';
import { compareVersions, parseVersion, releaseOf } from '../../model/version.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { upgradeRules } from './version-rules.ts';

/** The settings with which the servers start next, by the names of their hosts. */
export type SettingsOnHosts = ReadonlyMap<string, ReadonlyMap<string, string>>;

type Subject = VersionStep & { readonly kind: string; readonly fork?: string | undefined };

export function settingsOf(servers: readonly Pick<HostServer, 'host' | 'settings' | 'nextStart'>[]): SettingsOnHosts {
  return new Map(servers.map(({ host, settings, nextStart }) => [host.name, nextStart?.settings ?? settings]));
}

function listConditions({ kind, fork, from, to }: Subject): Condition[] {
  if (parseVersion(from) === null || parseVersion(to) === null) return [];
  const isEntered = (line: string): boolean =>
    compareVersions(releaseOf(from), line) < 0 && compareVersions(line, releaseOf(to)) <= 0;
  return upgradeRules(kind).conditions.filter((each) => each.fork === fork && isEntered(each.line));
}

export async function checkConditions(
  upgraded: UpgradedCluster,
  settings: SettingsOnHosts = new Map(),
): Promise<Preflight> {
  const { cluster, list, step } = upgraded;
  const check = async (condition: Condition): Promise<Preflight> => {
    if (condition.isMetBy === undefined) return report(condition, (await condition.ask?.(upgraded)) ?? null);
    const found = readSettings(condition, settings);
    return report(condition, found === true && settings.size < list.members.length ? null : found);
  };
  const conditions = listConditions({ ...step, kind: cluster.kind, fork: list.fork });
  return joinPreflights(...(await Promise.all(conditions.map(check))));
}

/** Checks only the conditions on settings, as after a hook that may have changed them. */
export function checkSettings(subject: Subject, settings: SettingsOnHosts): Preflight {
  return joinPreflights(...listConditions(subject).map((each) => report(each, readSettings(each, settings))));
}

/** Settings that were not read whole prove nothing either way. */
function readSettings({ isMetBy }: Condition, settings: SettingsOnHosts): true | string | null {
  const whole = [...settings].filter(([, each]) => listUnread(each).length === 0);
  const unfit = whole.filter(([, each]) => isMetBy?.(each) === false).map(([host]) => host);
  if (unfit.length > 0) return `the settings on ${showList(unfit)} are not ready for that`;
  return isMetBy === undefined || whole.length < settings.size ? null : true;
}

function report({ name, line, effect, advice, isMetBy }: Condition, found: true | string | null): Preflight {
  if (found === true) return passedCheck(name, true, `ready for ${line}`);
  if (found === null) return passedCheck(name, null, `not checked: ${line} ${effect}. ${advice}`);
  const message = `${line} ${effect}, and ${found}`;
  const obstacle = { rule: 'precondition-unmet', message, hint: advice, canLift: true } as const;
  return failedCheck(name, isMetBy === undefined ? obstacle : { ...obstacle, isOfSettings: true });
}
