import { decodeBatch, encodeBatch } from '../native/batch-record.ts';
import type { Keyring } from '../native/keyring.ts';
import { parseSegmentName } from '../native/layout.ts';
import { decodePosition } from '../native/position-records.ts';
import type { KvOperation, KvReader, KvStore } from '../ports/kv-store.ts';
import { readMeta, required } from './meta.ts';

const COMMIT_BYTES = 8 * 1024 * 1024;
const COMMIT_ROWS = 20_000;

type Rows = Pick<KvReader, 'databases'> & { range(database: string): ReturnType<KvReader['range']> };

/** Every row of `from`, in commits of bounded size. */
export async function copyStore(from: Rows, to: KvStore): Promise<void> {
  const operations: KvOperation[] = [];
  let bytes = 0;
  for (const database of from.databases())
    for (const [key, value] of from.range(database)) {
      operations.push({ kind: 'put', database, key, value });
      bytes += value.length;
      if (bytes < COMMIT_BYTES && operations.length < COMMIT_ROWS) continue;
      await to.transact(operations.splice(0));
      bytes = 0;
    }
  if (operations.length > 0) await to.transact(operations);
}

/** The rows of a verified log store as `keys` would write them. To be read once, in order. */
export function rekeyedLog(raft: KvReader, keys: Keyring): Rows {
  let { chainHash } = readMeta(raft, 'base', (bytes) => decodePosition('base', bytes));
  return {
    databases: () => raft.databases(),
    *range(database) {
      if (parseSegmentName(database) === null) return yield* raft.range(database);
      for (const [key, value] of raft.range(database)) {
        const entries = required(`raft/${database}`, decodeBatch(value, keys)).entries.map(({ entry }) => entry);
        const { record, chain } = encodeBatch(entries, chainHash, keys);
        chainHash = chain.at(-1) ?? chainHash;
        yield [key, record];
      }
    },
  };
}
