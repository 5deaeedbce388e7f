import crypto from 'node:crypto';
import path from 'node:path';
import { pipeline, Readable } from 'node:stream';
import zlib from 'node:zlib';
import { InspectorError } from '../../errors.ts';
import { BoltFile } from '../../formats/bbolt/file.ts';
import type { BoltBucket } from '../../formats/bbolt/types.ts';
import { findDataDir } from '../../products/etcd/disk/data-dir.ts';
import { FileSource } from '../../system/file-source.ts';
import { findLayout } from '../../products/hashicorp/disk/layout.ts';
import type { RecordSink } from './record-sink.ts';
import { StorageEntryCounter } from '../../products/hashicorp/snapshot/storage-entry-counter.ts';
import { readTar } from '../../formats/archives/tar.ts';

/** Digests of stored values that do not change within one cluster, by their keys as latin1 text. */
export type Marks = Map<string, string>;

/** What tells the cluster of a snapshot from another one whose members have the same names. */
export interface SnapshotOrigin {
  /** Embedded engine: the name of the cluster, the chain hash of the last entry, and the addresses of the members. */
  readonly clusterId?: string;
  readonly chainHash?: string;
  readonly addresses?: readonly string[];
  /** etcd: hashes of the state are comparable only where this is equal. */
  readonly compactRevision?: number;
  /** etcd: its oldest and newest revisions. */
  readonly etcdMarks?: Marks;
  /** Vault: entries that are written when it is initialised. They are encrypted, and compared as they are stored. */
  readonly vaultMarks?: Marks;
}

/** Null where the two have no key in common. */
export type Sameness = 'same' | 'other' | null;

const VAULT_KEYS = ['core/cluster/local/info', 'core/keyring', 'core/wrapping/jwtkey'];
const ETCD_ROWS = 32;

export function readEtcdMarks(bolt: BoltFile, revision: number): Marks {
  const marks: Marks = new Map();
  const newest = Buffer.alloc(8);
  newest.writeBigUInt64BE(BigInt(Math.max(0, revision - ETCD_ROWS + 1)));
  for (const from of [Buffer.alloc(8), newest]) {
    let rows = 0;
    for (const { key, value } of bolt.bucket('key')?.items({ from }) ?? []) {
      marks.set(key.toString('latin1'), digestOf(value));
      if (++rows === ETCD_ROWS) break;
    }
  }
  return marks;
}

/** Collects the marks from the entries of a Vault snapshot, which come sorted by key. */
export class VaultMarkSink implements RecordSink {
  readonly marks: Marks = new Map();
  isComplete = false;

  put(type: string, key: string, entry: Uint8Array): void {
    if (type !== 'StorageEntry') return;
    this.isComplete ||= VAULT_KEYS.every((wanted) => wanted < key);
    if (!VAULT_KEYS.includes(key)) return;
    // Tag, length and key; then the tag and the varint length of the value.
    let at = 2 + key.length + 1;
    while ((entry[at] ?? 0) >= 0x80) at++;
    this.marks.set(key, digestOf(entry.subarray(at + 1)));
  }

  delete(): void {}
}

/** Reads only the beginning of the snapshot that a running Vault sends, and stores nothing. */
export async function readVaultMarks(chunks: AsyncIterable<Uint8Array>): Promise<Marks> {
  const sink = new VaultMarkSink();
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
  return sink.marks;
}

/** Vault rewrites some of these entries, when its keys are rotated for example. One that is equal is proof enough. */
export function compareVaultMarks(own: Marks, other: Marks): Sameness {
  const shared = [...own].filter(([key]) => other.has(key));
  if (shared.length === 0) return null;
  return shared.some(([key, digest]) => other.get(key) === digest) ? 'same' : 'other';
}

/** Compares the marks of a snapshot with the state file in a member's data directory. */
export function compareWithState({ etcdMarks, vaultMarks }: SnapshotOrigin, directory: string): Sameness {
  if (vaultMarks !== undefined) {
    const layout = findLayout(directory);
    const file = layout?.vault == null ? undefined : path.join(layout.root, layout.vault);
    return compareVaultMarks(vaultMarks, readStored(file, 'data', vaultMarks));
  }
  if (etcdMarks === undefined) return null;
  // A revision is never rewritten: one that differs proves another history.
  const stored = [...readStored(findDataDir(directory)?.db?.path, 'key', etcdMarks)];
  if (stored.length === 0) return null;
  return stored.every(([key, digest]) => etcdMarks.get(key) === digest) ? 'same' : 'other';
}

/** What a bbolt file holds under the same keys; nothing where it is missing or damaged. */
function readStored(file: string | undefined, name: string, wanted: Marks): Marks {
  if (file === undefined) return new Map();
  try {
    using source = FileSource.open(file);
    const bucket: BoltBucket | null = BoltFile.open(source).bucket(name);
    return new Map(
      [...wanted.keys()].flatMap((key) => {
        const value = bucket?.get(Buffer.from(key, 'latin1')) ?? null;
        return value === null ? [] : [[key, digestOf(value)] as const];
      }),
    );
  } catch (error) {
    if (error instanceof InspectorError) return new Map();
    throw error;
  }
}

function digestOf(value: Uint8Array): string {
  return crypto.createHash('sha256').update(value).digest('hex');
}
