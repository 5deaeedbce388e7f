import type { CheckLine } from '../model/check-line.ts';
import { type MemberList, nameOf, toleranceOf } from './member-list.ts';

/** The health checks that every command makes before it changes a cluster. `ok: null` is a warning. */
export function clusterChecks(list: MemberList): CheckLine[] {
  const leader = list.leader === null ? null : nameOf(list, list.leader);
  const down = list.members.filter(({ healthy }) => !healthy).map(({ id }) => nameOf(list, id));
  const { voters, failuresTolerated } = toleranceOf(list.members);
  const alarms = list.alarms ?? [];
  return [
    {
      name: 'leader',
      ok: leader !== null,
      detail: leader === null ? 'there is no leader' : `${leader} leads, term ${list.term}`,
    },
    {
      name: 'members',
      ok: down.length === 0,
      detail: down.length === 0 ? 'all are healthy' : `${down.join(', ')} down`,
    },
    {
      name: 'margin',
      ok: failuresTolerated > 0 ? true : null,
      detail: `${voters} ${voters === 1 ? 'voter' : 'voters'}, ${failuresTolerated || 'none'} may fail`,
    },
    { name: 'alarms', ok: alarms.length === 0, detail: alarms.length === 0 ? 'none' : alarms.join('; ') },
  ];
}
