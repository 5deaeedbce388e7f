import path from 'node:path';
import { InspectorError } from '../../../errors.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import { FileSource, isFile, listDirectory } from '../../../system/file-source.ts';
import { decodeBinaryLog } from './raft-wal/codec.ts';
import { FRAME, FRAME_HEADER_BYTES, FrameWalker } from './raft-wal/frames.ts';
import { parseSegmentFileName } from './raft-wal/meta.ts';
import { decodeMsgpackLog } from './msgpack-log.ts';
import { LOG_TYPE } from './raft-log.ts';
import { decodeVaultWrites, isEncryptedValue } from './vault-operations.ts';

const PROBED_ENTRIES = 64;

/**
 * Whether Vault wrote the log in the raft directory `raft`, judged by its first entries: one of them stores a value that
 * Vault's barrier has encrypted. Without vault.db nothing else tells Vault's directory from that of another program.
 */
export function holdsVaultLog(raft: string): boolean {
  try {
    let probed = 0;
    for (const command of isFile(path.join(raft, 'raft.db')) ? boltCommands(raft) : walCommands(raft)) {
      const writes = command && decodeVaultWrites(command);
      if (writes?.some(({ value }) => value !== null && isEncryptedValue(value))) return true;
      if (++probed === PROBED_ENTRIES) break;
    }
  } catch (error) {
    // The reader of the store reports a log that cannot be read.
    if (!(error instanceof InspectorError)) throw error;
  }
  return false;
}

/** Null stands for a record that is not a command. */
function* boltCommands(raft: string): Generator<Uint8Array | null> {
  using source = FileSource.open(path.join(raft, 'raft.db'), 'raft.db');
  const items =
    BoltFile.open(source)
      .bucket('logs')
      ?.items({ onDamage: () => undefined }) ?? [];
  for (const { value } of items) {
    const log = decodeMsgpackLog(value, 0, value.length);
    yield typeof log !== 'string' && log.type === LOG_TYPE.command ? log.data : null;
  }
}

function* walCommands(raft: string): Generator<Uint8Array | null> {
  const segments = listDirectory(path.join(raft, 'wal')).filter((name) => parseSegmentFileName(name) !== null);
  const [oldest] = segments.sort();
  if (oldest === undefined) return;
  using source = FileSource.open(path.join(raft, 'wal', oldest), oldest);
  const walker = new FrameWalker(source);
  for (let frame = walker.next(); frame !== null; frame = walker.next()) {
    const payload = frame.bytes.subarray(FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + frame.length);
    const log = frame.type === FRAME.entry ? decodeBinaryLog(payload) : null;
    yield log !== null && typeof log !== 'string' && log.type === LOG_TYPE.command ? log.data : null;
  }
}
