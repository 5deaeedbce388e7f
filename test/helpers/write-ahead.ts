import { systemClock, systemRng } from '../../src/engine/raft/adapters/system-clock.ts';
import { META_DATABASE, META_KEY } from '../../src/engine/raft/native/layout.ts';
import { decodeFormat } from '../../src/engine/raft/native/named-records.ts';
import type { WalMark } from '../../src/engine/raft/native/wal.ts';
import type { Clock } from '../../src/engine/raft/ports/clock.ts';
import type { KvReader } from '../../src/engine/raft/ports/kv-store.ts';
import type { WriteAheadStore } from '../../src/engine/raft/storage/write-ahead-store.ts';

/** With it a checkpoint comes only when the file fills. */
export const NO_TIMERS: Clock = { ...systemClock, after: () => ({ cancel: () => undefined }) };

export function markOf(store: KvReader): WalMark | undefined {
  const format = decodeFormat(store.get(META_DATABASE, META_KEY.format) ?? new Uint8Array(0));
  return format.ok ? format.value.wal : undefined;
}

/** Commits nothing until the store names its write-ahead file. */
export async function beginWriteAhead(
  store: WriteAheadStore,
  clock = NO_TIMERS,
  failed: (error: Error) => void = () => undefined,
): Promise<void> {
  let failure: unknown = null;
  store.writeAhead({ clock, rng: systemRng, failed, isAllowed: () => true, unavailable: (error) => (failure = error) });
  do {
    await store.transact([]);
    await new Promise((resolve) => setImmediate(resolve));
    if (failure !== null) throw failure;
  } while (markOf(store) === undefined);
}
