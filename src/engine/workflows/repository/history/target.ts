// Chooses what a restore begins with, and says what it will lack.
import { RefusedError } from '../../../errors.ts';
import { maxOf, minOf } from '../../../model/collections.ts';
import { type Finding, finding } from '../../../model/finding.ts';
import { showTime } from '../../../model/measure-words.ts';
import type { LogIndex } from '../../../model/raft.ts';
import { ClockDoubtError, type TimeRange, widenTime } from '../../../operations/replay/clock-doubt.ts';
import { describeRange, type ReplayTarget } from '../../../operations/replay/plan.ts';
import { type Backup, type Catalog, isUsable, type Point, type Timeline } from './types.ts';

export interface Target extends Pick<ReplayTarget, 'until' | 'beforeMs'> {
  /** By default, the newest one that has the target. */
  readonly timeline?: number | undefined;
  /** Set if the logs of members are replayed too. They may fill a hole, so the replay decides what can be reached. */
  readonly hasOtherLogs?: boolean;
}

export interface Choice {
  /** They lead to the same state. Each is needed only if those before it are damaged. */
  readonly backups: readonly [Backup, ...Backup[]];
  readonly timeline: Timeline;
  /** Everything that the operator has to know about this choice, as warnings. */
  readonly findings: readonly Finding[];
}

/** @throws {RefusedError} `snapshot-too-late`, `log-gap`, `no-good-backup`, `clock-in-doubt`. */
export function chooseRestore(catalog: Catalog, target: Target): Choice {
  const timelines = catalog.timelines.filter(({ number }) => number === (target.timeline ?? number));
  if (timelines.length === 0)
    throw new RefusedError(
      'log-gap',
      `the repository has no timeline ${target.timeline}`,
      `Give one of these: ${catalog.timelines.map(({ number }) => number).join(', ')}`,
    );
  for (const timeline of timelines) {
    const [best, ...others] = findBackups(timeline, target);
    if (best !== undefined) {
      refuseDoubtfulEnd(catalog, best, target);
      return { backups: [best, ...others], timeline, findings: explainChoice(catalog, timeline, best, target) };
    }
    // An entry that this timeline had and lost must not be taken from another one.
    if (isInside(timeline, target)) break;
  }
  throw refuseTarget(catalog, timelines, target);
}

/** The backups that reach the newest state of a timeline, the quickest first. */
export function findNewest(backups: readonly Backup[]): Backup[] {
  const placed = backups.filter(({ isUnplaced }) => !isUnplaced);
  const candidates = placed.length > 0 ? placed : backups;
  const last = maxOf(candidates.map(({ lastIndex }) => lastIndex));
  return candidates.filter(({ lastIndex }) => lastIndex === last);
}

function findBackups({ backups }: Timeline, { until, beforeMs, hasOtherLogs = false }: Target): Backup[] {
  const usableFirst = (some: Backup[]): Backup[] => [
    ...some.filter(isUsable),
    ...some.filter((each) => !isUsable(each)),
  ];
  if (until === undefined && beforeMs === undefined) return usableFirst(findNewest(backups));
  const within = backups.filter(({ record }) => record.index <= (until ?? Infinity));
  const isEarly = (backup: Backup): boolean => widenStart(backup).highMs < (beforeMs ?? Infinity);
  const early = within.filter(isEarly);
  const reaching = early.filter((backup) =>
    beforeMs === undefined ? backup.lastIndex >= (until ?? 0) : holdsTime(backup, beforeMs, 'lowMs'),
  );
  if (reaching.length > 0) return usableFirst(reaching);
  // By one of the clocks, these hold the time. Their log may settle that, and otherwise shows the entries in question.
  const possible = within.filter(
    (backup) => beforeMs !== undefined && widenStart(backup).lowMs < beforeMs && holdsTime(backup, beforeMs, 'highMs'),
  );
  if (possible.length > 0)
    return usableFirst([...possible.filter(isEarly), ...possible.filter((backup) => !isEarly(backup)).toReversed()]);
  return hasOtherLogs ? usableFirst(findNewest(early)) : [];
}

function widenStart({ doubts, record, fromMs }: Backup): TimeRange {
  return widenTime(doubts, record.index, fromMs);
}

function widenSeen({ doubts, lastIndex, seenMs }: Backup): TimeRange {
  return widenTime(doubts, lastIndex, seenMs);
}

/** Whether a backup goes on until a time, by every clock or by the one that is furthest ahead. */
function holdsTime(backup: Backup, beforeMs: number, side: keyof TimeRange): boolean {
  return reachesTime(backup.last[side], beforeMs) || beforeMs <= widenSeen(backup)[side];
}

/** All entries are from before the time, and only one of the clocks says that no further one was. */
function refuseDoubtfulEnd(catalog: Catalog, best: Backup, { beforeMs, hasOtherLogs }: Target): void {
  if (beforeMs === undefined || hasOtherLogs === true) return;
  if (holdsTime(best, beforeMs, 'lowMs') || beforeMs <= widenSeen(best).highMs) return;
  const end = { from: best.lastIndex, to: best.lastIndex, isBounded: true };
  throw new ClockDoubtError(beforeMs, { ...end, timeline: nameTimeline(catalog, best) });
}

/** The value for `--timeline` that has to go with an entry of this backup, if any. */
export function nameTimeline({ timelines }: Catalog, { timeline }: Backup): number | undefined {
  return timelines.length > 1 ? timeline : undefined;
}

/** Screens round the time of a snapshot up to a second, and that time has to work when it is typed. */
function reachesTime(lastMs: number, beforeMs: number): boolean {
  return beforeMs <= lastMs + 1 || beforeMs === Math.ceil(lastMs / 1000) * 1000;
}

function isInside({ backups, histories, end }: Timeline, { until }: Target): boolean {
  const starts = [
    ...backups.map(({ record }) => record.index),
    ...histories.flatMap(({ spans }) => spans[0]?.first ?? []),
  ];
  return until !== undefined && minOf(starts) <= until && until <= end.index;
}

function explainChoice(catalog: Catalog, timeline: Timeline, best: Backup, target: Target): Finding[] {
  const findings = catalog.findings.map((each): Finding => ({ ...each, severity: 'warn' }));
  const [newest = timeline] = catalog.timelines;
  const earlier = catalog.timelines.find(({ number }) => number < timeline.number);
  if (timeline !== newest) {
    const message = `this state is of timeline ${timeline.number}, and the cluster went on in timeline ${newest.number}, up to ${describePoint(newest.end)}`;
    findings.push(finding('earlier-history', 'warn', message, { fix: 'snapshot list --repo shows the timelines' }));
  }
  if (earlier !== undefined) {
    const message = `timeline ${timeline.number} does not continue timeline ${earlier.number}, which ended at ${describePoint(earlier.end)}. The cluster was restored or started again in between`;
    const fix = `To use what it held before, give --timeline ${earlier.number}`;
    findings.push(finding('history-replaced', 'warn', message, { fix }));
  }
  if (
    target.beforeMs !== undefined &&
    target.beforeMs <= widenSeen(best).highMs &&
    !reachesTime(best.last.lowMs, target.beforeMs)
  ) {
    const message = `nothing proves that the shipper had all writes after ${showTime(best.lastMs)}. The state holds no write from after ${showTime(target.beforeMs)}, and may lack some from before`;
    findings.push(finding('time-imprecise', 'warn', message, { fix: 'The log of snapshot follow says why' }));
  }
  const missing = findMissing(timeline, best.lastIndex);
  if (missing !== null && target.until === undefined && target.beforeMs === undefined) {
    const message = `the cluster had committed ${describeRange(missing)} by ${showTime(timeline.end.atMs)}, and the repository cannot restore that`;
    findings.push(
      finding('entries-missing', 'warn', message, {
        fix: "If a member's log survived, snapshot restore can apply it with --replay",
      }),
    );
  }
  return findings;
}

/** The entries after `index` that are known to have existed. */
function findMissing({ end }: Timeline, index: LogIndex): { from: LogIndex; to: LogIndex } | null {
  return end.index > index ? { from: index + 1, to: end.index } : null;
}

export function describePoint({ index, atMs }: Point): string {
  return `entry ${index} (${showTime(atMs)})`;
}

type Edge = Point & { readonly timeline: number };

function refuseTarget(catalog: Catalog, timelines: readonly Timeline[], target: Target): RefusedError {
  const { until, beforeMs } = target;
  const inside = timelines.find((timeline) => isInside(timeline, target));
  const considered =
    until === undefined ? timelines : [inside ?? timelines.find(({ ranges }) => ranges.length > 0) ?? []].flat();
  const edges = considered.flatMap(({ number: timeline, ranges }) =>
    ranges.flatMap(({ from, to, seenMs = to.atMs }) =>
      [from, { ...to, atMs: seenMs }].map((point): Edge => ({ ...point, timeline })),
    ),
  );
  const distance = ({ index, atMs }: Edge): number =>
    beforeMs === undefined ? index - (until ?? 0) : atMs - beforeMs + 1;
  edges.sort((a, b) => distance(a) - distance(b));
  const [before, after] = [edges.findLast((edge) => distance(edge) <= 0), edges.find((edge) => distance(edge) > 0)];
  const nearest = [before ?? [], after ?? []].flat();
  if (nearest.length === 0)
    return new RefusedError(
      'no-good-backup',
      'the repository holds no snapshot for this state',
      'snapshot list --repo shows what is left',
    );
  const wanted = beforeMs === undefined ? `entry ${until}` : `the state at ${showTime(beforeMs)}`;
  const flags = ({ index, timeline }: Edge): string =>
    `--until ${index}${catalog.timelines.length > 1 ? ` --timeline ${timeline}` : ''}`;
  const isThinned = catalog.backups.some(
    (backup) => backup.isThinned && backup.timeline === before?.timeline && backup.lastIndex === before.index,
  );
  const reason =
    isThinned && after !== undefined ? ', because the retention keeps only single snapshots of that time' : '';
  const entries = nearest.map(flags).join(' or ');
  // The oldest state may lack all that was written since the backups began.
  const advice =
    before === undefined && beforeMs !== undefined
      ? `Give --before a later time, just before the loss. For the oldest state, give ${entries} instead`
      : `Give ${entries} instead`;
  return new RefusedError(
    before === undefined ? 'snapshot-too-late' : 'log-gap',
    `the repository does not hold ${wanted}${reason}. The nearest ${nearest.length === 1 ? 'state that it holds is' : 'states that it holds are'} ${nearest.map(describePoint).join(' and ')}`,
    `${advice}. snapshot list --repo shows what can be restored`,
  );
}
