// Tells damage that the newest restore depends on from damage that concerns only earlier points.
import { type DoctorCheck, warning, wrong } from '../../../model/doctor-check.ts';
import type { Finding } from '../../../model/finding.ts';
import { findPresentBackup } from '../attempts/basis.ts';
import { findReach } from '../history/logs.ts';
import type { Backup, Catalog } from '../history/types.ts';
import { findWeakness } from '../history/weakness.ts';
import { timeInName } from '../record.ts';
import { LOG, parseSegment } from '../segment.ts';

const CHECK = 'repository';
const EARLIER_FIX =
  'The newest state does not depend on it. If you have a copy, put it back and run snapshot verify --repo. Otherwise this ends when snapshot prune --remove-unexplained no longer keeps that period';

/** Whether an error of the catalog is known to leave the newest state alone. */
export function concernsEarlierPoints({ severity, file }: Finding, catalog: Catalog): boolean {
  const present = findPresentBackup(catalog);
  if (severity !== 'error' || file === null || present?.defect !== null || findWeakness(catalog) !== null) return false;
  if (
    file.startsWith(`${LOG}/`) ||
    parseSegment({ name: file, bytes: 0 }) !== null ||
    catalog.backups.some(({ record }) => record.object === file)
  )
    return true;
  // A later snapshot whose record is lost may hold a newer state.
  return timeInName(file) < timeInName(present.record.object);
}

/** The findings of a catalog, without the advice to take a snapshot where that has been done. */
export function listAdvisedFindings(catalog: Catalog): Finding[] {
  return catalog.findings.map((each) => (concernsEarlierPoints(each, catalog) ? { ...each, fix: EARLIER_FIX } : each));
}

export interface FindingCheck {
  readonly check: DoctorCheck;
  /** Set if the cluster is protected all the same. */
  readonly loss?: 'earlier points lost' | 'no point lost';
}

export function checkFindings(catalog: Catalog): FindingCheck[] {
  return catalog.findings
    .filter(({ severity }) => severity !== 'info')
    .map((each) => {
      const { severity, file, message, fix } = each;
      const detail = file === null ? message : `${file}: ${message}`;
      if (!concernsEarlierPoints(each, catalog))
        return { check: (severity === 'error' ? wrong : warning)(CHECK, detail, fix) };
      const loss = isBridged(file, catalog) ? 'no point lost' : 'earlier points lost';
      return { check: warning(CHECK, `protected, ${loss}: ${detail}`, EARLIER_FIX), loss };
    });
}

/** Whether other objects hold all that this one did: other segments, or an earlier snapshot with its log. */
function isBridged(object: string | null, { backups, timelines }: Catalog): boolean {
  const segment = parseSegment({ name: object ?? '', bytes: 0 });
  if (segment !== null) {
    const log = timelines.flatMap(({ histories }) => histories).find(({ history }) => history === segment.history);
    return log !== undefined && (findReach(log, segment.first - 1)?.tip.index ?? 0) >= segment.tip.index;
  }
  const lost = backups.find(({ record }) => record.object === object);
  const bridges = ({ timeline, record, lastIndex }: Backup): boolean =>
    timeline === lost?.timeline && record.index <= lost.record.index && lastIndex >= lost.lastIndex;
  return backups.some((backup) => backup.defect === null && !backup.isUnplaced && bridges(backup));
}

/** The earliest time that can be restored, in any timeline, or 0 if there is none. */
export function findOldestMs({ timelines }: Catalog): number {
  const times = timelines.flatMap(({ ranges }) => ranges.map(({ from }) => from.atMs));
  return times.length === 0 ? 0 : Math.min(...times);
}
