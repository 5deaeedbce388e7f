// Generates what a shipper with the guide's settings leaves in a bucket with versioning, at one write a second.
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import { bytesField, varintField } from '../../src/engine/formats/protobuf-writer.ts';
import { encryptTo, type Transform, transformBytes } from '../../src/engine/workflows/repository/encryption.ts';
import { setFormatMark } from '../../src/engine/workflows/repository/format-mark.ts';
import { JOINED_SEGMENTS, storeJoined } from '../../src/engine/workflows/repository/join.ts';
import { Lease } from '../../src/engine/workflows/repository/lease.ts';
import type { ObjectStore } from '../../src/engine/workflows/repository/object-store.ts';
import { prune } from '../../src/engine/workflows/repository/prune.ts';
import {
  nameByTime,
  nameHistory,
  recordName,
  type SnapshotRecord,
  tagCluster,
  writeJson,
} from '../../src/engine/workflows/repository/record.ts';
import { encodeEntry, namePrefix, nameSegment, RECENT, toTip } from '../../src/engine/workflows/repository/segment.ts';
import { writeEtcdSnapshot } from './inputs.ts';

export const DAY_S = 86_400;
const KEPT_DAYS = 7;
const RENEWAL_S = 5;
const LEASES = 20;

export interface Aging {
  readonly days: number;
  readonly recipients: string[];
  /** Set for joined objects whose segments are encrypted one by one, as a prune and earlier releases write them. */
  readonly encryptsEach?: boolean;
  /** A file for the snapshots. */
  readonly scratch: string;
}

/** The last snapshot is a day old. The log before it is never replayed, so each of its objects has only one entry. */
export async function generateRepository(store: ObjectStore, aging: Aging): Promise<{ history: string; end: number }> {
  const { days, recipients } = aging;
  const startMs = Date.now() - days * DAY_S * 1000 - 60_000;
  const history = nameHistory(nameByTime(startMs), 1, tagCluster({ clusterId: null, recipients }));
  const encrypt = await encryptTo(recipients);
  const indexAt = (day: number): number => 1000 + day * DAY_S;
  const timeOf = (index: number): number => startMs + (index - indexAt(0)) * 1000;
  for (let day = 0; day < days; day++) {
    const [index, atMs] = [indexAt(day), timeOf(indexAt(day))];
    await storeSnapshot(store, aging, encrypt, { index, atMs, history: day === 0 ? history : null });
  }
  const end = indexAt(days);
  for (let first = indexAt(0) + 1; first <= end; first += JOINED_SEGMENTS) {
    const last = Math.min(end, first + JOINED_SEGMENTS - 1);
    const isReplayed = last > indexAt(days - 1);
    const parts = [];
    for (let index = isReplayed ? first : last; index <= last; index++) {
      const put = Buffer.concat([
        bytesField(1, `app/${index}`),
        bytesField(2, crypto.randomBytes(100).toString('hex')),
      ]);
      const data = Buffer.concat([bytesField(4, put), bytesField(100, varintField(1, index))]);
      const entry = { index, term: 2, kind: 'command', data };
      const packed = zlib.gzipSync(encodeEntry(entry), { level: 1 });
      const stored = aging.encryptsEach ? await transformBytes(encrypt, packed) : Buffer.from(packed);
      const place = { history, first: isReplayed ? index : first, tip: toTip(entry), atMs: timeOf(index) };
      const name = `${nameSegment(place, stored)}.gz${aging.encryptsEach ? '.age' : ''}`;
      parts.push({ segment: { ...place, name, bytes: stored.length, isJoined: false }, stored });
    }
    await storeJoined(store, parts, recipients.length === 0 || aging.encryptsEach ? undefined : encrypt);
  }
  await setFormatMark(store);
  const lease = new Lease(store, 1000);
  for (let n = 0; n < LEASES; n++)
    await lease.write({ history, index: end, completeAtMs: timeOf(end) }, { isReleased: true });
  await prune(store, { keep: undefined, keepWithinMs: KEPT_DAYS * DAY_S * 1000, act: true });
  return { history, end };
}

async function storeSnapshot(
  store: ObjectStore,
  { recipients, scratch }: Aging,
  encrypt: Transform,
  { index, atMs, history }: { index: number; atMs: number; history: string | null },
): Promise<void> {
  const { revision } = writeEtcdSnapshot(scratch, 500, 32, index);
  const stored = await transformBytes(encrypt, fs.readFileSync(scratch));
  const name = history?.split('-t1-')[0] ?? nameByTime(atMs);
  const record: SnapshotRecord = {
    format: 2,
    object: `snapshots/${name}.snap${recipients.length === 0 ? '' : '.age'}`,
    bytes: stored.length,
    sha256: crypto.hash('sha256', stored, 'hex'),
    recipients,
    takenAt: new Date(atMs).toISOString(),
    product: 'etcd',
    clusterId: null,
    members: [],
    addresses: [],
    index,
    term: 2,
    revision,
    history,
    timeline: 1,
  };
  await store.put(record.object, [stored]);
  await writeJson(store, recordName(record), record);
}

/**
 * Adds the deleted segments and leases to the files of a MinIO. Deleting them through its API would take hours, so each
 * is a hard link to the file of one real delete marker. Returns their number.
 * @param directory Where MinIO keeps the repository.
 */
export async function addDeleteMarkers(
  store: ObjectStore,
  directory: string,
  { history, end, days }: { history: string; end: number; days: number },
): Promise<number> {
  await store.put('sample', [Buffer.alloc(400)]);
  await store.remove(['sample']);
  let [count, model] = [0, ''];
  const hide = (name: string): void => {
    const file = path.join(directory, name, 'xl.meta');
    fs.mkdirSync(path.dirname(file), { recursive: true });
    // File systems limit the links to one file.
    if (count++ % 50_000 === 0) fs.copyFileSync(path.join(directory, 'sample/xl.meta'), (model = file));
    else fs.linkSync(model, file);
  };
  for (let index = end - days * DAY_S + 2; index <= end; index++)
    hide(`${namePrefix(history, index, RECENT)}-${index}-2-${Date.now()}-00000000-${'0'.repeat(32)}.gz.age`);
  let oldest = 0;
  for await (const { name } of store.list('lease')) oldest = Number(name.replaceAll(/\D/g, ''));
  for (let age = LEASES; age < LEASES + (days * DAY_S) / RENEWAL_S; age++)
    hide(String(oldest + age).replace(/(\d{6})(\d{3})(\d{3})/, 'lease/$1/$2/$3.json'));
  return count;
}
