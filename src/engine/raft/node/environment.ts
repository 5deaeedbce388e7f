import fs from 'node:fs';
import path from 'node:path';
import { createHash } from 'node:crypto';
import { DataLock, readStart } from '../adapters/data-lock.ts';
import { LmdbKvStore } from '../adapters/lmdb-kv-store.ts';
import { NodeDisk } from '../adapters/node-disk.ts';
import { type Configuration, decodeConfiguration } from '../core/configuration.ts';
import { RefusedError } from '../../errors.ts';
import {
  FENCE_FILE,
  META_DATABASE,
  META_KEY,
  RAFT_DIRECTORY,
  FOUNDERS_FILE,
  indexKey,
  segmentName,
} from '../native/layout.ts';
import { MAX_FENCE_BYTES, parseFence } from '../native/fence-record.ts';
import { decodeIdentity, decodeSnapshotNames } from '../native/named-records.ts';
import { checkBeforeOpen } from '../native/pages/check-before-open.ts';
import { storedValue } from '../native/pages/stored-value.ts';
import { StorageDamagedError } from '../ports/damage.ts';
import type { KvReader, KvStore } from '../ports/kv-store.ts';
import type { SnapshotFiles } from '../ports/snapshot-files.ts';
import type { Identity } from '../ports/storage.ts';
import { readMeta, readRecoveries } from '../storage/meta.ts';
import { readStore } from '../storage/stored-state.ts';
import { WriteAheadStore } from '../storage/write-ahead-store.ts';
import type { NodeConfig } from './config.ts';
import { type Founders, NO_FOUNDERS } from '../adapters/grpc/founders.ts';
import { decodeBatch } from '../native/batch-record.ts';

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
  if (fs.existsSync(path.join(dataDir, RAFT_DIRECTORY))) return;
  const lost = 'if it held a member before, its disk was lost: remove that member and join a new one under another id';
  throw new RefusedError(
    'not-initialised',
    `${dataDir} holds no member data`,
    `Create it once: raft-inspector node init --config ${file}; ${lost}`,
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
