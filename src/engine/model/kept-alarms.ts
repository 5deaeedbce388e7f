import { type Finding, finding } from './finding.ts';

/** What has to be true before an etcd alarm is disarmed. */
const REMEDIES: Readonly<Record<string, string>> = {
  NOSPACE: 'compact and defragment the database or raise --quota-backend-bytes',
  CORRUPT: 'check that it holds the data that you expect',
};

/** Warnings about the alarms that a recovered or restored etcd member starts with, whichever member raised them. */
export function keptAlarmFindings(alarms: readonly string[] = []): Finding[] {
  return alarms.map((alarm) =>
    finding('alarm-kept', 'warn', `the alarm ${alarm} stays raised, so the member will refuse writes`, {
      fix:
        `After you have started it, ${REMEDIES[alarm] ?? 'remove the cause'}. Then run "etcdctl alarm disarm" ` +
        'on its host, which also clears the alarms of removed members',
    }),
  );
}
