import { type Key, toKey } from '../../../disk/keys.ts';
import type { Sameness } from '../../../disk/snapshots/origin.ts';
import type { ReplicatedEntry } from '../../../model/reading.ts';
import { FileSource } from '../../../system/file-source.ts';
import { type EtcdDb, readEtcdDb } from '../disk/db/index.ts';
import { decodeRevision, userKeyOf } from '../disk/db/key-value.ts';
import { decodeEtcdEntry } from '../disk/requests.ts';
import { decodeContent } from './keys.ts';
import { decodeRequests } from './requests.ts';
import { boltCounter } from '../../../formats/bbolt/bytes.ts';

const SEARCHED_REVISIONS = 10_000;

/**
 * A restore starts the indexes again and can repeat the ids, so equal numbers prove nothing. In one history, the newest
 * value of the snapshot was written by the last put that took effect before it.
 * @param entries The entries before the snapshot, up to its last one.
 */
export function compareWithLog(file: string, entries: Iterable<ReplicatedEntry>): Sameness {
  using source = FileSource.open(file);
  const db = readEtcdDb(source, { depth: 'log' });
  const newest = readNewestPut(db);
  if (newest === null) return null;
  const decode = decodeRequests(db.authEnabled || db.alarms.length > 0);
  let [isWritten, hasLaterPut, expectsLaterRevision] = [false, false, false];
  for (const entry of entries) {
    const request = decode(entry);
    if (request === null) {
      // The puts before the end of an alarm or of authentication may have been rejected. An unknown entry may be that end.
      const { op, undecodable } = decodeEtcdEntry(entry);
      if (undecodable === true || ['alarm', 'auth-disable'].includes(op)) hasLaterPut = false;
      continue;
    }
    const { conditions, onSuccess, onFailure, mayFail } = request;
    const puts = [...onSuccess, ...onFailure].filter((operation) => operation.kind === 'put');
    if (puts.some(({ key, value }) => key === newest.key && (value === undefined || newest.value.equals(value))))
      [isWritten, hasLaterPut] = [true, false];
    else hasLaterPut ||= conditions.length === 0 && !mayFail && onSuccess.some(({ kind }) => kind === 'put');
    expectsLaterRevision ||= conditions.some(
      (each) => each && 'revision' in each && each.revision > (db.revision ?? 0),
    );
  }
  // A later put can only be missing from the snapshot if it was deleted and compacted.
  if (hasLaterPut) return newest.revision >= db.compactRevision ? 'other' : null;
  if (isWritten) return 'same';
  return expectsLaterRevision ? 'other' : null;
}

function readNewestPut({ bolt, revision: last }: EtcdDb): { key: Key; value: Buffer; revision: number } | null {
  const from = boltCounter(Math.max(0, (last ?? 0) - SEARCHED_REVISIONS));
  let newest = null;
  for (const row of bolt.bucket('key')?.items({ from }) ?? []) {
    const [revision, key] = [decodeRevision(row.key), userKeyOf(row.value)];
    if (revision?.isTombstone === false && key !== null && key.length > 0)
      newest = { key: toKey(key), value: Buffer.from(decodeContent(row.value).value), revision: revision.main };
  }
  return newest;
}
