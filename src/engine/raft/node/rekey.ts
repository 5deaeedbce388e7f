import fs from 'node:fs';
import path from 'node:path';
import { InspectorError, RefusedError } from '../../errors.ts';
import { syncDirectory } from '../../system/new-file.ts';
import { DataLock } from '../../system/data-lock.ts';
import { NodeDisk } from '../adapters/node-disk.ts';
import { type Keyring, NO_KEY } from '../../model/keyring.ts';
import { RAFT_DIRECTORY, SNAPSHOT_DIRECTORY, STATE_DIRECTORY, parseSegmentName } from '../native/layout.ts';
import { encodeFormat } from '../native/named-records.ts';
import { DATA_FILE } from '../native/pages/data-file.ts';
import type { KvStore, KvOperation, KvReader } from '../ports/kv-store.ts';
import { encryptedState } from '../storage/encrypted-state.ts';
import { putMeta, readMeta, required } from '../storage/meta.ts';
import { SnapshotFileStore } from '../storage/snapshot-files.ts';
import { toStorageFailure } from '../ports/damage.ts';
import { readStore } from '../storage/stored-state.ts';
import { ConfigError } from './config-error.ts';
import type { NodeConfig } from './config.ts';
import {
  checkIdentity,
  checkInitialised,
  inEnvironment,
  inLog,
  checkKeys,
  keysInUse,
  readConfiguredKeys,
  noteKey,
} from './environment.ts';
import { decodeBatch, encodeBatch } from '../native/entry-record.ts';
import { decodePosition } from '../native/position-records.ts';
import { pathExists } from '../../system/permission.ts';

export interface Rekeyed {
  readonly dataDir: string;
  readonly memberId: string;
  /** The ids of the keys that were needed before. `none` stands for unencrypted data. */
  readonly from: readonly string[];
  /** The only one that is needed now. */
  readonly to: string;
  /** The rewritten files below `dataDir`. It is empty if the directory needed no change. */
  readonly files: readonly string[];
}

/** Where a new file is built: in the directory of the old one, which may be a mount point. */
const STAGING_DIRECTORY = 'rekey.new';

/**
 * Rewrites all data of a stopped member, with its first key or without encryption. Each file is built aside and renamed
 * over the old one. The log's file lists the keys in use and comes last, so after a crash the same keys still read
 * everything, and another run finishes the work.
 * @throws {RefusedError} `directory-in-use`, `wrong-key`, `other-owner`, `no-space`.
 * @throws {StorageDamagedError}
 */
export async function rekeyMember(config: NodeConfig, wanted: 'encrypted' | 'clear'): Promise<Rekeyed> {
  const { dataDir } = config;
  if (config.encryption === undefined)
    throw new ConfigError(config.file, 'encryption', 'is missing', 'Add encryption: {keyFile: <file>}');
  checkInitialised(config);
  checkOwner(dataDir);
  const keys = wanted === 'clear' ? readConfiguredKeys(config).to('decrypt-only') : readConfiguredKeys(config);
  const lock = DataLock.take(dataDir);
  try {
    const { memberId, from } = await inLog(dataDir, async (raft) => {
      // The configuration of a service does not name its state machine.
      const identity = checkIdentity(raft, { ...config, machine: null });
      checkKeys(raft, keys, config);
      return { memberId: identity.memberId, from: keysInUse(raft) };
    });
    const to = keys.currentId ?? NO_KEY;
    return { dataDir, memberId, from, to, files: from.some((id) => id !== to) ? await rewrite(dataDir, keys) : [] };
  } catch (error) {
    throw error instanceof InspectorError ? error : toStorageFailure(error, `rewriting ${dataDir}`);
  } finally {
    // Earlier versions built in the data directory itself.
    for (const name of ['', RAFT_DIRECTORY, STATE_DIRECTORY])
      fs.rmSync(path.join(dataDir, name, STAGING_DIRECTORY), { recursive: true, force: true });
    lock.release();
  }
}

async function rewrite(dataDir: string, keys: Keyring): Promise<string[]> {
  const written: string[] = [];
  const files = new SnapshotFileStore(new NodeDisk(dataDir), SNAPSHOT_DIRECTORY, keys);
  const hasState = pathExists(path.join(dataDir, STATE_DIRECTORY, DATA_FILE));
  const ids = await inLog(dataDir, async (raft) => {
    const named = readStore(raft, keys).snapshots.map(({ id }) => id);
    checkRoom(dataDir);
    // A member can run with damage that it has not read yet, but not when it is half rewritten, so verify everything
    // first.
    for (const id of named) await files.verify(id);
    if (hasState)
      await inEnvironment(path.join(dataDir, STATE_DIRECTORY), async (state) => readAll(encryptedState(state, keys)));
    // Any commit empties and removes the write-ahead file, which holds data under the old key.
    await raft.transact([]);
    await noteKey(raft, keys);
    return named;
  });
  for (const id of ids) written.push(await files.rewrite(id));
  await files.keepOnly(ids, 'no-parts');
  if (hasState)
    written.push(
      await replaceEnvironment(dataDir, STATE_DIRECTORY, (from, to) =>
        copyStore(encryptedState(from, keys), encryptedState(to, keys)),
      ),
    );
  const log = await replaceEnvironment(dataDir, RAFT_DIRECTORY, async (from, to) => {
    await copyStore(rekeyedLog(from, keys), to);
    await to.transact([putMeta('format', encodeFormat([keys.currentId ?? NO_KEY]))]);
    readStore(to, keys);
  });
  return [...written, log];
}

function readAll(store: KvStore): void {
  for (const database of store.databases()) for (const _ of store.range(database));
}

/** A new file, since the old one keeps old content in its free pages. */
async function replaceEnvironment(
  dataDir: string,
  name: string,
  fill: (from: KvStore, to: KvStore) => Promise<void>,
): Promise<string> {
  const [directory, workshop] = [path.join(dataDir, name), path.join(dataDir, name, STAGING_DIRECTORY)];
  const [file, built] = [path.join(directory, DATA_FILE), path.join(workshop, DATA_FILE)];
  fs.rmSync(workshop, { recursive: true, force: true });
  fs.mkdirSync(workshop, { mode: 0o700 });
  await inEnvironment(directory, (from) => inEnvironment(workshop, (to) => fill(from, to)));
  fs.chmodSync(built, fs.statSync(file).mode);
  fs.renameSync(built, file);
  syncDirectory(directory);
  return `${name}/${DATA_FILE}`;
}

/** One file at a time exists twice, and encryption makes small rows larger. Each directory may be on its own disk. */
function checkRoom(dataDir: string): void {
  for (const name of [RAFT_DIRECTORY, STATE_DIRECTORY, SNAPSHOT_DIRECTORY]) {
    const directory = path.join(dataDir, name);
    if (!pathExists(directory)) continue;
    const sizes = fs.readdirSync(directory).map((file) => fs.statSync(path.join(directory, file)).size);
    const neededBytes = 2 * Math.max(0, ...sizes);
    const { bavail, bsize } = fs.statfsSync(directory);
    if (bavail * bsize < neededBytes)
      throw new RefusedError(
        'no-space',
        `rewriting ${directory} needs ${neededBytes} bytes, ${bavail * bsize} are free`,
        'Free some space on that disk',
      );
  }
}

/** The member could not open files that root created. */
function checkOwner(dataDir: string): void {
  const { uid } = fs.statSync(path.join(dataDir, RAFT_DIRECTORY));
  if (uid !== (process.getuid?.() ?? uid))
    throw new RefusedError(
      'other-owner',
      `${dataDir} belongs to user ${uid}, and its new files would not`,
      `Run the command as that user: sudo -u '#${uid}'`,
    );
}

const COMMIT_BYTES = 8 * 1024 * 1024;
const COMMIT_ROWS = 20_000;

type Rows = Pick<KvReader, 'databases'> & { range(database: string): ReturnType<KvReader['range']> };

/** Every row of `from`, in commits of bounded size. */
async function copyStore(from: Rows, to: KvStore): Promise<void> {
  const operations: KvOperation[] = [];
  let bytes = 0;
  for (const database of from.databases())
    for (const [key, value] of from.range(database)) {
      operations.push({ kind: 'put', database, key, value });
      bytes += value.length;
      if (bytes < COMMIT_BYTES && operations.length < COMMIT_ROWS) continue;
      await to.transact(operations.splice(0));
      bytes = 0;
    }
  if (operations.length > 0) await to.transact(operations);
}

/** The rows of a verified log store as `keys` would write them. To be read once, in order. */
function rekeyedLog(raft: KvReader, keys: Keyring): Rows {
  let { chainHash } = readMeta(raft, 'base', (bytes) => decodePosition('base', bytes));
  return {
    databases: () => raft.databases(),
    *range(database) {
      if (parseSegmentName(database) === null) return yield* raft.range(database);
      for (const [key, value] of raft.range(database)) {
        const entries = required(`raft/${database}`, decodeBatch(value, keys)).entries.map(({ entry }) => entry);
        const { record, chain } = encodeBatch(entries, chainHash, keys);
        chainHash = chain.at(-1) ?? chainHash;
        yield [key, record];
      }
    },
  };
}
