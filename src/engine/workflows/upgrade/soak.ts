// How long a restarted member is watched before the next one follows.
import { showDuration } from '../../model/measure-words.ts';
import type { UpgradeEvent } from './upgrade-journal.ts';
import type { UpgradePlan } from './upgrade-plan.ts';
import { upgradeRules } from './version-rules.ts';

type Soaked = Pick<UpgradePlan, 'from' | 'to' | 'soakMs' | 'rollBack'>;

const UPGRADE_MS = 120_000;
const RESTART_MS = 15_000;

/** The soak of the first member. A rollback returns to what has run before, and needs none. */
export function firstSoakMs({ from, to, soakMs, rollBack }: Soaked): number {
  return soakMs ?? (rollBack !== undefined ? 0 : from === to ? RESTART_MS : UPGRADE_MS);
}

/** The soak of the member that is next. A member is recorded as upgraded only once its soak has ended. */
export function nextSoakMs(plan: Soaked, events: readonly UpgradeEvent[]): number {
  return events.some(({ event }) => event === 'upgraded') ? (plan.soakMs ?? 0) : firstSoakMs(plan);
}

/**
 * The soak that a member needs for its own settings, about which the first member shows nothing.
 * @param edited The files of its settings that are newer than its process, or null if that cannot be seen.
 */
export function settingsSoakMs(
  plan: Soaked & Pick<UpgradePlan, 'kind' | 'hookRestart'>,
  edited: readonly string[] | null,
): number {
  if (plan.soakMs !== undefined || plan.rollBack !== undefined) return 0;
  if (edited !== null && edited.length > 0) return RESTART_MS;
  // A restart command may change them itself.
  return edited === null || plan.hookRestart !== null ? upgradeRules(plan.kind).stableMs : 0;
}

/** Null if there is none. */
export function describeSoak(plan: Soaked): string | null {
  const who = plan.soakMs === undefined ? 'the first member' : 'each member';
  return firstSoakMs(plan) === 0 ? null : `${showDuration(firstSoakMs(plan))} for ${who}`;
}
