// A lost write of one page can leave a db whose pages are sound, but whose rows end before or after the entry that it
// says it has applied. The proof is by contradiction. In a sound db, nothing was put after the last put row. So no
// entry after the one that wrote this row can be certain to have put a key, or to have deleted one that is still there.
import { type Key, type KeyRequest, toKey } from '../../../disk/keys.ts';
import type { BoltBucket } from '../../../formats/bbolt/bucket.ts';
import { boltCounter } from '../../../formats/bbolt/bytes.ts';
import type { BoltFile } from '../../../formats/bbolt/file.ts';
import { ProtobufReader } from '../../../formats/protobuf.ts';
import type { LogEntry, LogRecord } from '../../../model/reading.ts';
import type { LogIndex } from '../../../model/raft.ts';
import { decodeRequests, type EtcdRequest, findField } from '../data/requests.ts';
import type { EtcdDb } from './db/index.ts';
import { decodeRevision, findUserKey, type KeySpan, REVISION_BYTES, u64be, userKeyOf } from './db/key-value.ts';
import { decodeEtcdEntry } from './requests.ts';

const SEARCHED_REVISIONS = [16, 10_000];
/** Of the requests that may prove a difference, only this many are kept. */
const MAX_SUSPECTS = 1000;
/** The field of a KeyValue message (etcd v3.6.14, kv.proto). */
const VALUE = 5;

export interface LostWrite {
  /** An entry that the db has applied, and with whose effect its rows do not agree. */
  index: LogIndex;
  /** The revision of the last put in the db, and the offset of its page. */
  revision: number;
  byteOffset: number;
}

export type DbState = Pick<EtcdDb, 'consistentIndex' | 'revision' | 'compactRevision' | 'alarms' | 'authEnabled'>;

type LastPut = Omit<LostWrite, 'index'> & { key: Key; value: Buffer };

/** A request that takes effect if these keys have these mod revisions. The revision 0 stands for an absent key. */
interface Suspect {
  index: LogIndex;
  expected: { key: Key; revision: number }[];
  /** It writes a row only if one of these keys exists. Null if it puts a key. */
  deleted: Key[] | null;
}

/** Is given the log in order, also the entries that the db has not applied, and then looks for the contradiction. */
export class LostWriteSearch {
  private readonly decode = decodeRequests(false);
  private readonly rows: BoltBucket | null;
  private readonly last: LastPut | null;
  private readonly authRevision: number;
  private readonly isWhole: boolean;
  private suspects: Suspect[] = [];

  /** @throws {CorruptDataError} */
  constructor(
    bolt: BoltFile,
    private readonly db: DbState,
  ) {
    this.rows = bolt.bucket('key');
    this.isWhole = bolt.source.partial?.isComplete ?? true;
    const last = this.rows === null || db.alarms.length > 0 ? null : readLastPut(this.rows, db.revision ?? 0);
    // A compaction may have removed later puts, if it reaches beyond this one. A bump counts as such a compaction.
    this.last = last !== null && last.revision >= db.compactRevision ? last : null;
    const stored = bolt.bucket('auth')?.get('authRevision');
    this.authRevision = stored?.length === 8 ? u64be(stored, 0) : Infinity;
  }

  get hasSuspects(): boolean {
    return this.suspects.length > 0;
  }

  add(record: LogRecord): void {
    const { last } = this;
    if (last === null) return;
    const request = record.type === 'entry' ? this.decode(record) : null;
    if (request === null || record.type !== 'entry') {
      // Before 3.5 the db can show the end of an alarm or of authentication without counting that entry as applied.
      if (record.type === 'damage' || mayEndRejections(record)) this.suspects = [];
      return;
    }
    if (record.index > (this.db.consistentIndex ?? 0)) return;
    const mayHaveWritten = [...request.onSuccess, ...request.onFailure].some(
      (each) => each.kind === 'put' && each.key === last.key && (!each.value || last.value.equals(each.value)),
    );
    if (mayHaveWritten) this.suspects = [];
    else if (!request.mayFail && this.suspects.length < MAX_SUSPECTS && this.isPermitted(request))
      this.suspects.push(...toSuspects(request, record.index));
  }

  /** Reads all rows if they are here, and the log ends with requests that depend on them. @throws {CorruptDataError} */
  finish(): LostWrite | null {
    const { rows, last, suspects } = this;
    if (rows === null || last === null || suspects.length === 0) return null;
    const proof = suspects.find(({ expected, deleted }) => expected.length === 0 && deleted === null);
    const { index } = proof ?? (this.isWhole ? findEffective(suspects, rows, last.revision) : null) ?? {};
    return index === undefined ? null : { index, revision: last.revision, byteOffset: last.byteOffset };
  }

  /** The user root always has all rights, but its token is rejected after any change of users or roles. */
  private isPermitted({ user, authRevision }: EtcdRequest): boolean {
    return !this.db.authEnabled || (user === 'root' && authRevision >= this.authRevision);
  }
}

export function mayEndRejections(entry: LogEntry): boolean {
  const { op, undecodable } = decodeEtcdEntry(entry);
  return undecodable === true || op === 'alarm' || op === 'auth-disable';
}

function toSuspects({ conditions, onSuccess }: KeyRequest, index: LogIndex): Suspect[] {
  const expected = conditions.flatMap((each) => (each !== null && 'revision' in each ? [each] : []));
  if (expected.length < conditions.length) return [];
  if (onSuccess.some(({ kind }) => kind === 'put')) return [{ index, expected, deleted: null }];
  const deleted = onSuccess.flatMap((each) => (each.kind === 'delete' && each.end === undefined ? [each.key] : []));
  return deleted.length > 0 ? [{ index, expected, deleted }] : [];
}

/** A key whose newest row is not after the last put had its present state during all of the suspects. */
function findEffective(suspects: readonly Suspect[], rows: BoltBucket, lastPut: number): Suspect | undefined {
  const keys = suspects.flatMap(({ expected, deleted }) => [...expected.map(({ key }) => key), ...(deleted ?? [])]);
  const newest = readNewestRows(rows, new Set(keys));
  function revisionOf(key: Key): number | null {
    const { revision = 0, isTombstone = false } = newest.get(key) ?? {};
    if (revision > lastPut) return null;
    return isTombstone ? 0 : revision;
  }
  return suspects.find(
    ({ expected, deleted }) =>
      expected.every(({ key, revision }) => revisionOf(key) === revision) &&
      (deleted?.some((key) => (revisionOf(key) ?? 0) > 0) ?? true),
  );
}

function readNewestRows(rows: BoltBucket, keys: ReadonlySet<Key>) {
  const newest = new Map<Key, { revision: number; isTombstone: boolean }>();
  // Most rows are ruled out by the length and the last byte of their key, without creating a string.
  const marks = new Set([...keys].map((key) => key.length * 256 + key.charCodeAt(key.length - 1)));
  const span: KeySpan = { from: 0, to: 0 };
  for (const { page, cells } of rows.soundLeaves()) {
    const { bytes } = page;
    for (let at = 0; at < cells.count; at++) {
      const [start, value] = [cells.keys[at] as number, cells.values[at] as number];
      if (!findUserKey(bytes, value, cells.ends[at] as number, span)) continue;
      if (!marks.has((span.to - span.from) * 256 + (bytes[span.to - 1] as number))) continue;
      const key = toKey(bytes.subarray(span.from, span.to));
      if (keys.has(key))
        newest.set(key, { revision: u64be(bytes, start), isTombstone: value - start > REVISION_BYTES });
    }
  }
  return newest;
}

function readLastPut(rows: BoltBucket, lastRevision: number): LastPut | null {
  let last: LastPut | null = null;
  for (const count of SEARCHED_REVISIONS) {
    for (const row of rows.items({ from: boltCounter(Math.max(0, lastRevision - count)) })) {
      const [revision, key] = [decodeRevision(row.key), userKeyOf(row.value)];
      if (revision?.isTombstone !== false || key === null || key.length === 0) continue;
      const value = Buffer.from(findField(new ProtobufReader(row.value), VALUE)?.bytes ?? []);
      last = { key: toKey(key), value, revision: revision.main, byteOffset: row.byteOffset };
    }
    if (last !== null) break;
  }
  return last;
}
