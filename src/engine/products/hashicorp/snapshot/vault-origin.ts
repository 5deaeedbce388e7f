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
import { STORED_ROOT_KEY } from '../disk/vault-key-changes.ts';
import { StorageEntryCounter } from './vault-entries.ts';

/** Vault writes these entries when it is initialised. They are encrypted, and are compared as they are stored. */
const VAULT_KEYS = ['core/cluster/local/info', 'core/keyring', 'core/wrapping/jwtkey'];

export function vaultOrigin({ samples, sealId }: VaultSampleSink): SnapshotOrigin {
  return {
    ...(sealId !== undefined && { sealId }),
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
  /** A digest of the root key as the seal has encrypted it. Every rekey writes that again. */
  sealId: string | undefined;
  isComplete = false;

  put(type: string, key: string, entry: Uint8Array): void {
    if (type !== 'StorageEntry') return;
    this.isComplete ||= VAULT_KEYS.every((wanted) => wanted < key);
    if (key === STORED_ROOT_KEY) this.sealId = sampleDigest(entry).slice(0, 16);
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
