import path from 'node:path';
import type { Decision, SourceDirectory } from '../../../disk/recovery-target.ts';
import { CorruptDataError, RefusedError } from '../../../errors.ts';
import { type BoltFile, readBolt } from '../../../formats/bbolt/file.ts';
import { type BucketEdit, editBolt } from '../../../formats/bbolt/write/edit.ts';
import type { KubernetesFacts } from '../../../model/kubernetes.ts';
import { chooseRevision } from '../../../model/revision.ts';
import { copyFile } from '../../../system/copy.ts';
import { crc32c } from '../../../system/crc32c.ts';
import { unlessThrown } from '../../../system/or-else.ts';
import { scanDb } from '../disk/db/scan.ts';
import { holdsKubernetesKeys, writesKubernetesKeys } from '../disk/kubernetes.ts';
import { RevisionShift } from '../write/revision-shift.ts';
import type { BumpParameters } from './parameters.ts';
import type { RebuildBase } from './rebuild-base.ts';

/** The part of a member that a recovery keeps: a db, and the entries after it up to `keepTo`. */
type KeptData = Pick<RebuildBase, 'db' | 'applied' | 'isKubernetes'> & { readonly keepTo: number };

/** What happens to the revision. It is raised unless it is proven that the kept data holds every write. */
export function judgeRevision({ keepTo }: Pick<KeptData, 'keepTo'>, decision: Decision): KubernetesFacts['revision'] {
  if (decision.bumpRevision !== null) return 'bumped';
  const { mayLoseWrites = true, isBumpOff = false } = decision.revisions ?? {};
  if (!mayLoseWrites && keepTo >= decision.keepTo) return 'unchanged';
  return isBumpOff ? 'may-go-back' : 'bumped';
}

/** Undefined unless the member holds Kubernetes data. */
export function kubernetesFacts(
  source: SourceDirectory,
  kept: KeptData,
  decision: Decision,
): KubernetesFacts | undefined {
  return isKubernetes(source, kept) ? { revision: judgeRevision(kept, decision) } : undefined;
}

function isKubernetes({ dataDir, reading }: SourceDirectory, kept: KeptData): boolean {
  const { db, applied, keepTo } = kept;
  if (writesKubernetesKeys(reading, applied + 1, keepTo)) return true;
  if (db === null || kept.isKubernetes !== undefined) return kept.isKubernetes === true;
  // A damaged db is not kept.
  return unlessThrown(CorruptDataError, () => readBolt(path.join(dataDir, db), db, holdsKubernetesKeys), false);
}

/**
 * Plans the higher revision that makes watchers and caches start over if they saw writes that are lost. Returns null if
 * the revision stays.
 * @param db Where the db of the result is stored.
 * @throws {RefusedError} `bump-without-revision`, `bump-out-of-range`.
 */
export function planBump(
  db: string,
  { content, applied, keepTo }: RebuildBase & Pick<KeptData, 'keepTo'>,
  decision: Decision,
): BumpParameters | null {
  if (judgeRevision({ keepTo }, decision) !== 'bumped') return null;
  // An empty store is at revision 1.
  const own = content === null ? 1 : requireRevision(content.revision);
  const known = decision.revisions?.known ?? [];
  const revision = chooseRevision({ own, known, nowMs: decision.now.getTime(), by: decision.bumpRevision });
  return { db, revision, before: { revision: own, compacted: content?.compactRevision ?? -1, applied } };
}

/** @throws {RefusedError} `bump-without-revision`. */
export function requireRevision(revision: number | null): number {
  if (revision !== null) return revision;
  throw new RefusedError(
    'bump-without-revision',
    'the revision of the db is unknown',
    'Add --bump-revision 0, and restart every client afterwards',
  );
}

/**
 * Returns a function that gives the payload of an entry as it has to be after the bump, or null if it stays. Call it in
 * log order.
 */
export function entryRewriter(
  bump: BumpParameters | null,
): (entry: { index: number; kind: string; data: Uint8Array }) => Buffer | null {
  if (bump === null) return () => null;
  const { revision: from, compacted, applied } = bump.before;
  const shift = new RevisionShift({ from, to: bump.revision, compacted });
  return ({ index, kind, data }) => (kind === 'command' && index > applied ? shift.rewrite(data) : null);
}

/** Describes the effect of the bump on the log and on the db, as lines of the plan. */
export function bumpLines(
  { reading }: SourceDirectory,
  bump: BumpParameters | null,
  keepTo: number,
): { wal: string[]; db: string[] } {
  if (bump === null) return { wal: [], db: [] };
  const { revision, before } = bump;
  const rewrite = entryRewriter(bump);
  let count = 0;
  for (const record of before.applied < keepTo ? reading.records({ from: before.applied + 1, to: keepTo }) : [])
    if (record.type === 'entry' && rewrite(record) !== null) count++;
  return {
    wal: count === 0 ? [] : [`~ in ${count} of them, the revisions that they name are raised with the store's`],
    db: [
      `+ revision ${revision}, empty, was ${before.revision}`,
      `~ compacted up to revision ${revision} at the next start: watchers start over`,
    ],
  };
}

/**
 * Adds one empty revision and marks all earlier ones as compacted, in the same way as `etcdutl snapshot restore
 * --bump-revision --mark-compacted`.
 * @see etcd v3.6.14, etcdutl/snapshot/v3_snapshot.go (modifyLatestRevision)
 */
export function bumpEdits(revision: number): BucketEdit[] {
  const key = encodeRevision(revision);
  return [
    { bucket: 'key', kind: 'append', key, value: Buffer.alloc(0) },
    { bucket: 'meta', kind: 'set', items: [['scheduledCompactRev', key]] },
  ];
}

function encodeRevision(revision: number): Buffer {
  const key = Buffer.alloc(17);
  key.writeBigInt64BE(BigInt(revision), 0);
  key[8] = 0x5f;
  return key;
}

/**
 * The HashKV that etcd reports after `bumpEdits`. It covers the newest row of each live key and the empty one, so the
 * db has to be read again. Null if that is not intact.
 */
export function readBumpedHash({ dataDir }: SourceDirectory, db: string, revision: number): number | null {
  const read = (bolt: BoltFile): number | null => {
    const [rows, compaction] = [bolt.bucket('key'), { scheduled: revision, finished: -1 }];
    const hash = rows && scanDb(bolt, rows, { compaction, lastMain: revision, isRaised: true })?.mvcc.hash;
    return hash == null ? null : crc32c(encodeRevision(revision), hash);
  };
  return unlessThrown(CorruptDataError, () => readBolt(path.join(dataDir, db), db, read), null);
}

/** Copies the db to its new place and changes the copy. */
export async function buildDb(from: string, to: string, edits: readonly BucketEdit[]): Promise<void> {
  await copyFile(from, to);
  editBolt(to, edits);
}
