import { isAboutCluster } from '../../cluster/changes.ts';
import { type MemberList, memberOf } from '../../live/member-list.ts';
import { type Command, command, type ConnectionFlags, placeholder } from '../../model/command.ts';
import type { Records } from '../../operations/change/records.ts';
import { listFaulty } from './upgrade-journal.ts';
import { recordedEvents, recordedPlan } from './upgrade-record.ts';

/**
 * The previews that finish what the last upgrade has left, or null if it has left nothing. They ask for the commands with
 * which it was begun, so that none gets past its check. Once a member has failed, the way back comes first.
 */
export function listWaysOn(records: Records, list: MemberList, connection: ConnectionFlags): Command[] | null {
  const { upgrade } = records.found;
  const recorded = upgrade !== undefined && isAboutCluster(upgrade, list) ? recordedPlan(upgrade) : null;
  if (upgrade === undefined || recorded === null) return null;
  const { plan, commands } = recorded;
  const versions = new Set(list.members.flatMap(({ version }) => version ?? []));
  if (!upgrade.isOpen && (versions.size < 2 || !versions.has(plan.from) || !versions.has(plan.to))) return null;
  const given = (flag: (typeof commands)[number]) => (commands.includes(flag) ? placeholder('command') : undefined);
  const flags = { 'hook-prepare': given('hook-prepare'), 'hook-restart': given('hook-restart'), ...connection };
  const back = command('upgrade abort', [], { 'roll-back': true, ...flags });
  if (plan.rollBack !== undefined) return [back];
  const onward = command('upgrade run', [], {
    to: upgrade.isOpen ? undefined : plan.to,
    check: given('check'),
    ...flags,
  });
  const hasFailed = listFaulty(plan, recordedEvents(records)).some((id) => memberOf(list, id) !== undefined);
  return hasFailed ? [back, onward] : [onward];
}
