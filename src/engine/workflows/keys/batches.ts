// Divides the keys of `kv restore` and its undo into calls.
import { type Key, keyToBytes } from '../../disk/keys.ts';
import { unlessFailed } from '../../live/failures.ts';
import { inParallel } from '../../system/parallel.ts';
import { CALL_MS, type CurrentKey, readKey, READS_AT_ONCE, type Target } from './target.ts';

/** By default, etcd takes 128 operations and 1.5 MiB in one transaction. */
const BATCH_KEYS = 100;
const WRITTEN_BYTES = 1 << 20;
/** Together, the reads that are under way put no more on the link than a write does. */
const BATCHES_AT_ONCE = 4;
const READ_BYTES = WRITTEN_BYTES / BATCHES_AT_ONCE;

/** Yields as many items as one transaction takes. */
export async function* inBatches<Item>(
  items: Iterable<Item> | AsyncIterable<Item>,
  bytesOf: (item: Item) => number,
  { mostBytes = WRITTEN_BYTES, mostKeys = BATCH_KEYS } = {},
): AsyncGenerator<Item[]> {
  let [batch, bytes] = [[] as Item[], 0];
  for await (const item of items) {
    const own = bytesOf(item);
    if (batch.length === mostKeys || (batch.length > 0 && bytes + own > mostBytes)) {
      yield batch;
      [batch, bytes] = [[], 0];
    }
    batch.push(item);
    bytes += own;
  }
  if (batch.length > 0) yield batch;
}

/** A batch is recorded before it is sent. It has to fill the window, and a kill leaves all its keys in doubt. */
export function countBatchKeys({ objects }: Target): number {
  return Math.max(BATCH_KEYS, 2 * (objects?.window.width ?? 0));
}

/**
 * Yields each item with what the cluster holds for its key, in their order.
 * @param describe `bytes` is the size that the value probably has, if that is known.
 */
export async function* readKeys<Item>(
  target: Target,
  items: readonly Item[],
  describe: (item: Item) => { key: Key; bytes?: number | undefined },
): AsyncGenerator<readonly [Item, CurrentKey]> {
  const { kv, objects } = target;
  const readOne = async (item: Item) => [item, await readKey(target, describe(item).key)] as const;
  if (objects !== null) return yield* objects.window.each(items, readOne, (item) => describe(item).bytes ?? 0);
  if (kv.getMany === undefined) return yield* inParallel(items, READS_AT_ONCE, readOne);

  // The first batches are small, and show how large the values are.
  let usualBytes = READ_BYTES / READS_AT_ONCE;
  function bytesOf(item: Item): number {
    const { key, bytes = 0 } = describe(item);
    return 2 * key.length + Math.max(bytes, usualBytes);
  }
  const readBatch = async (batch: readonly Item[]): Promise<(readonly [Item, CurrentKey])[]> => {
    const keys = batch.map((item) => keyToBytes(describe(item).key));
    const found = kv.getMany && (await unlessFailed(kv.getMany(keys, { timeoutMs: CALL_MS })));
    const read = found?.map((current, at) => [batch[at] as Item, current] as const) ?? [];
    // The answer may have been too large. If the cause is another, the read of one key gives the better error.
    if (found == null)
      for await (const each of inParallel(batch, READS_AT_ONCE / BATCHES_AT_ONCE, readOne)) read.push(each);
    usualBytes = read.reduce((sum, [, current]) => sum + (current.found?.value.length ?? 0), 0) / read.length;
    return read;
  };
  for await (const read of inParallel(inBatches(items, bytesOf, { mostBytes: READ_BYTES }), BATCHES_AT_ONCE, readBatch))
    yield* read;
}
