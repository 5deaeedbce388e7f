import type { BoltPair } from '../../../formats/bbolt/write/fresh-file.ts';
import type { ReplicatedEntry } from '../../../model/reading.ts';
import { type LastWrite, VaultCommands } from '../disk/vault-replay.ts';

/** The values of this many bytes are collected in one pass over the log. */
const BATCH_BYTES = 64 << 20;

/** The keys that were not deleted in the end, in the order of vault.db. */
export function liveKeys(writes: ReadonlyMap<string, LastWrite>): [string, LastWrite][] {
  return [...writes].filter(([, { crc }]) => crc !== null).sort(([a], [b]) => (a < b ? -1 : 1));
}

/** Yields the live keys with their values. @param entries Reads the log again on each call. */
export function* readLivePairs(
  entries: () => Iterable<ReplicatedEntry>,
  writes: ReadonlyMap<string, LastWrite>,
): Generator<BoltPair, void> {
  let batch = new Map<string, LastWrite>();
  let bytes = 0;
  for (const [key, write] of liveKeys(writes)) {
    batch.set(key, write);
    bytes += write.bytes;
    if (bytes < BATCH_BYTES) continue;
    yield* readValues(entries(), batch);
    batch = new Map();
    bytes = 0;
  }
  if (batch.size > 0) yield* readValues(entries(), batch);
}

function readValues(entries: Iterable<ReplicatedEntry>, batch: ReadonlyMap<string, LastWrite>): BoltPair[] {
  const commands = new VaultCommands();
  const values = new Map<string, Buffer>();
  for (const entry of entries)
    for (const { key, value } of commands.writesOf(entry) ?? [])
      if (value !== null && batch.get(key)?.index === entry.index) values.set(key, Buffer.from(value));
  return [...batch.keys()].flatMap((key): BoltPair[] => {
    const value = values.get(key);
    return value === undefined ? [] : [[Buffer.from(key, 'latin1'), value]];
  });
}
