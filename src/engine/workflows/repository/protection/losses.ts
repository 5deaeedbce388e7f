// Tells damage that the newest restore depends on from damage that concerns only earlier points.
import { groupBy, minOf } from '../../../model/collections.ts';
import { type DoctorCheck, warning, wrong } from '../../../model/doctor-check.ts';
import type { Finding } from '../../../model/finding.ts';
import { findPresentBackup } from '../attempts/basis.ts';
import { findReach } from '../history/logs.ts';
import type { Catalog } from '../history/types.ts';
import { findWeakness } from '../history/weakness.ts';
import { timeInName } from '../record.ts';
import { LOG, parseSegment } from '../segment.ts';

const CHECK = 'repository';
const EARLIER_FIX =
  'The newest state does not depend on it. If you have a copy, put it back and run snapshot verify --repo. Otherwise this ends when snapshot prune --remove-unexplained no longer keeps that period';

/** Returns a test of whether an error of the catalog is known to leave the newest state alone. */
export function judgeEarlierPoints(catalog: Catalog): (finding: Finding) => boolean {
  const present = findPresentBackup(catalog);
  if (present?.defect !== null || findWeakness(catalog) !== null) return () => false;
  const objects = new Set(catalog.backups.map(({ record }) => record.object));
  return ({ severity, file }) => {
    if (severity !== 'error' || file === null) return false;
    if (file.startsWith(`${LOG}/`) || parseSegment({ name: file, bytes: 0 }) !== null || objects.has(file)) return true;
    // A later snapshot whose record is lost may hold a newer state.
    return timeInName(file) < timeInName(present.record.object);
  };
}

/** The findings of a catalog, without the advice to take a snapshot where that has been done. */
export function listAdvisedFindings(catalog: Catalog): Finding[] {
  const concernsEarlierPoints = judgeEarlierPoints(catalog);
  return catalog.findings.map((each) => (concernsEarlierPoints(each) ? { ...each, fix: EARLIER_FIX } : each));
}

export interface FindingCheck {
  readonly check: DoctorCheck;
  /** Set if the cluster is protected all the same. */
  readonly loss?: 'earlier points lost' | 'no point lost';
}

export function checkFindings(catalog: Catalog): FindingCheck[] {
  const [concernsEarlierPoints, isBridged] = [judgeEarlierPoints(catalog), judgeBridges(catalog)];
  return catalog.findings
    .filter(({ severity }) => severity !== 'info')
    .map((each) => {
      const { severity, file, message, fix } = each;
      const detail = file === null ? message : `${file}: ${message}`;
      if (!concernsEarlierPoints(each)) return { check: (severity === 'error' ? wrong : warning)(CHECK, detail, fix) };
      const loss = isBridged(file ?? '') ? 'no point lost' : 'earlier points lost';
      return { check: warning(CHECK, `protected, ${loss}: ${detail}`, EARLIER_FIX), loss };
    });
}

/** Returns a test of whether other objects hold all that one did: other segments, or an earlier snapshot with its log. */
function judgeBridges({ timelines }: Catalog): (object: string) => boolean {
  const logs = new Map(timelines.flatMap(({ histories }) => histories.map((log) => [log.history, log] as const)));
  const bridged = new Set<string>();
  for (const { backups } of timelines) {
    const sorted = backups.toSorted((a, b) => a.record.index - b.record.index);
    let reached = -1;
    for (const equal of groupBy(sorted, ({ record }) => record.index).values()) {
      for (const { defect, isUnplaced, lastIndex } of equal)
        if (defect === null && !isUnplaced) reached = Math.max(reached, lastIndex);
      for (const { record, lastIndex } of equal) if (reached >= lastIndex) bridged.add(record.object);
    }
  }
  return (object) => {
    const segment = parseSegment({ name: object, bytes: 0 });
    if (segment === null) return bridged.has(object);
    const log = logs.get(segment.history);
    return log !== undefined && (findReach(log, segment.first - 1)?.tip.index ?? 0) >= segment.tip.index;
  };
}

/** The earliest time that can be restored, in any timeline, or 0 if there is none. */
export function findOldestMs({ timelines }: Catalog): number {
  const times = timelines.flatMap(({ ranges }) => ranges.map(({ from }) => from.atMs));
  return times.length === 0 ? 0 : minOf(times);
}
