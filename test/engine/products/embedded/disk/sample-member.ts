import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { openLmdb } from '../../../../../src/engine/raft/native/pages/lmdb-file.ts';
import type { LmdbView } from '../../../../../src/engine/raft/native/pages/lmdb-file.ts';
import { nativeReader } from '../../../../../src/engine/products/embedded/disk/reader.ts';
import type { LogRecord, MemberReading } from '../../../../../src/engine/model/reading.ts';
import { identityOf, NativeWriter, threeMembers } from '../../../../helpers/native-writer.ts';
import { memorySource } from '../../../../helpers/memory-source.ts';

export const PAGE = 4096;

/** Two terms, a snapshot at 25, 61 entries; the batch of entries 13..22 fills pages of its own. */
export async function writeMember(directory: string): Promise<void> {
  const writer = await NativeWriter.create(directory, identityOf('n1'), threeMembers());
  for (let i = 0; i < 10; i++) await writer.puts(1, [[`a${i}`, 'one']], { noop: i === 0, commit: 2 + i });
  await writer.puts(
    1,
    Array.from({ length: 10 }, (_, i): [string, string] => [`big${i}`, 'x'.repeat(2000)]),
    { commit: 20 },
  );
  for (let i = 0; i < 8; i++)
    await writer.puts(
      2,
      [
        [`b${i}`, 'two'],
        [`b${i}`, 'three'],
      ],
      { noop: i === 0, commit: 25 },
    );
  await writer.snapshot();
  for (let i = 0; i < 22; i++) await writer.puts(4, [[`c${i}`, 'four']], { commit: 40 });
  await writer.vote(5, 'n3');
  await writer.close();
}

export function read(directory: string): MemberReading {
  return nativeReader.read(directory, {});
}

/** A copy beside the sample, to damage. */
export function copyOf(sample: string, name: string): string {
  const copy = path.join(path.dirname(sample), name);
  fs.rmSync(copy, { recursive: true, force: true });
  fs.cpSync(sample, copy, { recursive: true });
  return copy;
}

/** Changes bytes of a copy's log environment. */
export function damaged(
  sample: string,
  name: string,
  change: (bytes: Buffer, view: LmdbView) => Buffer | void,
): string {
  const copy = copyOf(sample, name);
  const file = path.join(copy, 'raft/data.mdb');
  const bytes = fs.readFileSync(file);
  const [view] = openLmdb(memorySource('', bytes)).views;
  assert.ok(view);
  fs.writeFileSync(file, change(bytes, view) ?? bytes);
  return copy;
}

export function indexesOf(records: Iterable<LogRecord>): number[] {
  return [...records].flatMap((record) => (record.type === 'entry' ? [record.index] : []));
}

export const range = (from: number, to: number): number[] => Array.from({ length: to - from + 1 }, (_, i) => from + i);
export const LAST = 61;
