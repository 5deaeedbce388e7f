import { compareBytes, decodeRecord, placeOf } from '../../native/kv-record.ts';
import { KvStateHash } from '../../native/kv-state-hash.ts';
import { sessionsOf, type StateRecord } from '../../native/kv-state-record.ts';
import { END_OF_SESSIONS, frameOf, readStoredKvStream, streamHead } from '../../native/kv-stream.ts';
import { StorageDamagedError } from '../../ports/damage.ts';
import type { KvOperation, KvStore, KvView } from '../../ports/kv-store.ts';
import type { StateView } from '../../ports/state-machine.ts';

const PIECE_BYTES = 256 * 1024;
const RESTORE_BYTES = 1024 * 1024;
const RESTORE_OPERATIONS = 2000;

/** Streams pairs and sessions into fresh databases; gives their digest. */
export async function fillState(store: KvStore, database: string, chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = KvStateHash.empty();
  const databases = { pairs: database, sessions: sessionsOf(database) };
  let operations: KvOperation[] = Object.values(databases).map((database) => ({ kind: 'drop', database }));
  let bytes = 0;
  let last: { readonly of: 'pairs' | 'sessions'; readonly key: Uint8Array } = {
    of: 'sessions',
    key: new Uint8Array(0),
  };
  for await (const { of, record: value } of readStoredKvStream(chunks)) {
    const record = decodeRecord('snapshot', new Uint8Array(0), value);
    const key = placeOf(record.key).slice();
    if (last.of === of && last.key.length > 0 && compareBytes(last.key, key) >= 0)
      throw new StorageDamagedError('snapshot-content', 'snapshot', 'its keys are not in order');
    last = { of, key };
    hash.add(record.key, record.value, record.revision);
    operations.push({ kind: 'put', database: databases[of], key, value: value.slice() });
    bytes += value.length;
    if (bytes < RESTORE_BYTES && operations.length < RESTORE_OPERATIONS) continue;
    await store.transact(operations);
    [operations, bytes] = [[], 0];
  }
  if (operations.length > 0) await store.transact(operations);
  return hash.toString();
}

/** Sessions and pairs of one flush, read in pieces from a view of the store: writes go on beside it. */
export class KvStateView implements StateView {
  readonly index: number;
  readonly stateHash: string;

  constructor(
    private readonly view: KvView,
    private readonly record: StateRecord,
  ) {
    this.index = record.appliedIndex;
    this.stateHash = record.stateHash;
  }

  async *chunks(): AsyncGenerator<Uint8Array> {
    const sessions = sessionsOf(this.record.database);
    const hasSessions = !this.view.range(sessions, {})[Symbol.iterator]().next().done;
    yield streamHead(hasSessions);
    if (hasSessions) {
      yield* this.frames(sessions);
      yield END_OF_SESSIONS;
    }
    yield* this.frames(this.record.database);
  }

  private async *frames(database: string): AsyncGenerator<Uint8Array> {
    let from: Uint8Array | null = new Uint8Array(0);
    while (from !== null) {
      // A cursor is never kept over an await: each piece seeks its own start.
      const frames: Uint8Array[] = [];
      let bytes = 0;
      let next: Uint8Array | null = null;
      for (const [place, value] of this.view.range(database, from.length === 0 ? {} : { from })) {
        if (bytes >= PIECE_BYTES) {
          next = place;
          break;
        }
        frames.push(frameOf(value));
        bytes += value.length;
      }
      if (frames.length > 0) yield joined(frames);
      from = next;
    }
  }

  release(): void {
    this.view.release();
  }
}

function joined(parts: readonly Uint8Array[]): Uint8Array {
  const out = new Uint8Array(parts.reduce((bytes, part) => bytes + part.length, 0));
  let at = 0;
  for (const part of parts) {
    out.set(part, at);
    at += part.length;
  }
  return out;
}
