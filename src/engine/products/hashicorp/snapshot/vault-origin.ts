import path from 'node:path';
import { pipeline, Readable } from 'node:stream';
import zlib from 'node:zlib';
import {
  type Samples,
  type Sameness,
  readStoredSamples,
  sampleDigest,
  type SnapshotOrigin,
} from '../../../disk/snapshots/origin.ts';
import type { RecordSink } from '../../../disk/snapshots/reader.ts';
import { readTar } from '../../../formats/archives/tar.ts';
import { findLayout } from '../disk/layout.ts';
import type { PartCounter, StateContent } from './part-counter.ts';

/** Vault writes these entries when it is initialised. They are encrypted, and are compared as they are stored. */
const VAULT_KEYS = ['core/cluster/local/info', 'core/keyring', 'core/wrapping/jwtkey'];

export function vaultOrigin(samples: Samples): SnapshotOrigin {
  return {
    compareWithMember(directory) {
      const layout = findLayout(directory);
      const file = layout?.vault == null ? undefined : path.join(layout.root, layout.vault);
      return compareSamples(samples, readStoredSamples(file, 'data', samples));
    },
    // Operators choose the node ids of a Vault themselves, and often use the same ones in every cluster.
    contentProof: {
      stateFile: 'vault.db',
      compareWithSnapshot: async (chunks) => compareSamples(samples, await readSamples(chunks)),
    },
  };
}

/** Collects the samples from the entries of a Vault snapshot, which come sorted by key. */
export class VaultSampleSink implements RecordSink {
  readonly samples: Samples = new Map();
  isComplete = false;

  put(type: string, key: string, entry: Uint8Array): void {
    if (type !== 'StorageEntry') return;
    this.isComplete ||= VAULT_KEYS.every((wanted) => wanted < key);
    if (!VAULT_KEYS.includes(key)) return;
    // Tag, length and key; then the tag and the varint length of the value.
    let at = 2 + key.length + 1;
    while ((entry[at] ?? 0) >= 0x80) at++;
    this.samples.set(key, sampleDigest(entry.subarray(at + 1)));
  }

  delete(): void {}
}

/** Reads only the beginning of the snapshot that a running Vault sends, and stores nothing. */
async function readSamples(chunks: AsyncIterable<Uint8Array>): Promise<Samples> {
  const sink = new VaultSampleSink();
  const counter = new StorageEntryCounter(sink);
  async function* untilComplete(): AsyncGenerator<Buffer> {
    for await (const chunk of pipeline(Readable.from(chunks), zlib.createGunzip(), () => undefined)) {
      yield chunk as Buffer;
      if (sink.isComplete) return;
    }
  }
  await readTar(
    untilComplete(),
    'snapshot',
    () => 0,
    ({ name }) => ({ write: (chunk) => void (name === 'state.bin' && counter.write(chunk)), end: () => undefined }),
  ).catch((error: unknown) => {
    if (!sink.isComplete) throw error;
  });
  return sink.samples;
}

/** Vault rewrites some of these entries, when its keys are rotated for example. One that is equal is proof enough. */
function compareSamples(own: Samples, other: Samples): Sameness {
  const shared = [...own].filter(([key]) => other.has(key));
  if (shared.length === 0) return null;
  return shared.some(([key, digest]) => other.get(key) === digest) ? 'same' : 'other';
}

/** Field 1 of a StorageEntry (the key), length-delimited; every entry begins with it. */
const KEY_TAG = 0x0a;

/**
 * Counts Vault's state.bin (vault physical/raft/snapshot.go, types.proto): uvarint length and a `StorageEntry`, until
 * the end. Values are encrypted by the barrier, so they are stepped over.
 */
export class StorageEntryCounter implements PartCounter {
  private remaining = 0;
  private length = 0;
  private lengthBytes = 0;
  private atKey = false;
  private count = 0;
  private offset = 0;
  private entryStart = 0;
  private problem: StateContent['problem'] = null;
  /** The current entry, kept only if the caller wants the records. */
  private entry: Uint8Array[] = [];

  constructor(private readonly records?: RecordSink) {}

  write(chunk: Uint8Array): void {
    let at = 0;
    while (at < chunk.length && this.problem === null) {
      if (this.remaining === 0) {
        if (this.lengthBytes === 0) this.entryStart = this.offset + at;
        this.takeLength(chunk[at++] as number);
      } else if (this.atKey) {
        if (chunk[at] !== KEY_TAG) this.refuse('holds an entry without a key');
        this.atKey = false;
      } else {
        const taken = Math.min(this.remaining, chunk.length - at);
        if (this.records !== undefined) this.entry.push(Uint8Array.from(chunk.subarray(at, at + taken)));
        this.remaining -= taken;
        at += taken;
        if (this.remaining === 0) {
          this.count++;
          this.tell();
        }
      }
    }
    this.offset += chunk.length;
  }

  end(): StateContent {
    if (this.problem === null && (this.remaining > 0 || this.lengthBytes > 0)) this.refuse('ends inside an entry');
    const parts = [{ type: 'StorageEntry', count: this.count, bytes: this.offset }];
    return { kind: 'vault', parts, lastIndex: null, formatVersion: null, problem: this.problem };
  }

  /** The key is the first field; the value is encrypted, and differs after each write. */
  private tell(): void {
    if (this.records === undefined) return;
    const entry = Buffer.concat(this.entry.splice(0));
    const length = (entry[1] ?? 0) < 0x80 ? [entry[1] ?? 0, 2] : [((entry[1] ?? 0) & 0x7f) + 128 * (entry[2] ?? 0), 3];
    const [bytes = 0, from = 2] = length;
    this.records.put('StorageEntry', entry.toString('utf8', from, from + bytes), entry);
  }

  private takeLength(byte: number): void {
    this.length += (byte & 0x7f) * 2 ** (7 * this.lengthBytes++);
    if (!Number.isSafeInteger(this.length)) return this.refuse('names an impossible entry length');
    if (byte >= 0x80) return;
    if (this.length === 0) return this.refuse('holds an empty entry');
    [this.remaining, this.length, this.lengthBytes, this.atKey] = [this.length, 0, 0, true];
  }

  private refuse(message: string): void {
    this.problem = { byteOffset: this.entryStart, message };
  }
}
