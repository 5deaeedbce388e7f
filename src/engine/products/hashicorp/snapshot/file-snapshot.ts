import path from 'node:path';
import { UnreadableError } from '../../../errors.ts';
import { Crc64 } from '../../../formats/crc64.ts';
import { FileSource } from '../../../system/file-source.ts';
import type { SnapshotMeta } from '../disk/snapshot-meta.ts';
import type { VerifyOptions } from '../../../disk/snapshots/reader.ts';
import { blankReport, CheckList, concluded, type Verified } from '../../../disk/snapshots/check-list.ts';
import { checkContent, contentVersion, metaFields, readMeta } from './snapshot-meta.ts';
import { StateCounter } from './state-content.ts';
import type { StateContent } from './part-counter.ts';
import { timeInName } from './name.ts';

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
  const [, term, index] = /^(\d{1,15})-(\d{1,15})-\d+$/.exec(id) ?? [];
  return concluded(
    {
      ...blankReport(directory, 'file-snapshot', state?.bytes ?? 0),
      term: term === undefined ? null : Number(term),
      index: index === undefined ? null : Number(index),
      ...(meta === null ? {} : metaFields(meta)),
      parts: state?.content.parts ?? [],
      formatVersion: state === null ? (meta?.Version ?? null) : contentVersion(state.content, meta),
      takenAt: timeInName(meta?.ID ?? id) ?? timeInName(id),
    },
    list,
  );
}

interface State {
  bytes: number;
  crc: Buffer;
  content: StateContent;
}

function readState(
  list: CheckList,
  directory: string,
  name: string,
  { progress, depth, records }: VerifyOptions,
): State | null {
  try {
    using source = FileSource.open(path.join(directory, 'state.bin'), `${name}/state.bin`);
    const crc = new Crc64();
    const counter = new StateCounter(depth, records);
    let done = 0;
    for (const chunk of source.chunks()) {
      crc.update(chunk);
      counter.write(chunk);
      done += chunk.length;
      progress?.(done, source.size, source.name);
    }
    return { bytes: source.size, crc: crc.digest(), content: counter.end() };
  } catch (error) {
    if (!(error instanceof UnreadableError)) throw error;
    list.fail('state', `state.bin: ${error.problem}`, null, { file: `${name}/state.bin` });
    return null;
  }
}

function checkMeta(list: CheckList, meta: SnapshotMeta, id: string, file: string): void {
  if (meta.Version > 1)
    return list.fail('meta', `meta.json has version ${meta.Version}; raft knows 0 and 1`, 0, { file });
  if (meta.ID !== id)
    return list.fail('meta', `meta.json says ID ${JSON.stringify(meta.ID.slice(0, 80))}, the directory is ${id}`, 0, {
      file,
    });
  list.pass('meta', `version ${meta.Version}, term ${meta.Term}, index ${meta.Index}`);
}

/** Raft compares only the CRC. The size distinguishes a truncated copy from a flipped bit. */
function checkState(list: CheckList, meta: SnapshotMeta, state: State, name: string): void {
  const file = `${name}/state.bin`;
  if (meta.Size === state.bytes) list.pass('size', `state.bin has ${state.bytes} bytes`);
  else
    list.fail(
      'size',
      `state.bin has ${state.bytes} bytes, meta.json says ${meta.Size}`,
      Math.min(state.bytes, meta.Size),
      { file },
    );
  if (!meta.CRC)
    list.fail('crc64', 'meta.json has no CRC: the snapshot was never finished', 0, { file: `${name}/meta.json` });
  else if (state.crc.equals(Buffer.from(meta.CRC, 'base64')))
    list.pass('crc64', 'the CRC-64 of state.bin matches meta.json');
  else list.fail('crc64', 'the CRC-64 of state.bin is not the one in meta.json', 0, { file });
}
