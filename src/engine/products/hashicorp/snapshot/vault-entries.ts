import type { RecordSink } from '../../../disk/snapshots/reader.ts';
import type { UsageCounter } from '../../../disk/snapshots/usage.ts';
import { ProtobufError, ProtobufReader } from '../../../formats/protobuf.ts';
import { OPENBAO } from '../client.ts';
import type { PartCounter, StateContent } from './part-counter.ts';
import { MAX_TRIAL_BYTES } from './trial-restore.ts';
import { countVaultEntry } from './usage.ts';
import { OPENBAO_ROOT_KEY, SealSettings } from './vault-seal.ts';

/** Field 1 of a StorageEntry (the key), length-delimited; every entry begins with it. */
const KEY_TAG = 0x0a;
const EMPTY = Buffer.alloc(0);

/** Receives an entry. Its bytes are a part of the chunk, unless it spans several. */
export type EntryListener = (key: Uint8Array, value: Uint8Array, whole: Uint8Array) => void;

/**
 * Splits Vault's state.bin into its entries (vault physical/raft/snapshot.go, types.proto): a uvarint length and a
 * `StorageEntry` {1 key, 2 value}, until the end. Only an entry that spans two chunks is copied.
 */
export class StorageEntryReader {
  count = 0;
  bytes = 0;
  problem: StateContent['problem'] = null;
  private remaining = 0;
  private length = 0;
  private lengthBytes = 0;
  private entryStart = 0;
  private pieces: Buffer[] = [];

  constructor(private readonly listener: EntryListener) {}

  write(bytes: Uint8Array): void {
    // A part of a plain array is made several times faster than a part of a Buffer.
    const chunk = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
    let at = 0;
    while (at < chunk.length && this.problem === null) {
      if (this.remaining === 0) {
        if (this.lengthBytes === 0) this.entryStart = this.bytes + at;
        this.takeLength(chunk[at++] as number);
        continue;
      }
      const piece = chunk.subarray(at, at + this.remaining);
      this.remaining -= piece.length;
      at += piece.length;
      if (this.pieces.length === 0 && piece[0] !== KEY_TAG) this.refuse('holds an entry without a key');
      else if (this.remaining > 0) this.pieces.push(Buffer.from(piece));
      else this.takeEntry(this.pieces.length === 0 ? piece : Buffer.concat([...this.pieces.splice(0), piece]));
    }
    this.bytes += chunk.length;
  }

  end(): void {
    if (this.problem === null && (this.remaining > 0 || this.lengthBytes > 0)) this.refuse('ends inside an entry');
  }

  private takeEntry(entry: Uint8Array): void {
    let key: Uint8Array = EMPTY;
    let value: Uint8Array = EMPTY;
    try {
      for (const reader = new ProtobufReader(entry); reader.next();) {
        if (reader.field === 1) key = reader.bytes;
        if (reader.field === 2) value = reader.bytes;
      }
    } catch (error) {
      if (!(error instanceof ProtobufError)) throw error;
      return this.refuse(`holds an entry that cannot be decoded: ${error.message}`);
    }
    this.count++;
    this.listener(key, value, entry);
  }

  private takeLength(byte: number): void {
    this.length += (byte & 0x7f) << (7 * this.lengthBytes++);
    if (this.lengthBytes > 4 || this.length > MAX_TRIAL_BYTES)
      return this.refuse(`names an entry of more than ${MAX_TRIAL_BYTES} bytes`);
    if (byte >= 0x80) return;
    if (this.length === 0) return this.refuse('holds an empty entry');
    this.remaining = this.length;
    this.length = this.lengthBytes = 0;
  }

  private refuse(message: string): void {
    this.problem = { byteOffset: this.entryStart, message };
  }
}

/** Counts the entries of a Vault snapshot, and reads its seal. All other values are encrypted. */
export class StorageEntryCounter implements PartCounter {
  private readonly seal = new SealSettings();
  private readonly reader: StorageEntryReader;
  private fork: Pick<StateContent, 'fork'> = {};

  constructor(
    records?: RecordSink,
    private readonly usage?: UsageCounter,
  ) {
    this.reader = new StorageEntryReader((key, value, whole) => {
      this.seal.read(key, value);
      if (key.length === OPENBAO_ROOT_KEY.length && OPENBAO_ROOT_KEY.equals(key)) this.fork = { fork: OPENBAO.name };
      if (usage !== undefined) countVaultEntry(usage, key, whole.length);
      records?.put('StorageEntry', Buffer.from(key).toString('utf8'), Buffer.from(whole));
    });
  }

  write(chunk: Uint8Array): void {
    this.reader.write(chunk);
  }

  end(): StateContent {
    this.reader.end();
    const { count, bytes, problem } = this.reader;
    const parts = [{ type: 'StorageEntry', count, bytes }];
    return {
      kind: 'vault',
      parts,
      lastIndex: null,
      formatVersion: null,
      problem,
      needs: this.seal.needs(),
      ...(this.usage && { usage: this.usage.end() }),
      ...this.fork,
    };
  }
}
