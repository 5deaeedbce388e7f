import path from 'node:path';
import { FileSource, isDirectory, isFile, listDirectory } from '../../../system/file-source.ts';
import { InspectorError } from '../../../errors.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import { decodeBinaryLog } from './raft-wal/codec.ts';
import { FRAME, FRAME_HEADER_BYTES, FrameWalker } from './raft-wal/frames.ts';
import { parseSegmentFileName } from './raft-wal/meta.ts';
import { decodeMsgpackLog } from './msgpack-log.ts';
import { LOG_TYPE } from './raft-log.ts';
import { decodeVaultWrites, isEncryptedValue } from './vault-operations.ts';

export type Program = 'consul' | 'nomad' | 'vault' | 'rqlite' | 'hashicorp/raft';

/** As a sentence names it. */
export const PROGRAM_NAMES: Readonly<Record<Program, string>> = {
  consul: 'Consul',
  nomad: 'Nomad',
  vault: 'Vault',
  rqlite: 'rqlite',
  'hashicorp/raft': 'the server',
};

const MAX_INFO_BYTES = 4096;
/** `<term>-<index>-<unix ms>`: what raft calls its snapshots (hashicorp/raft file_snapshot.go `snapshotName`). */
export const SNAPSHOT_NAME = /^(\d{1,15})-(\d{1,15})-(\d{1,15})$/;

/** Vault keeps its state in a Bolt file beside the raft directory, whatever the path is called. If that file is lost, the log tells. */
export function isVault(root: string): boolean {
  const raft = path.join(root, 'raft');
  if (!isDirectory(raft)) return false;
  return isFile(path.join(root, 'vault.db')) || (markedProgram(raft, root) === null && holdsVaultLog(raft));
}

/**
 * rqlite keeps its log in the data directory itself. From version 8 on its snapshots have a directory of their own
 * name; up to 7 it may keep nothing but raft.db and snapshots/, and a raft/ that never holds a store, only peers.json
 * or what became of it.
 */
export function isRqlite(root: string): boolean {
  if (rqliteSnapshots(root) !== null) return true;
  if (!isFile(path.join(root, 'raft.db'))) return false;
  return isFile(path.join(root, 'db.sqlite')) || holdsOnlyPeers(path.join(root, 'raft')) || hasPackedState(root);
}

/**
 * Where rqlite from version 8 on keeps its snapshots; the newest layout wins, an older one is a left-over of the
 * upgrade.
 */
export function rqliteSnapshots(root: string): 'wsnapshots' | 'rsnapshots' | null {
  if (isDirectory(path.join(root, 'wsnapshots'))) return 'wsnapshots';
  return isDirectory(path.join(root, 'rsnapshots')) ? 'rsnapshots' : null;
}

function holdsOnlyPeers(directory: string): boolean {
  const names = listDirectory(directory);
  return names.length > 0 && names.every((name) => name === 'peers.json' || name === 'peers.info');
}

/** A state of rqlite up to 7: all ones, the size, and the database as gzip (rqlite snapshot/v1.go). */
function hasPackedState(root: string): boolean {
  const id = listDirectory(path.join(root, 'snapshots')).findLast((name) => SNAPSHOT_NAME.test(name));
  if (id === undefined) return false;
  const head = headOf(path.join(root, 'snapshots', id, 'state.bin'), 18);
  return head.length === 18 && head.readBigUInt64LE() === 0xffff_ffff_ffff_ffffn && head.readUInt16BE(16) === 0x1f8b;
}

/**
 * Whose the raft directory `raft` is, from files that only one program writes; null where none is there. `beside` is
 * the directory above it, where gossip and the id of the server lie. Nomad's marks come first: its peers.info is worded
 * like Consul's.
 */
export function markedProgram(raft: string, beside: string): 'consul' | 'nomad' | null {
  if (isFile(path.join(raft, 'version')) || isFile(path.join(beside, 'serf/snapshot'))) return 'nomad';
  if (['serf/local.snapshot', 'serf/remote.snapshot'].some((name) => isFile(path.join(beside, name)))) return 'consul';
  const info = headOf(path.join(raft, 'peers.info'), MAX_INFO_BYTES).toString('latin1');
  if (/\bNomad\b/.test(info)) return 'nomad';
  return /\bConsul\b/.test(info) ? 'consul' : null;
}

function headOf(file: string, bytes: number): Buffer {
  if (!isFile(file)) return Buffer.alloc(0);
  try {
    using source = FileSource.open(file);
    return source.read(0, bytes);
  } catch {
    return Buffer.alloc(0); // not readable: then it marks nothing
  }
}

/**
 * Whether the program comes up on the files as they are, and what it prints when it does not; null where that is not
 * known.
 */
export interface ServerStart {
  starts: boolean | null;
  says: string | null;
  /** Set if an error finding already quotes `says`. */
  isReported?: boolean;
}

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
