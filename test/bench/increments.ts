// Full snapshots against increments on real files: bytes written, and the time to write and to read back.
// Usage: npm run bench:increments
import fs from 'node:fs';
import os from 'node:os';
import { NodeDisk } from '../../src/engine/raft/adapters/node-disk.ts';
import { encodeRecord } from '../../src/engine/raft/native/kv-record.ts';
import { frameOf, streamHead } from '../../src/engine/raft/native/kv-stream.ts';
import { contentEnd } from '../../src/engine/raft/native/snapshot-layout.ts';
import { MAX_INCREMENTS } from '../../src/engine/raft/native/snapshot-manifest.ts';
import type { SnapshotHead, SnapshotManifest } from '../../src/engine/raft/ports/snapshot-files.ts';
import { SnapshotFileStore } from '../../src/engine/raft/storage/snapshot-files.ts';
import { threeMembers } from '../helpers/native-writer.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const KEYS = 100_000;
const row = (key: number, revision: number): Uint8Array =>
  frameOf(encodeRecord({ key: Buffer.from(`${KEYS + key}`), value: Buffer.alloc(1000, key), revision }));
const rows = Array.from({ length: KEYS }, (_, key) => row(key, 1));
const root = temporaryDirectory('raft-inspector-bench-');
const store = new SnapshotFileStore(new NodeDisk(root));
const runs: { kind: string; MB: number; writeMs: number; readMs: number }[] = [];

async function* content(): AsyncGenerator<Uint8Array> {
  yield streamHead(false);
  for (let at = 0; at < KEYS; at += 250) yield Buffer.concat(rows.slice(at, at + 250));
}

async function measure(kind: string, write: (head: SnapshotHead) => Promise<SnapshotManifest | null>): Promise<string> {
  const place = { index: runs.length + 1, term: 1, configuration: { index: 1, configuration: threeMembers() } };
  const lineage = { clusterId: 'bench', generation: 1, machine: 'kv', featureLevel: 3 };
  const began = performance.now();
  const manifest = await write({ ...place, ...lineage, chainHash: '0'.repeat(32), stateHash: '', takenAtMs: 0 });
  if (manifest === null) throw new Error('the chain ended early');
  const written = performance.now();
  const reader = await store.open(manifest.id);
  for await (const chunk of reader.chunks()) void chunk;
  await reader.close();
  runs.push({ kind, MB: contentEnd(manifest) / 1e6, writeMs: written - began, readMs: performance.now() - written });
  return manifest.id;
}

try {
  let id = await measure('full', (head) => store.write(head, content()));
  for (let round = 0; round < MAX_INCREMENTS; round++) {
    for (let key = round; key < KEYS; key += 100) rows[key] = row(key, round + 2);
    id = await measure('increment', (head) =>
      store.writeIncrement(head, content(), { id, maxIncrements: MAX_INCREMENTS }),
    );
    await measure('full', (head) => store.write(head, content()));
  }
  console.log(`${os.cpus()[0]?.model}, Node ${process.version}: ${KEYS} keys, 1 % changed each time; medians`);
  for (const kind of ['full', 'increment'])
    for (const of of ['MB', 'writeMs', 'readMs'] as const) {
      const all = runs.flatMap((run) => (run.kind === kind ? [run[of]] : [])).sort((a, b) => a - b);
      console.log(`${kind} ${of} ${all[all.length >> 1]?.toFixed(1)}`);
    }
} finally {
  fs.rmSync(root, { recursive: true, force: true });
}
