import path from 'node:path';
import { FileSource, isDirectory, isFile, listDirectory, readFileStart } from '../../../system/file-source.ts';
import { InspectorError } from '../../../errors.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import { decodeBinaryLog, FRAME, FrameWalker, framePayload } from './raft-wal/frames.ts';
import { parseSegmentFileName } from './raft-wal/meta.ts';
import { decodeMsgpackLog } from './msgpack-log.ts';
import { LOG_TYPE } from './raft-log.ts';
import { decodeVaultCommand, decodeVaultWrites, isEncryptedValue, KEYRING } from './vault-operations.ts';
import { DATA_BUCKET } from './vault-pages.ts';
import { OPENBAO_ROOT_KEY } from '../snapshot/vault-seal.ts';
import { SNAPSHOT_NAME } from '../snapshot/name.ts';
import { type Finding, finding } from '../../../model/finding.ts';
import { orElse, unlessThrown } from '../../../system/or-else.ts';
import type { Fork } from '../../product.ts';

export type Program = 'consul' | 'nomad' | 'vault' | 'rqlite' | 'hashicorp/raft';

/** The names for use in sentences. */
export const PROGRAM_NAMES: Readonly<Record<Program, string>> = {
  consul: 'Consul',
  nomad: 'Nomad',
  vault: 'Vault',
  rqlite: 'rqlite',
  'hashicorp/raft': 'the server',
};

/** The name of the program that has written a member's data, for use in sentences. */
export function programTitle({ program, fork }: { readonly program: Program; readonly fork?: Fork }): string {
  return fork?.title ?? PROGRAM_NAMES[program];
}

const MAX_INFO_BYTES = 4096;

/** Vault keeps its state in a Bolt file next to the raft directory. If that file is lost, the log identifies Vault. */
export function isVault(root: string): boolean {
  const raft = path.join(root, 'raft');
  if (!isDirectory(raft)) return false;
  return isFile(path.join(root, 'vault.db')) || (markedProgram(raft, root) === null && holdsVaultLog(raft));
}

/**
 * rqlite keeps its log directly in the data directory. From version 8 its snapshot directory has a distinctive name. Up
 * to version 7 it may have only raft.db, snapshots/, and a raft/ that holds peers.json or peers.info but no store.
 */
export function isRqlite(root: string): boolean {
  if (rqliteSnapshots(root) !== null) return true;
  if (!isFile(path.join(root, 'raft.db'))) return false;
  return isFile(path.join(root, 'db.sqlite')) || holdsOnlyPeers(path.join(root, 'raft')) || hasPackedState(root);
}

/**
 * The snapshot directory of rqlite 8 and later. The newest layout wins, because an upgrade leaves the older one behind.
 */
export function rqliteSnapshots(root: string): 'wsnapshots' | 'rsnapshots' | null {
  if (isDirectory(path.join(root, 'wsnapshots'))) return 'wsnapshots';
  return isDirectory(path.join(root, 'rsnapshots')) ? 'rsnapshots' : null;
}

function holdsOnlyPeers(directory: string): boolean {
  const names = listDirectory(directory);
  return names.length > 0 && names.every((name) => name === 'peers.json' || name === 'peers.info');
}

/**
 * Recognises a state of rqlite up to 7: eight bytes of ones, the size, and the gzipped database (rqlite
 * snapshot/v1.go).
 */
function hasPackedState(root: string): boolean {
  const id = listDirectory(path.join(root, 'snapshots')).findLast((name) => SNAPSHOT_NAME.test(name));
  if (id === undefined) return false;
  const head = readHead(path.join(root, 'snapshots', id, 'state.bin'), 18);
  return head.length === 18 && head.readBigUInt64LE() === 0xffff_ffff_ffff_ffffn && head.readUInt16BE(16) === 0x1f8b;
}

/**
 * Identifies the program by files that only it writes, or returns null. `beside` is the parent of the raft directory,
 * with the gossip files and the server id. Nomad is checked first, because its peers.info is worded like Consul's.
 */
export function markedProgram(raft: string, beside: string): 'consul' | 'nomad' | null {
  if (isFile(path.join(raft, 'version')) || isFile(path.join(beside, 'serf/snapshot'))) return 'nomad';
  if (['serf/local.snapshot', 'serf/remote.snapshot'].some((name) => isFile(path.join(beside, name)))) return 'consul';
  const info = readHead(path.join(raft, 'peers.info'), MAX_INFO_BYTES).toString('latin1');
  if (/\bNomad\b/.test(info)) return 'nomad';
  return /\bConsul\b/.test(info) ? 'consul' : null;
}

function readHead(file: string, bytes: number): Buffer {
  if (!isFile(file)) return Buffer.alloc(0);
  return orElse(() => readFileStart(file, bytes), Buffer.alloc(0)); // an unreadable file identifies nothing
}

/** Whether the program starts on the files as they are, and what it prints if not. Null means unknown. */
export interface ServerStart {
  starts: boolean | null;
  says: string | null;
  /** Set if an error finding already quotes `says`. */
  isReported?: boolean;
}

/** What a file beside the log means for the next start. `start` is null if the start does not depend on the file. */
export interface StartEffect {
  findings: Finding[];
  start: ServerStart | null;
}

/** Reports a file that makes the program exit. `how` says what is wrong with it, and `says` is what the program prints. */
export function refusedFile(
  rule: string,
  program: Program,
  { file, how, says, fix }: Record<'file' | 'how' | 'says' | 'fix', string>,
): StartEffect {
  const message = `${file} ${how}: ${PROGRAM_NAMES[program]} does not start: "${says}"`;
  return {
    findings: [finding(rule, 'error', message, { file, namesPlace: true, fix })],
    start: { starts: false, says, isReported: true },
  };
}

const PROBED_ENTRIES = 64;

/**
 * Whether Vault wrote the log in a raft directory, which shows in an encrypted value among the first entries. Without
 * vault.db, nothing else distinguishes Vault's directory from that of another program.
 */
export function holdsVaultLog(raft: string): boolean {
  return hasEarlyCommand(raft, (command) =>
    (decodeVaultWrites(command) ?? []).some(({ value }) => value !== null && isEncryptedValue(value)),
  );
}

/**
 * Whether the data in Vault's format has a key or a command that only OpenBao writes. Nothing is fetched for this if the
 * data is on its host, where the program itself can be seen.
 */
export function holdsOpenBaoData(stateFile: string, raft: string): boolean {
  const byState = unlessThrown(InspectorError, () => hasOpenBaoKey(stateFile), null);
  // Without a usable state, the log decides.
  return (
    byState ??
    hasEarlyCommand(raft, (bytes) => {
      const command = decodeVaultCommand(bytes);
      return typeof command !== 'string' && command.isOpenBao;
    })
  );
}

/** Null if the file is that of a server that is not initialised. */
function hasOpenBaoKey(stateFile: string): boolean | null {
  using source = FileSource.open(stateFile);
  if (source.partial !== null) return false;
  const data = BoltFile.open(source).bucket(DATA_BUCKET);
  return data?.get(KEYRING) == null ? null : data.get(OPENBAO_ROOT_KEY) !== null;
}

function hasEarlyCommand(raft: string, fits: (command: Uint8Array) => boolean): boolean {
  try {
    let probed = 0;
    for (const command of isFile(path.join(raft, 'raft.db')) ? boltCommands(raft) : walCommands(raft)) {
      if (command !== null && fits(command)) return true;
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
    const log = frame.type === FRAME.entry ? decodeBinaryLog(framePayload(frame)) : null;
    yield log !== null && typeof log !== 'string' && log.type === LOG_TYPE.command ? log.data : null;
  }
}
