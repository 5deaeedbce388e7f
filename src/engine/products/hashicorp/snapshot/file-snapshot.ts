import path from 'node:path';
import { UnreadableError } from '../../../errors.ts';
import { Crc64 } from '../../../formats/crc64.ts';
import { FileSource, isDirectory, isFile, listDirectory, readFileStart } from '../../../system/file-source.ts';
import type { SnapshotMeta } from '../disk/snapshot-meta.ts';
import type { VerifyOptions } from '../../../disk/snapshots/reader.ts';
import { blankReport, CheckList, concluded, type Verified } from '../../../disk/snapshots/check-list.ts';
import { checkContent, contentVersion, metaFields, readMeta } from './snapshot-meta.ts';
import { StateCounter } from './state-content.ts';
import type { StateContent } from './part-counter.ts';
import { timeInName } from './name.ts';
import { crc32c } from '../../../system/crc32c.ts';
import { rqliteState } from '../disk/file-snapshots.ts';

/**
 * A snapshot directory of hashicorp/raft's FileSnapshotStore (file_snapshot.go, v1.7.3): `meta.json` with a CRC-64 of
 * `state.bin`. The state is read once, for checksum and count together.
 * @param name The directory's path below the member's, to name it in findings.
 */
export function verifyFileSnapshot(directory: string, name: string, options: VerifyOptions = {}): Verified {
  const list = new CheckList(name);
  const id = path.basename(path.resolve(directory));
  const meta = readMeta(list, directory, name);
  const state = readState(list, directory, name, options);
  if (meta !== null) checkMeta(list, meta, id, `${name}/meta.json`);
  if (meta !== null && state !== null) checkState(list, meta, state, name);
  if (state !== null)
    checkContent(list, state.content, meta, {
      file: `${name}/state.bin`,
      byteOffset: state.content.problem?.byteOffset ?? 0,
    });
  const report = {
    ...blankReport(directory, 'file-snapshot', state?.bytes ?? 0),
    ...positionInName(id),
    ...(meta && metaFields(meta)),
    ...contentFields(state?.content ?? null, meta),
    takenAt: timeInName(meta?.ID ?? id) ?? timeInName(id),
  };
  return concluded(report, list);
}

/** A directory is named `<term>-<index>-<time>`. */
function positionInName(id: string): { term: number | null; index: number | null } {
  const [, term, index] = /^(\d{1,15})-(\d{1,15})-\d+$/.exec(id) ?? [];
  return { term: term === undefined ? null : Number(term), index: index === undefined ? null : Number(index) };
}

function contentFields(content: StateContent | null, meta: SnapshotMeta | null) {
  return {
    parts: content?.parts ?? [],
    ...(content?.usage && { usage: content.usage }),
    ...(content?.needs?.length ? { needs: content.needs } : {}),
    formatVersion: contentVersion(content, meta),
  };
}

interface State {
  bytes: number;
  crc: Buffer;
  content: StateContent;
}

function readState(list: CheckList, directory: string, name: string, options: VerifyOptions): State | null {
  try {
    using source = FileSource.open(path.join(directory, 'state.bin'), `${name}/state.bin`);
    const crc = new Crc64();
    const counter = new StateCounter(options.depth, options.records, options.countsUsage);
    let done = 0;
    for (const chunk of source.chunks()) {
      crc.update(chunk);
      counter.write(chunk);
      done += chunk.length;
      options.progress?.(done, source.size, source.name);
    }
    return { bytes: source.size, crc: crc.digest(), content: counter.end() };
  } catch (error) {
    if (!(error instanceof UnreadableError)) throw error;
    list.fail('state', `state.bin: ${error.problem}`, null, { file: `${name}/state.bin` });
    return null;
  }
}

function checkMeta(list: CheckList, meta: SnapshotMeta, id: string, file: string): void {
  const fail = (problem: string): void => list.fail('meta', `meta.json ${problem}`, 0, { file });
  if (meta.Version > 1) return fail(`has version ${meta.Version}; raft knows 0 and 1`);
  if (meta.ID !== id) return fail(`says ID ${JSON.stringify(meta.ID.slice(0, 80))}, the directory is ${id}`);
  list.pass('meta', `version ${meta.Version}, term ${meta.Term}, index ${meta.Index}`);
}

/** Raft compares only the CRC. The size distinguishes a truncated copy from a flipped bit. */
function checkState(list: CheckList, meta: SnapshotMeta, state: State, name: string): void {
  const file = `${name}/state.bin`;
  const size = `state.bin has ${state.bytes} bytes`;
  if (meta.Size === state.bytes) list.pass('size', size);
  else list.fail('size', `${size}, meta.json says ${meta.Size}`, Math.min(state.bytes, meta.Size), { file });
  if (!meta.CRC)
    list.fail('crc64', 'meta.json has no CRC: the snapshot was never finished', 0, { file: `${name}/meta.json` });
  else if (state.crc.equals(Buffer.from(meta.CRC, 'base64')))
    list.pass('crc64', 'the CRC-64 of state.bin matches meta.json');
  else list.fail('crc64', 'the CRC-64 of state.bin is not the one in meta.json', 0, { file });
}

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
  const bytes = meta === null ? 0 : checkRqliteState(list, directory, name, meta);
  const report = { ...blankReport(directory, 'rqlite-snapshot', bytes), ...(meta && metaFields(meta)) };
  return concluded({ ...report, takenAt: timeInName(path.basename(path.resolve(directory))) }, list);
}

/** Makes the same checks as `inspect member`, and also reads the files in full to verify their checksums. */
function checkRqliteState(list: CheckList, directory: string, name: string, meta: SnapshotMeta): number {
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
    const text = readFileStart(sidecar, MAX_SIDECAR_BYTES).toString('utf8');
    const { crc, type } = JSON.parse(text) as { crc?: unknown; type?: unknown };
    return type === 'castagnoli' && typeof crc === 'string' && /^[0-9a-f]{8}$/.test(crc)
      ? Number.parseInt(crc, 16)
      : null;
  } catch {
    return null;
  }
}
