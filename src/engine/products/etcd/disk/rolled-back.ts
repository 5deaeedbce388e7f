import type { LogIndex, Term } from '../../../raft/core/types.ts';
import type { EtcdDb } from './db/index.ts';
import { minorOf } from './member-findings.ts';
import type { MemberParts } from './member-parts.ts';

/**
 * Whether the term and the configuration that 3.5 adds to the db may be old. Until all members run 3.5 one may go back
 * to 3.4, which leaves both there and never writes them again.
 */
export function mayBeOutdated({ clusterVersion }: Pick<EtcdDb, 'clusterVersion'>): boolean {
  return minorOf(clusterVersion) <= 4;
}

/** Whether 3.4 has written to the db after 3.5: the term of what it applied last is an earlier one than in the log. */
export function isRolledBack({
  backend: { db },
  log,
  usable,
}: Pick<MemberParts, 'backend' | 'log' | 'usable'>): boolean {
  if (!db?.term || db.consistentIndex === null || !mayBeOutdated(db)) return false;
  const logged = termAt({ log, usable }, db.consistentIndex);
  return logged !== null && db.term < logged;
}

/** Term of an entry as log or snapshots have it. */
export function termAt({ log: { survey }, usable }: Pick<MemberParts, 'log' | 'usable'>, index: LogIndex): Term | null {
  const run = survey.run.termRuns.find(({ first, last }) => first <= index && index <= last);
  return run?.term ?? usable.find(({ position }) => position.index === index)?.position.term ?? null;
}
