import type { LogIndex, Term } from '../../../raft/core/types.ts';
import type { EtcdDb } from './db/index.ts';
import type { MemberParts } from './member-parts.ts';

/**
 * Whether the term and the configuration that 3.5 adds to the db may be stale. Until all members run 3.5, a member can
 * go back to 3.4, which leaves both in the db and never updates them.
 */
export function mayBeOutdated({ clusterVersion }: Pick<EtcdDb, 'clusterVersion'>): boolean {
  return minorVersion(clusterVersion) <= 4;
}

/** Whether 3.4 has written to the db after 3.5. The db then has an older term for its last entry than the log has. */
export function isRolledBack(parts: MemberParts): boolean {
  const { db } = parts.backend;
  if (!db?.term || db.consistentIndex === null || !mayBeOutdated(db)) return false;
  const logged = termAt(parts, db.consistentIndex);
  return logged !== null && db.term < logged;
}

/** The term of an entry according to the log or the snapshots. */
export function termAt({ log: { survey }, usable }: MemberParts, index: LogIndex): Term | null {
  return survey.run.termAt(index) ?? usable.find(({ position }) => position.index === index)?.position.term ?? null;
}

/** Returns 6 for `3.6.0`, and -1 if the version is unknown. */
export function minorVersion(version: string | null): number {
  const match = /^3\.(\d+)/.exec(version ?? '');
  return match ? Number(match[1]) : -1;
}
