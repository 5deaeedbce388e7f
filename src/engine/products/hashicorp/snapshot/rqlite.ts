import path from 'node:path';
import { crc32c } from '../../../raft/native/crc32c.ts';
import { FileSource, isDirectory, isFile, listDirectory } from '../../../system/file-source.ts';
import type { SnapshotMeta } from '../disk/snapshot-meta.ts';
import { rqliteState } from '../disk/file-snapshots.ts';
import { blankReport, CheckList, concluded, type Verified } from '../../../disk/snapshots/check-list.ts';
import { metaFields, readMeta } from './snapshot-meta.ts';
import { timeInName } from './name.ts';

// rqlite keeps SQLite files where hashicorp/raft has state.bin (rqlite snapshot/DESIGN.md, v10; snapshot/store.go, v8
// and v9):
//
//   v8, v9  rsnapshots/<id>/meta.json  and beside the directory  rsnapshots/<id>.db
//   v10     wsnapshots/<id>/meta.json, data.db (full) and *.wal (what came after), each with <file>.crc32
const STORES = ['rsnapshots', 'wsnapshots'];
const FULL = 'data.db';
const MAX_SIDECAR_BYTES = 1024;

/** Whether a directory with a meta.json is rqlite's, going by its files or by the name of its parent. */
export function isRqliteSnapshot(directory: string): boolean {
  if (isFile(path.join(directory, 'state.bin'))) return false;
  const store = path.basename(path.dirname(path.resolve(directory)));
  return STORES.includes(store) || filesInside(directory).length > 0 || isFile(fileBeside(directory));
}

function filesInside(directory: string): string[] {
  const names = listDirectory(directory).filter((name) => name === FULL || name.endsWith('.wal'));
  return names.map((name) => path.join(directory, name));
}

function fileBeside(directory: string): string {
  return `${path.resolve(directory)}.db`;
}

/** Verifies one rqlite snapshot. Only v10 has checksums, so an older snapshot is at best unverifiable. */
export function verifyRqliteSnapshot(directory: string, name: string): Verified {
  const list = new CheckList(name);
  const meta = readMeta(list, directory, name);
  if (meta !== null) list.pass('meta', `version ${meta.Version}, term ${meta.Term}, index ${meta.Index}`);
  const bytes = meta === null ? 0 : checkState(list, directory, name, meta);
  return concluded(
    {
      ...blankReport(directory, 'rqlite-snapshot', bytes),
      ...(meta === null ? {} : metaFields(meta)),
      takenAt: timeInName(path.basename(path.resolve(directory))),
    },
    list,
  );
}

/** Makes the same checks as `inspect member`, and also reads the files in full to verify their checksums. */
function checkState(list: CheckList, directory: string, name: string, meta: SnapshotMeta): number {
  const inside = filesInside(directory);
  const { bytes, problem, needsFull } = rqliteState(directory, meta, inside.length > 0 ? 'rqlite-10' : 'rqlite-8');
  if (problem !== null) {
    list.fail('state', problem, null);
    return bytes;
  }
  if (needsFull) checkBase(list, directory);
  for (const file of inside.length > 0 ? inside : [fileBeside(directory)]) checkSum(list, file, name);
  return bytes;
}

/** A snapshot with only write-ahead logs needs the snapshot before it. */
function checkBase(list: CheckList, directory: string): void {
  const store = path.dirname(path.resolve(directory));
  const id = path.basename(path.resolve(directory));
  const older = listDirectory(store).filter((name) => isDirectory(path.join(store, name)) && isOlder(name, id));
  const full = older.find((name) => isFile(path.join(store, name, FULL)));
  if (full === undefined) list.fail('base', 'holds changes only, and the full snapshot before it is missing', null);
  else list.pass('base', `holds the changes since ${full}`);
}

function isOlder(name: string, than: string): boolean {
  const [a, b] = [name, than].map((text) => text.split('-').map(Number));
  const at = a?.findIndex((part, index) => part !== b?.[index]) ?? -1;
  return !name.endsWith('.tmp') && at >= 0 && (a?.[at] ?? 0) < (b?.[at] ?? 0);
}

function checkSum(list: CheckList, from: string, name: string): void {
  const wanted = sumIn(`${from}.crc32`);
  const file = path.basename(from);
  if (wanted === null)
    return list.unknown('checksum', `${file} carries no checksum`, "Save one with rqlite's own backup, and keep both");
  using source = FileSource.open(from, `${name}/${file}`);
  let sum = 0;
  for (const chunk of source.chunks()) sum = crc32c(chunk, sum);
  if (sum === wanted) list.pass('crc32c', `${file} matches its checksum`);
  else list.fail('crc32c', `the CRC-32C of ${file} is not the one in ${file}.crc32`, 0, { file: source.name });
}

/** `{"crc":"1a2b3c4d","type":"castagnoli"}` (rqlite snapshot/sidecar, v10); null for none, or for another kind. */
function sumIn(sidecar: string): number | null {
  try {
    using source = FileSource.open(sidecar);
    const text = source.read(0, MAX_SIDECAR_BYTES).toString('utf8');
    const { crc, type } = JSON.parse(text) as { crc?: unknown; type?: unknown };
    return type === 'castagnoli' && typeof crc === 'string' && /^[0-9a-f]{8}$/.test(crc)
      ? Number.parseInt(crc, 16)
      : null;
  } catch {
    return null;
  }
}
