// Large snapshots, written directly because filling a server takes far longer. The formats are real, the content is made.
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { encode } from '@msgpack/msgpack';
import { NodeDisk } from '../../src/engine/raft/adapters/node-disk.ts';
import { encodeRecord } from '../../src/engine/raft/native/kv-record.ts';
import { KvStateHash } from '../../src/engine/raft/native/kv-state-hash.ts';
import { frameOf, streamHead } from '../../src/engine/raft/native/kv-stream.ts';
import { SnapshotFileStore } from '../../src/engine/raft/storage/snapshot-files.ts';
import { threeMembers } from '../helpers/native-writer.ts';
import { storageEntry, writeRaftArchive } from '../helpers/raft-archive.ts';

export const VALUE_BYTES = 1000;
const BATCH = 1000;
const NUMBER = '#'.repeat(10);
const NOISE = crypto.randomBytes(4 << 20);

/** Repeats a record with a rising number in its key. The first `noisyBytes` of its value, made of `v`, are random. */
function stateOf(head: Uint8Array, record: Buffer, bytes: number, noisyBytes: number) {
  const batches = Math.ceil(bytes / record.length / BATCH);
  const [numberAt, valueAt] = [record.indexOf(NUMBER), record.indexOf('vvvv')];
  function* chunks(): Generator<Buffer> {
    yield Buffer.from(head);
    for (let number = 0; number < batches * BATCH;) {
      const batch = Buffer.alloc(record.length * BATCH, record);
      for (let at = 0; at < batch.length; at += record.length, number++) {
        batch.write(String(number).padStart(10, '0'), at + numberAt);
        const from = (number * noisyBytes) % (NOISE.length - noisyBytes);
        NOISE.copy(batch, at + valueAt, from, from + noisyBytes);
      }
      yield batch;
    }
  }
  return { bytes: head.length + batches * BATCH * record.length, chunks: chunks() };
}

const VALUE = Buffer.alloc(VALUE_BYTES, 'v');
const INDEXES = { CreateIndex: 7, ModifyIndex: 7 };

/** Keys and values that gzip shrinks to about a quarter. */
export function writeConsulSnapshot(file: string, bytes: number): Promise<string> {
  const entry = { ...INDEXES, Flags: 0, Key: `bench/${NUMBER}`, LockIndex: 0, Session: '', Value: VALUE };
  const record = Buffer.concat([Buffer.of(2), encode(entry)]);
  return writeRaftArchive(file, stateOf(encode({ LastIndex: 100 }), record, bytes, VALUE_BYTES / 4));
}

/** Variables that gzip shrinks to about a quarter. */
export function writeNomadSnapshot(file: string, bytes: number): Promise<string> {
  const entry = { ...INDEXES, Namespace: 'default', Path: `bench/${NUMBER}`, KeyID: crypto.randomUUID(), Data: VALUE };
  const record = Buffer.concat([Buffer.of(22), encode(entry)]);
  return writeRaftArchive(file, stateOf(encode({}), record, bytes, VALUE_BYTES / 4));
}

/** Encrypted values do not shrink, so they are stored in the gzip stream as they are. */
export function writeVaultSnapshot(file: string, bytes: number): Promise<string> {
  const seal = storageEntry('core/seal-config', '{"type":"shamir","secret_shares":5,"secret_threshold":3}');
  const state = stateOf(seal, storageEntry(`logical/${NUMBER}`, VALUE), bytes, VALUE_BYTES);
  return writeRaftArchive(file, state, { isSealed: true, level: 0 });
}

export async function writeNativeSnapshot(directory: string, bytes: number): Promise<string> {
  const keys = Math.ceil(bytes / (VALUE_BYTES + 30) / BATCH) * BATCH;
  const pair = (number: number) => ({ key: Buffer.from(String(number).padStart(10, '0')), value: VALUE, revision: 7 });
  const hash = KvStateHash.empty();
  for (let number = 0; number < keys; number++) hash.add(pair(number).key, VALUE, 7);
  async function* content(): AsyncGenerator<Uint8Array> {
    yield streamHead(false);
    for (let first = 0; first < keys; first += BATCH)
      yield Buffer.concat(Array.from({ length: BATCH }, (_, at) => frameOf(encodeRecord(pair(first + at)))));
  }
  const place = { index: 100, term: 2, configuration: { index: 1, configuration: threeMembers() } };
  const lineage = { clusterId: 'bench', generation: 1, machine: 'kv', featureLevel: 3 };
  const head = { ...place, ...lineage, chainHash: '0'.repeat(32), stateHash: hash.toString(), takenAtMs: 0 };
  fs.mkdirSync(directory);
  const { id } = await new SnapshotFileStore(new NodeDisk(directory)).write(head, content());
  return path.join(directory, 'snapshots', `${id}.snap`);
}
