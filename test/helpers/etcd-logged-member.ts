// A made member of etcd whose db and log agree, of any size. It has only what the comparison of the two reads.
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { boltCounter } from '../../src/engine/formats/bbolt/bytes.ts';
import { writeBolt } from './bbolt-writer.ts';
import { bytesField, EtcdWalWriter, putRequest, varintField } from './etcd-wal-writer.ts';

export interface MadePut {
  readonly key: string;
  readonly value: Buffer;
  /** It is a transaction that expects its key at this revision. */
  readonly expected?: number;
  /** `failed` makes no revision, and `compacted` leaves no row. */
  readonly fate?: 'failed' | 'compacted';
}

/** A value that cannot be packed, and depends on its key alone. */
export function noisePut(key: string, bytes: number): MadePut {
  return { key, value: crypto.createHash('shake256', { outputLength: bytes }).update(key).digest() };
}

function requestOf({ key, value, expected }: MadePut): Buffer {
  if (expected === undefined) return putRequest(key, value);
  const compare = Buffer.concat([varintField(2, 2), bytesField(3, key), varintField(6, expected)]);
  const put = Buffer.concat([bytesField(1, key), bytesField(2, value)]);
  return bytesField(6, Buffer.concat([bytesField(1, compare), bytesField(2, bytesField(2, put))]));
}

/** The puts have the indexes from 1 on, and the revisions from 2 on. The log no longer holds the `older` ones. */
export function layLoggedMember(dataDir: string, older: readonly MadePut[], logged: readonly MadePut[]): string {
  const all = [...older, ...logged];
  const log = new EtcdWalWriter(path.join(dataDir, 'member/wal'));
  const purged = log.file;
  if (older.length > 0) log.cut(older.length + 1);
  for (const [at, put] of logged.entries()) log.entry({ term: 2, index: older.length + at + 1, data: requestOf(put) });
  log.state(2, '1', all.length);
  log.close(4096);
  if (older.length > 0) fs.rmSync(purged);

  const made = all.filter(({ fate }) => fate !== 'failed');
  const revisionKey = (main: number): Buffer => Buffer.concat([boltCounter(main), Buffer.from('_'), boltCounter(0)]);
  const items = made.flatMap(({ key, value, fate }, at) => {
    const row = Buffer.concat([bytesField(1, key), varintField(3, at + 2), bytesField(5, value)]);
    return fate === 'compacted' ? [] : [[revisionKey(at + 2), row] as const];
  });
  const meta: [Buffer, Buffer][] = [[Buffer.from('consistent_index'), boltCounter(all.length)]];
  if (made.some(({ fate }) => fate === 'compacted'))
    for (const name of ['finished', 'scheduled'])
      meta.push([Buffer.from(`${name}CompactRev`), revisionKey(made.length + 1)]);
  fs.mkdirSync(path.join(dataDir, 'member/snap'), { recursive: true });
  writeBolt(path.join(dataDir, 'member/snap/db'), [
    { name: 'key', items },
    { name: 'meta', items: meta, inline: true },
  ]);
  return dataDir;
}

/** Replaces the last place in a file that holds `right`. */
export function overwriteIn(file: string, right: Buffer | string, wrong: Buffer | string): void {
  const bytes = fs.readFileSync(file);
  const at = bytes.lastIndexOf(right);
  if (at === -1) throw new Error(`${file} does not hold what is to be damaged`);
  Buffer.from(wrong).copy(bytes, at);
  fs.writeFileSync(file, bytes);
}
