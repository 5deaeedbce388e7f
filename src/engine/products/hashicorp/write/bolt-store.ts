import { boltCounter } from '../../../formats/bbolt/bytes.ts';
import {
  type BoltPair,
  type BucketEdit,
  rewriteBolt,
  withKey,
  writeFreshBolt,
} from '../../../formats/bbolt/write/fresh-file.ts';
import type { LogIndex, Term } from '../../../model/raft.ts';
import type { NewLog } from '../disk/raft-log.ts';
import { encodeMsgpackLog } from './msgpack-bytes.ts';

const LOGS = 'logs';
const CONF = 'conf';
const CURRENT_TERM = 'CurrentTerm';

/** The differences between a rewritten raft-boltdb file and its source. */
export interface BoltStoreEdits {
  /** Entries above it are left out; 0 leaves out all. */
  keepTo: LogIndex;
  /** Unreadable entries up to this index may be left out, because a snapshot covers them. */
  coveredTo: LogIndex;
  /** An entry to append after the last one that is kept. */
  append: { index: LogIndex; value: Uint8Array } | null;
  /** Changes the value of each entry that is kept. */
  rewrite?: (value: Uint8Array) => Uint8Array;
  /** New value of `CurrentTerm`; null keeps the stored one. Vote and all other keys stay as they are. */
  currentTerm: Term | null;
}

function decodeCounter(key: Uint8Array): number {
  return key.length === 8 ? Number(Buffer.from(key).readBigUInt64BE()) : Number.POSITIVE_INFINITY;
}

/**
 * Rewrites a raft-boltdb file with `edits`, and keeps every other bucket and key. Missing `logs` and `conf` buckets are
 * created, as the library does when it opens a file.
 * @param from The existing file; null to start with an empty one.
 * @throws {RefusedError} `bucket-unreadable` when a page that is needed cannot be read.
 */
export function rewriteBoltStore(from: string | null, into: string, name: string, edits: BoltStoreEdits): void {
  const term = edits.currentTerm;
  rewriteBolt(from, into, name, {
    [LOGS]: logEdit(edits),
    [CONF]: { edit: (items) => (term === null ? items : withKey(items, CURRENT_TERM, boltCounter(term))) },
  });
}

/** Writes a new file with a term, no vote, and these entries. */
export function writeBoltStore(file: string, currentTerm: Term, entries: Iterable<NewLog>): void {
  function* logs(): Generator<BoltPair> {
    for (const entry of entries) yield [boltCounter(entry.index), encodeMsgpackLog(entry, 'absent', 0)];
  }
  writeStoredLog(file, currentTerm, logs());
}

/** Writes a new file with a term, no vote, and entries that are already encoded. */
export function writeStoredLog(file: string, currentTerm: Term, entries: Iterable<BoltPair>): void {
  writeFreshBolt(file, [
    { name: CONF, items: [[Buffer.from(CURRENT_TERM), boltCounter(currentTerm)]] },
    { name: LOGS, items: entries },
  ]);
}

function logEdit({ keepTo, coveredTo, append, rewrite }: BoltStoreEdits): BucketEdit {
  return {
    *edit(items) {
      const end = boltCounter(keepTo);
      let last: Uint8Array = Buffer.alloc(0);
      for (const item of items) {
        // A damaged key can appear anywhere. If it was needed, the comparison with the source reports it as missing.
        if (Buffer.compare(item[0], last) <= 0 || Buffer.compare(item[0], end) > 0) continue;
        last = item[0];
        yield rewrite === undefined ? item : [item[0], rewrite(item[1])];
      }
      if (append !== null) yield [boltCounter(append.index), append.value];
    },
    // If the snapshot covers everything that is kept, no page is needed, whichever entries it held.
    isSpare: (last, after) =>
      keepTo <= coveredTo ||
      (last !== null && decodeCounter(last) >= keepTo) ||
      (after !== null && decodeCounter(after) - 1 <= coveredTo),
  };
}
