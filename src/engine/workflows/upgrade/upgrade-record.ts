// The plan and the journal of an upgrade are also in its record, so that it can be continued from another directory.
import { z } from 'zod';
import type { ChangeRecord } from '../../model/change-record.ts';
import { tryParseJson } from '../../model/is-record.ts';
import type { Intent } from '../../operations/change/change.ts';
import type { Records } from '../../operations/change/records.ts';
import type { UpgradeEvent } from './upgrade-journal.ts';
import { UPGRADE_PLAN, type UpgradePlan } from './upgrade-plan.ts';

const EVENTS = z.array(
  z.object({
    planId: z.string(),
    at: z.iso.datetime(),
    event: z.enum(['run', 'restart', 'stopped', 'upgraded', 'hand-over', 'failed', 'aborted']),
    member: z.string().exactOptional(),
    gapMs: z.number().exactOptional(),
    isObserved: z.boolean().exactOptional(),
  }),
);

/** @param events The journal, which goes on growing. */
export function describeUpgrade(plan: UpgradePlan, events: readonly UpgradeEvent[]): Intent {
  const { planId, kind, from, to, members, hookRestart } = plan;
  // A restart command may hold secrets, and so may its output. Nobody must run one that a host has supplied.
  const shared = hookRestart === null && { plan: JSON.stringify({ ...plan, connection: {}, snapshot: null }) };
  const journal = (): string => JSON.stringify(events.map(({ detail: _detail, ...event }) => event));
  return {
    id: planId,
    command: 'upgrade run',
    intent: from === to ? `restart ${kind} ${to}` : `upgrade ${kind} from ${from} to ${to}`,
    members: members.map(({ id }) => id),
    voters: null,
    update: () => ({ files: { ...shared, journal: journal() } }),
  };
}

/** The events that a run from another directory has recorded, and that this journal lacks. */
export function findMissingEvents({ found }: Records, planId: string, own: readonly UpgradeEvent[]): UpgradeEvent[] {
  const record = found.upgrade;
  // A new copy of a plan that was finished begins again.
  if (record?.id !== planId || (!record.isOpen && own.length === 0)) return [];
  const recorded = EVENTS.safeParse(tryParseJson(record.files['journal'] ?? '')).data ?? [];
  return recorded.filter((line) => !own.some(({ at, event }) => at === line.at && event === line.event));
}

/** Null if the record has no plan, because that has a restart command. */
export function recordedPlan({ files }: ChangeRecord): UpgradePlan | null {
  const plan = UPGRADE_PLAN.safeParse(tryParseJson(files['plan'] ?? '')).data;
  return plan === undefined || plan.hookRestart !== null ? null : { ...plan, connection: {}, snapshot: null };
}
