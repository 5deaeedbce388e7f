import fs from 'node:fs';
import path from 'node:path';
import { createHash } from 'node:crypto';
import { DataLock, readStart } from '../../system/data-lock.ts';
import { LmdbKvStore } from '../adapters/lmdb-kv-store.ts';
import { NodeDisk } from '../adapters/node-disk.ts';
import { type Configuration, decodeConfiguration } from '../core/configuration.ts';
import { RefusedError } from '../../errors.ts';
import {
  META_DATABASE,
  META_KEY,
  RAFT_DIRECTORY,
  FOUNDERS_FILE,
  indexKey,
  segmentName,
  BALLAST_FILE,
} from '../native/layout.ts';
import { MAX_FENCE_BYTES, parseFence, encodeFence, FENCE_FILE } from '../../model/fence-record.ts';
import { decodeIdentity, decodeSnapshotNames, decodeFormat, encodeFormat } from '../native/named-records.ts';
import { checkBeforeOpen, storedValue } from '../native/pages/data-file.ts';
import { StorageDamagedError, DiskRolledBackError } from '../ports/damage.ts';
import type { KvReader, KvStore } from '../ports/kv-store.ts';
import type { SnapshotFiles } from '../ports/snapshot-files.ts';
import type { Identity } from '../ports/storage.ts';
import { readMeta, readRecoveries, putMeta } from '../storage/meta.ts';
import { readStore } from '../storage/stored-state.ts';
import { WriteAheadStore } from '../storage/write-ahead-store.ts';
import type { NodeConfig } from './config.ts';
import { type Founders, NO_FOUNDERS } from '../adapters/grpc/peer-match.ts';
import { decodeBatch } from '../native/entry-record.ts';
import { replaceDurably } from '../../system/durable.ts';
import { REAL_FILES } from '../../system/file-ops.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { type Keyring, NO_KEY, NO_KEYS } from '../../model/keyring.ts';
import { readKeyring } from './key-source.ts';
import { isBuiltIn } from '../../model/machine-names.ts';
import { pathExists } from '../../system/permission.ts';
import { isDiskFull } from '../../system/full-disk.ts';

const DIGEST = /^[0-9a-f]{32}$/;

/**
 * Opens an LMDB environment after checking its pages, because damage would crash the process inside the library.
 * @throws {StorageDamagedError} `environment-damaged`, with the file and the offset.
 */
export async function openEnvironment(directory: string): Promise<KvStore> {
  const check = checkBeforeOpen(directory);
  if (!check.ok)
    throw new StorageDamagedError(
      'environment-damaged',
      check.byteOffset === null ? check.file : `${check.file}, byte ${check.byteOffset}`,
      check.problem,
    );
  return LmdbKvStore.open(directory);
}

/** The environment `raft` in `directory`, with what its write-ahead file holds. @throws {StorageDamagedError} */
export async function openLog(directory: string): Promise<WriteAheadStore> {
  return WriteAheadStore.open(await openEnvironment(directory), new NodeDisk(directory));
}

/** Opens an environment for the duration of `use`. */
export async function inEnvironment<T>(
  directory: string,
  use: (store: KvStore) => Promise<T>,
  open = openEnvironment,
): Promise<T> {
  const store = await open(directory);
  try {
    return await use(store);
  } finally {
    await store.close();
  }
}

export function inLog<T>(dataDir: string, use: (store: KvStore) => Promise<T>): Promise<T> {
  return inEnvironment(path.join(dataDir, RAFT_DIRECTORY), use, openLog);
}

/** @throws {RefusedError} `not-initialised` when no member was ever made in the data directory. */
export function checkInitialised({ dataDir, file }: Pick<NodeConfig, 'dataDir' | 'file'>): void {
  if (pathExists(path.join(dataDir, RAFT_DIRECTORY))) return;
  const lost = 'if it held a member before, its disk was lost: remove that member and join a new one under another id';
  throw new RefusedError(
    'not-initialised',
    `${dataDir} holds no member data`,
    `Create it once: raft-inspector node init --config ${shellQuote(file)}; ${lost}`,
  );
}

/**
 * A directory that a recovery has replaced must never run again, because enough of them would form a second cluster
 * with the same name.
 * @throws {RefusedError} `fenced`, with the reason in the fence.
 */
export function checkFence(dataDir: string): void {
  const file = path.join(dataDir, FENCE_FILE);
  let text = '';
  try {
    text = readStart(file, MAX_FENCE_BYTES + 1).toString('utf8');
  } catch (error) {
    // A file that is there fences the directory, even if it cannot be read.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return;
  }
  const fence = parseFence(text);
  const why =
    fence === null
      ? 'its fence file cannot be read'
      : `${fence.why} (${fence.at}${fence.planId === null ? '' : `, plan ${fence.planId.slice(0, 6)}`})`;
  throw new RefusedError(
    'fenced',
    `${dataDir} must not be started: ${why}`,
    `Set its contents aside and let its member join the recovered cluster under a new id. Only when the recovery was undone, remove ${file}`,
  );
}

/** Reads the identity in a data directory, or null if it has none or is unreadable. A member may be running on it. */
export function identityIn(dataDir: string): Identity | null {
  const bytes = storedValue(path.join(dataDir, RAFT_DIRECTORY), META_DATABASE, META_KEY.identity);
  const identity = bytes === null ? null : decodeIdentity(bytes);
  return identity?.ok === true ? identity.value : null;
}

/**
 * Reads the newest configuration in a directory that is not in use, or null if it has none.
 * @throws {RefusedError} `directory-in-use`.
 * @throws {StorageDamagedError} When its store is damaged.
 */
export async function configurationIn(dataDir: string): Promise<Configuration | null> {
  const lock = DataLock.take(dataDir);
  try {
    return await inLog(dataDir, async (store) => readStore(store).configurations.at(-1)?.configuration ?? null);
  } finally {
    lock.release();
  }
}

/** Checks that the directory belongs to the configured member and cluster. @throws {RefusedError} `member-mismatch`. */
export function checkIdentity(
  reader: KvReader,
  config: Pick<NodeConfig, 'clusterId' | 'generation' | 'lineageId' | 'member' | 'dataDir' | 'file'> & {
    readonly machine: string | null;
  },
): Identity {
  const identity = readMeta(reader, 'identity', decodeIdentity);
  const { lineageId = '(none)' } = identity;
  const wrong = [
    { what: 'cluster', there: identity.clusterId, wanted: config.clusterId },
    { what: 'generation', there: identity.generation, wanted: config.generation ?? identity.generation },
    { what: 'member', there: identity.memberId, wanted: config.member.id },
    { what: 'lineage', there: lineageId, wanted: config.lineageId ?? lineageId },
    { what: 'state machine', there: identity.machine, wanted: config.machine ?? identity.machine },
  ].find(({ there, wanted }) => there !== wanted);
  if (wrong === undefined) return identity;
  const said = `${config.dataDir} belongs to ${wrong.what} ${wrong.there}, and ${config.file} names ${wrong.wanted}`;
  if (wrong.what === 'state machine')
    throw new RefusedError(
      'member-mismatch',
      said,
      isBuiltIn(identity.machine)
        ? `Set machine: ${identity.machine} in the configuration, or correct dataDir`
        : 'Start it from the service that has this state machine, or with node start --machine-module',
    );
  const recovery =
    `A recovery made this directory member ${identity.memberId} of generation ${identity.generation}. Set ` +
    `member: {id: ${identity.memberId}} and generation: ${identity.generation}, remove initialMembers and join, ` +
    `${config.lineageId === undefined ? '' : 'remove lineageId, '}and give it a certificate of its own`;
  throw new RefusedError(
    'member-mismatch',
    said,
    readRecoveries(reader).length > 0
      ? recovery
      : 'Correct dataDir, clusterId, generation or member in the configuration: a directory never changes its member',
  );
}

/**
 * Checks that every snapshot that the log names exists and has a valid header. Otherwise a missing one would stop the
 * leader when a lagging member asks for it. Contents are checked when they are read.
 * @throws {StorageDamagedError} `record-missing`, or the damage in the file.
 */
export async function checkSnapshots(reader: KvReader, files: SnapshotFiles): Promise<void> {
  for (const { id } of readMeta(reader, 'snapshots', decodeSnapshotNames)) await (await files.open(id)).close();
}

/** Names are left out: they are for people, and may differ. */
export function foundersDigest({ members }: Configuration): string {
  const lines = members.map(({ id, address }) => `${id} ${address}\n`).sort();
  return createHash('sha256').update(lines.join('')).digest('hex').slice(0, 32);
}

/** Reads the founders that `node init` recorded or, for an older member, derives them from the first log entry. */
export function readFounders(dataDir: string, raft: KvReader): Founders {
  try {
    const digest = fs.readFileSync(path.join(dataDir, FOUNDERS_FILE), 'latin1').trim();
    if (DIGEST.test(digest)) return { digest, isNoted: true };
  } catch {
    // The file is missing or unreadable, so try the log.
  }
  const first = raft.databases().includes(segmentName(1)) ? raft.get(segmentName(1), indexKey(1)) : undefined;
  const batch = first === undefined ? null : decodeBatch(first);
  const entry = batch?.ok === true ? batch.value.entries[0]?.entry : undefined;
  if (entry?.kind !== 'confChange' || entry.index !== 1) return NO_FOUNDERS;
  return { digest: foundersDigest(decodeConfiguration(entry.payload)), isNoted: false };
}

/**
 * Prevents a member whose disk was rolled back from starting again. A later leader might not know of the rollback, and
 * would count its acknowledgements.
 */
export function fenceForGood(dataDir: string, error: Error): void {
  if (!(error instanceof DiskRolledBackError)) return;
  const fence = { why: error.message, clusterId: null, generation: null, planId: null, at: new Date().toISOString() };
  try {
    replaceDurably(REAL_FILES, path.join(dataDir, FENCE_FILE), encodeFence(fence), 0o600);
  } catch {
    // The member stops anyway, and the leader will tell it again.
  }
}

export function readConfiguredKeys({ encryption, file }: NodeConfig): Keyring {
  return encryption === undefined ? NO_KEYS : readKeyring(encryption, path.dirname(file));
}

/** The ids of all keys that a data directory may be encrypted with. `NO_KEY` stands for unencrypted data. */
export function keysInUse(raft: KvReader): readonly string[] {
  return readMeta(raft, 'format', decodeFormat).keys ?? [NO_KEY];
}

/** @throws {RefusedError} `wrong-key`, when some of the data could not be read. */
export function checkKeys(raft: KvReader, keys: Keyring, { dataDir, file }: NodeConfig): void {
  const missing = keys.lacking(keysInUse(raft));
  if (missing.length === 0) return;
  const given = keys.ids.length === 0 ? 'names no keys' : `leads to key ${keys.ids.join(', ')}`;
  throw new RefusedError(
    'wrong-key',
    `${dataDir} needs encryption key ${missing.join(', ')}; ${file} ${given}`,
    'Set encryption: {keyFile: <file>} or {keyCommand: <command>} to give every key that the data was written with',
  );
}

/** Records a key in the directory before anything is written with it. */
export async function noteKey(raft: KvStore, keys: Keyring): Promise<void> {
  const [used, id] = [keysInUse(raft), keys.currentId ?? NO_KEY];
  if (!used.includes(id)) await raft.transact([putMeta('format', encodeFormat([id, ...used]))]);
}

/**
 * Loads a member's keys. It refuses to encrypt new data beside old unencrypted data, because LMDB keeps freed pages and
 * the directory would only appear to be encrypted.
 * @throws {RefusedError} `wrong-key` or `not-encrypted`, before anything is changed.
 */
export async function openKeys(raft: KvStore, config: NodeConfig): Promise<Keyring> {
  const keys = readConfiguredKeys(config);
  checkKeys(raft, keys, config);
  if (keys.currentId === null) return keys;
  if (keysInUse(raft).includes(NO_KEY))
    throw new RefusedError(
      'not-encrypted',
      `${config.file} turns encryption on, and ${config.dataDir} holds unencrypted data`,
      `Encrypt it first: raft-inspector node rekey --config ${shellQuote(config.file)}`,
    );
  await noteKey(raft, keys);
  return keys.to('encrypt-all');
}

const CHUNK_BYTES = 1024 * 1024;

/**
 * Keeps a fully written file of `bytes` beside the data. Deleting it frees a full disk, so that the member can start
 * again. If there is no room for it, the member starts anyway and logs that.
 * @returns Whether the complete file exists now.
 */
export function keepBallast(dataDir: string, bytes: number): 'kept' | 'none-wanted' | 'no-room' {
  const file = path.join(dataDir, BALLAST_FILE);
  if (bytes === 0) return 'none-wanted';
  const size = fs.statSync(file, { throwIfNoEntry: false })?.size ?? 0;
  if (size === bytes) return 'kept';
  const aside = `${file}.new`;
  try {
    const fd = fs.openSync(aside, 'w', 0o600);
    try {
      // Zeros would do on most file systems; some store them as holes.
      const chunk = Buffer.alloc(Math.min(CHUNK_BYTES, bytes), 'ballast ');
      for (let at = 0; at < bytes; at += chunk.length) fs.writeSync(fd, chunk, 0, Math.min(chunk.length, bytes - at));
      fs.fsyncSync(fd);
    } finally {
      fs.closeSync(fd);
    }
    fs.renameSync(aside, file);
    return 'kept';
  } catch (error) {
    fs.rmSync(aside, { force: true });
    if (isDiskFull(error)) return 'no-room';
    throw error;
  }
}
