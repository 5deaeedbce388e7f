import { finding, type Finding } from '../../../model/finding.ts';
import type { DbAlarm } from './db/index.ts';

/** Alarms stay in the db until they are disarmed, and are the same on every member. */
export function alarmFindings(
  alarms: readonly DbAlarm[],
  file: string | null,
  nameOf: (id: string) => string | null,
): Finding[] {
  return alarms.map(({ memberId, alarm }) => {
    const who = memberId === '0' ? '' : ` for ${nameOf(memberId) ?? memberId}`;
    const message = `the alarm ${alarm} is raised${who}: the cluster takes no writes`;
    if (alarm === 'CORRUPT') {
      const fix =
        'The members hold different data: find out which is right before you use any of them (`recover compare`)';
      return finding('alarm-corrupt', 'error', message, { file, fix });
    }
    const fix =
      alarm === 'NOSPACE'
        ? 'Compact and defragment or raise --quota-backend-bytes, then `etcdctl alarm disarm`'
        : 'See `etcdctl alarm list`';
    return finding(alarm === 'NOSPACE' ? 'alarm-nospace' : 'alarm-raised', 'warn', message, { file, fix });
  });
}
