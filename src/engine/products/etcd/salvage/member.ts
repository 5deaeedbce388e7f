// What a salvage needs to know about the member, or the single file, that it starts from.
import path from 'node:path';
import type { Donor, SourceDirectory } from '../../../disk/recovery-target.ts';
import type { MemberReading } from '../../../model/reading.ts';
import type { LogIndex, MemberId } from '../../../model/raft.ts';
import { listDirectory } from '../../../system/file-source.ts';
import type { MemberParts } from '../disk/member-parts.ts';
import { readParts } from '../disk/reader.ts';
import { listDbErrors, needsSalvage } from '../recover/rebuild-base.ts';
import { emptyLog, type KeptLog, openKeptLog } from './kept-log.ts';
import { type LogRemains, onlyKept, readLogRemains } from './log-remains.ts';

export interface DamagedMember {
  readonly db: { readonly path: string; readonly name: string } | null;
  /**
   * Null unless the reader has found that the db differs from the log. It then lists the revisions with wrong bytes.
   */
  readonly changed: readonly number[] | null;
  /** The databases that a leader has sent, the newest first. */
  readonly received: readonly Donor[];
  /** All members that its cluster is known to have had. */
  readonly members: ReadonlySet<MemberId>;
  readonly isRestored: boolean;
  /** @param applied The last entry that its database has applied, or 0. */
  openLog(applied: LogIndex): { log: KeptLog; remains: LogRemains };
}

export function describeMember(
  reading: MemberReading,
  parts: MemberParts,
  changed: DamagedMember['changed'],
): DamagedMember {
  const { report, configurations } = reading;
  const { db, snapDir, snapPrefix } = parts.directory;
  const received = (snapDir === null ? [] : listDirectory(snapDir))
    .filter((name) => name.endsWith('.snap.db'))
    .reverse()
    .map((name): Donor => ({ kind: 'backup', label: snapPrefix + name, path: path.join(snapDir ?? '', name) }));
  const listed = configurations.flatMap(({ voters, learners }) => [...voters, ...learners]);
  return {
    db,
    changed,
    received,
    members: new Set([report.memberId ?? '', ...listed]),
    isRestored: report.restored === true,
    openLog(applied) {
      const log = openKeptLog(reading, parts, applied);
      return { log, remains: readLogRemains(parts, log, applied) };
    },
  };
}

/** @param parts Reads the member in full. It is called only if that is needed. */
export function listChanged({ findings }: MemberReading, parts: () => MemberParts): DamagedMember['changed'] {
  const differs = findings.some(({ rule }) => rule === 'db-differs-from-log');
  return differs ? parts().changedRows.map(({ revision }) => revision) : null;
}

/** Whether a salvage can keep more of a member than a rebuild. */
export function isSalvageable(source: SourceDirectory): boolean {
  return needsSalvage(source) || hasUnreachedWrites(source);
}

/** Whether a member has intact writes that a rebuild would drop, because its log is damaged or cut before them. */
function hasUnreachedWrites({ dataDir, reading }: SourceDirectory): boolean {
  const { report, findings } = reading;
  const applied = report.appliedIndex ?? 0;
  const hasHole = report.damage.some(({ tail }) => tail !== null);
  const isCut = findings.some(({ rule, severity }) => rule === 'wal-repaired' && severity !== 'info');
  if (!hasHole && !isCut && applied <= report.log.lastIndex) return false;
  if (report.memberId === null || findings.some(({ rule }) => rule === 'db-of-other-cluster')) return false;
  const parts = readParts(dataDir, { depth: 'log' });
  if (parts.directory.shape !== 'member') return false;
  // A log that begins with the first entry replaces a damaged db, but only as far as the server can read it.
  if (applied === 0 || listDbErrors(reading).length > 0) return true;
  const { remains } = describeMember(reading, parts, null).openLog(applied);
  return remains.after(applied) !== null || remains.cut.length > 0;
}

export function describeFile(file: string): DamagedMember {
  const db = { path: file, name: path.basename(file) };
  const openLog = (applied: LogIndex) => ({ log: emptyLog(applied), remains: onlyKept(emptyLog(applied)) });
  return { db, changed: null, received: [], members: new Set(), isRestored: false, openLog };
}
