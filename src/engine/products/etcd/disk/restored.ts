import { finding, type Finding } from '../../../model/finding.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import type { MemberParts } from './member-parts.ts';

/**
 * Whether `snapshot restore` made the member. It writes a log that holds the members alone and a snapshot right behind
 * them, in term 1, and a vote in that term: no server does, a new cluster begins in term 1 without a vote and elects
 * from term 2 on. Where those records are purged, the snapshot file still tells, together with more revisions than the
 * entries behind it can have made.
 * @see etcd v3.3.25, etcdctl/ctlv3/command/snapshot_command.go (makeWALAndSnap); v3.5.30,
 * etcdutl/snapshot/v3_snapshot.go (saveWALAndSnap)
 */
export function isRestored({ log, snaps, backend }: Pick<MemberParts, 'log' | 'snaps' | 'backend'>): boolean {
  const { snapshots, confChanges, votedInFirstTerm } = log.survey;
  const founders = confChanges.filter(({ term }) => term === 1).length;
  const logged = snapshots.some(({ term, index }) => term === 1 && index > 0 && index === founders);
  if (logged && votedInFirstTerm) return true;
  const first = snaps.find(
    ({ position, confState }) => position.term === 1 && position.index === confState?.voters.length,
  );
  const { db } = backend;
  if (!first || db?.revision == null || db.consistentIndex === null) return false;
  // Each entry makes one revision at most, and the first one is 2.
  return db.revision > 1 + db.consistentIndex - first.position.index;
}

/**
 * Whether log and snapshot were begun anew around a db, as `recover apply` and `snapshot restore` of this tool do: the
 * first segment of a server's own log begins before the first entry.
 * @see etcd v3.6.14, server/storage/wal/wal.go (Create)
 */
export function isRemade({ directory }: Pick<MemberParts, 'directory'>): boolean {
  const [oldest] = directory.segments;
  return oldest !== undefined && oldest.seq === 0 && oldest.firstIndex > 0;
}

/** `restored-member` as a `warn` means: what it acknowledged before is not on it. */
export function restoredFindings({ restored, state }: MemberReport, parts: MemberParts): Finding[] {
  if (restored !== true) return [];
  const { backend } = parts;
  const revision = state?.revision == null ? '' : ` (its db is at revision ${state.revision})`;
  const made = isRemade(parts)
    ? 'log and snapshot of this member were rebuilt around its db, by a recovery or a restore'
    : 'this member was made from a snapshot file with `snapshot restore`';
  const message = `${made}${revision}: what it acknowledged before that may be missing`;
  const fix =
    'It does not count for the proof that nothing is lost: read the disks of the members that were not restored too';
  return [finding('restored-member', 'warn', message, { file: backend.name, fix })];
}
