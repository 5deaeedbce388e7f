import { groupBy, maxOf } from '../../../model/collections.ts';
import { type Finding, finding } from '../../../model/finding.ts';
import { showTime } from '../../../model/measure-words.ts';
import { describeRange } from '../../../operations/replay/plan.ts';
import { recordName } from '../record.ts';
import { LOG } from '../segment.ts';
import { type Backup, type Catalog, type History, isFuture, type Timeline } from './types.ts';

type Facts = Omit<Catalog, 'findings'>;

const SAVE = 'Take a new snapshot with snapshot save --repo';
const KEPT = `Put the lost object back if you can. Otherwise take a new snapshot with snapshot save --repo, and then run snapshot prune with --remove-unexplained`;

export const REFUSED_CLUSTER =
  'If it has lost its data, restore it with recover run --repo. If you have restored it by other means, or it is to replace the old one, run snapshot save --repo once with --override other-cluster';

export function damageFinding(file: string, message: string): Finding {
  const fix = `${SAVE}. What does not depend on this object can still be restored`;
  return finding('repository-damaged', 'error', message, { file, fix });
}

function unexplained(file: string, message: string, severity: Finding['severity'] = 'error'): Finding {
  return finding('repository-unexplained', severity, message, { file, fix: KEPT });
}

export function listFindings(facts: Facts): Finding[] {
  const { contents, backups, timelines, strays, refusal } = facts;
  const rebuilt = backups.flatMap(({ defect, record }) => (defect === 'no-record' ? [recordName(record)] : []));
  const unreadable = new Set(contents.unreadable);
  return [
    ...contents.unreadable.map((name) => damageFinding(name, 'is not the record of a snapshot')),
    ...Array.from(contents.damaged, ([name, problem]) => damageFinding(name, problem)),
    ...rebuilt
      .filter((name) => !unreadable.has(name))
      .map((name) => unexplained(name, 'is missing, so the checksum of its snapshot is not known')),
    ...backups.flatMap(({ defect, record }) =>
      defect === 'no-object' || defect === 'wrong-size'
        ? [damageFinding(record.object, defect === 'no-object' ? 'is missing' : 'does not have its recorded size')]
        : [],
    ),
    // An interrupted upload leaves the same, so this is an error only while it may be the newest snapshot.
    ...strays.map((name) => unexplained(name, 'has no record', isSuperseded(name, facts) ? 'warn' : 'error')),
    ...timelines.flatMap(checkLogs),
    ...findWrongTimes(facts),
    ...backups.filter((backup) => isUndecided(backup, facts)).map(describeUnplaced),
    ...(refusal === null
      ? []
      : [
          finding(
            'cluster-refused',
            'warn',
            `backups stopped at ${showTime(refusal.refusedAt)}, because nothing showed that the cluster comes from the one in this repository`,
            {
              fix: REFUSED_CLUSTER,
            },
          ),
        ]),
  ];
}

/** Whether a snapshot with a record was stored after this one, and is not itself dated in the future. */
export function isSuperseded(name: string, { lastStored }: Facts): boolean {
  return lastStored > name;
}

/** Whether an unplaced snapshot may still hold the newest state, because its timeline has not passed it since. */
export function isUndecided({ record, timeline }: Backup, { timelines: [newest] }: Facts): boolean {
  if (record.unplacedAt === undefined || timeline !== newest?.number) return false;
  return newest.end.index <= record.unplacedAt || newest.end.index < record.index;
}

export function describeUnplaced({ record }: Pick<Backup, 'record'>): Finding {
  const message = `is at entry ${record.index}, and nothing shows that it continues the backups that reached entry ${record.unplacedAt}. It does not count as the newest state`;
  const fix = 'Its member was probably cut off and behind. To use it anyway, give this file to snapshot restore';
  return finding('snapshot-unplaced', 'warn', message, { file: record.object, fix });
}

function checkLogs({ backups, histories }: Timeline): Finding[] {
  const users = groupBy(backups, ({ history }) => history);
  const reached = maxOf(backups.flatMap(({ isUnplaced, lastIndex }) => (isUnplaced ? [] : lastIndex)));
  return histories.flatMap((log) => checkLog(log, users.get(log.history) ?? [], reached));
}

/** @param reached The last entry of the timeline that can be restored. */
function checkLog({ history, spans, orphaned, end }: History, users: readonly Backup[], reached: number): Finding[] {
  const file = `${LOG}/${history}`;
  const gaps = new Set(users.flatMap(({ lastIndex, shippedTo }) => (lastIndex < shippedTo ? [lastIndex + 1] : [])));
  const isLost = spans.length === 0 && reached < end.index;
  return [
    ...(orphaned === null
      ? []
      : [unexplained(file, `holds ${describeRange(orphaned)} without a snapshot before them`)]),
    ...(isLost ? [damageFinding(file, `is missing, although it was shipped up to entry ${end.index}`)] : []),
    ...Array.from(gaps, (index) => damageFinding(file, `the segment with entry ${index} is missing`)),
  ];
}

function findWrongTimes({ backups, timelines, nowMs }: Facts): Finding[] {
  const times = [
    ...backups.map(({ record }) => ({ file: record.object, atMs: Date.parse(record.takenAt) })),
    ...timelines
      .flatMap(({ histories }) => histories)
      .filter(({ spans }) => spans.length > 0)
      .map(({ history, spans, end }) => ({
        file: `${LOG}/${history}`,
        atMs: maxOf([end, ...spans].map(({ atMs }) => atMs)),
      })),
  ];
  const fix = 'Check the clock of this machine and of the one that wrote it. Choose a state with --until, not --before';
  return times
    .filter(({ atMs }) => isFuture(atMs, nowMs))
    .map(({ file, atMs }) =>
      finding('time-in-future', 'warn', `is dated ${showTime(atMs)}, which is in the future`, { file, fix }),
    );
}
