import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import type { BuildRequest } from '../../../disk/recovery-target.ts';
import { RefusedError } from '../../../errors.ts';
import type { SalvageReport } from '../../../model/member-report.ts';
import { NodeDisk } from '../../../raft/adapters/node-disk.ts';
import { NO_CONFIGURATION } from '../../../raft/core/configuration.ts';
import { chainHex } from '../../../raft/native/chain-hash.ts';
import type { StoredEntry } from '../../../raft/native/entry-record.ts';
import { RAFT_DIRECTORY, SNAPSHOT_DIRECTORY, WAL_FILE } from '../../../raft/native/layout.ts';
import { DATA_FILE } from '../../../raft/native/pages/data-file.ts';
import type { ChainPosition } from '../../../raft/native/position-records.ts';
import { encodeRecoveries } from '../../../raft/native/recovery-record.ts';
import { SNAPSHOT_SUFFIX } from '../../../raft/native/snapshot-layout.ts';
import { snapshotId } from '../../../raft/native/snapshot-manifest.ts';
import type { KvStore } from '../../../raft/ports/kv-store.ts';
import type { SnapshotManifest } from '../../../raft/ports/snapshot-files.ts';
import { planNativeBootstrap } from '../../../raft/storage/bootstrap.ts';
import { LogEdit } from '../../../raft/storage/log-edit.ts';
import { putMeta, putStore } from '../../../raft/storage/meta.ts';
import { SnapshotFileStore } from '../../../raft/storage/snapshot-files.ts';
import { WriteAheadStore } from '../../../raft/storage/write-ahead-store.ts';
import { copyFile } from '../../../system/copy.ts';
import { syncPath } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { syncDirectory } from '../../../system/new-file.ts';
import { type LogReading, storedEntries } from '../disk/log-reading.ts';
import { type MemberParts, readNativeParts } from '../disk/parts.ts';
import { type Salvage, salvagesOf } from '../disk/salvage.ts';
import { stateContent } from '../disk/state.ts';
import { type NativeParameters, readParameters } from './parameters.ts';
import { NO_KEYS } from '../../../model/keyring.ts';
import { openEnvironment } from '../../../raft/node/environment.ts';
import { pathExists } from '../../../system/permission.ts';

/** Path of the log's store, below the data directory. */
export const LOG_STORE_FILE = `${RAFT_DIRECTORY}/${DATA_FILE}`;
/** A member that was killed leaves this file. Its commits are merged into the new log store. */
export const WRITE_AHEAD_FILE = `${RAFT_DIRECTORY}/${WAL_FILE}`;

/**
 * Writes `raft/data.mdb` of the new lineage: it copies the old store, or its intact part, and runs one transaction on
 * the copy. LMDB works in a temporary directory, because the lock file beside the result may be a hard link to the
 * original's.
 */
export async function buildNative({ dataDir, into, parameters, progress }: BuildRequest): Promise<void> {
  const bootstrap = readParameters(parameters);
  const target = path.join(into, LOG_STORE_FILE);
  const workshop = fs.mkdtempSync(path.join(into, '.native-'));
  try {
    const copy = path.join(workshop, DATA_FILE);
    const { salvage } = bootstrap;
    if (salvage === undefined) await copyStore(dataDir, workshop);
    await editStore(workshop, async (store) => {
      if (salvage !== undefined) await rebuildStore(store, { dataDir, into }, bootstrap, salvage);
      await store.transact(planNativeBootstrap(store, bootstrap));
    });
    const bytes = fs.statSync(copy).size;
    progress?.(bytes, bytes, LOG_STORE_FILE);
    publish(copy, target);
  } finally {
    fs.rmSync(workshop, { recursive: true, force: true });
  }
}

async function copyStore(dataDir: string, workshop: string): Promise<void> {
  await copyFile(path.join(dataDir, LOG_STORE_FILE), path.join(workshop, DATA_FILE));
  const wal = path.join(dataDir, WRITE_AHEAD_FILE);
  if (pathExists(wal)) await copyFile(wal, path.join(workshop, WAL_FILE));
}

/** Checks the pages of the environment in `directory`, then opens, edits, closes and syncs it. */
async function editStore(directory: string, edit: (store: KvStore) => Promise<void>): Promise<void> {
  const store = await WriteAheadStore.open(await openEnvironment(directory), new NodeDisk(directory));
  try {
    await edit(store);
  } finally {
    await store.close();
  }
  syncPath(REAL_FILES, path.join(directory, DATA_FILE));
}

/** Links the finished file into place durably. It never replaces an existing file. */
function publish(finished: string, target: string): void {
  fs.mkdirSync(path.dirname(target), { recursive: true, mode: 0o700 });
  fs.linkSync(finished, target);
  syncDirectory(path.dirname(target));
}

const COMMIT_BYTES = 8 * 1024 * 1024;
const COMMIT_ENTRIES = 20_000;

/** The file name for a snapshot of the member's state. It depends on the content, so the whole state is read. */
export function stateSnapshotFile(dataDir: string, planned: SalvageReport): string {
  const { parts, salvage } = readSalvage(dataDir, planned);
  const hash = createHash('sha256');
  for (const piece of stateContent(parts.directory)) hash.update(piece);
  return `${SNAPSHOT_DIRECTORY}/${snapshotId(salvage.base, hash.digest('hex'))}${SNAPSHOT_SUFFIX}`;
}

/**
 * Fills an empty store with the intact part of a damaged member, which can then be recovered as usual. Only this tool's
 * own readers open the damaged files, because LMDB would crash on them.
 * @param into The new data directory. If the state is the base, its snapshot is written there.
 */
async function rebuildStore(
  store: KvStore,
  { dataDir, into }: { readonly dataDir: string; readonly into: string },
  parameters: NativeParameters,
  planned: SalvageReport,
): Promise<void> {
  const { parts, log, salvage } = readSalvage(dataDir, planned);
  const { identity, format, recoveries } = log.records;
  if (identity.value === null) throw sourceChangedError(dataDir);
  const manifest = await baseSnapshot(parts, salvage, into, parameters, identity.value.machine);
  const tail = await appendEntries(store, salvage.base, salvagedEntries(parts, log, salvage));
  await store.transact([
    ...putStore({
      identity: identity.value,
      keys: format.value?.keys ?? [],
      snapshots: manifest === null ? [] : [manifest],
      hardState: { term: tail.term, vote: '', commit: planned.committed },
      base: salvage.base,
      tail,
    }),
    putMeta('recoveries', encodeRecoveries(recoveries.value ?? [])),
  ]);
}

function readSalvage(dataDir: string, planned: SalvageReport) {
  const parts = readNativeParts(dataDir, {});
  const salvage = salvagesOf(parts).find(({ from, base }) => from === planned.from && base.index === planned.baseIndex);
  if (salvage === undefined || parts.log === null) throw sourceChangedError(dataDir);
  return { parts, log: parts.log, salvage };
}

function sourceChangedError(dataDir: string): RefusedError {
  return new RefusedError(
    'not-startable',
    `${dataDir} no longer reads as it did when it was examined`,
    'The disk may be failing: copy the directory to another one, and plan from the copy',
  );
}

async function baseSnapshot(
  { directory }: MemberParts,
  salvage: Salvage,
  into: string,
  { to, wallClockMs }: NativeParameters,
  machine: string,
): Promise<SnapshotManifest | null> {
  if (salvage.from !== 'state') return salvage.from === 'snapshot' ? salvage.manifest : null;
  const { index, term, chainHash } = salvage.base;
  // If no configuration can be read, any will do, because the recovery entry replaces it.
  const configuration = salvage.configuration ?? { index, configuration: NO_CONFIGURATION };
  fs.mkdirSync(path.join(into, SNAPSHOT_DIRECTORY), { recursive: true, mode: 0o700 });
  return await new SnapshotFileStore(new NodeDisk(into)).write(
    {
      clusterId: to.clusterId,
      generation: to.generation,
      machine,
      index,
      term,
      chainHash: chainHex(chainHash),
      configuration,
      featureLevel: configuration.configuration.featureLevel ?? 0,
      stateHash: salvage.stateHash,
      takenAtMs: wallClockMs,
    },
    (async function* () {
      yield* stateContent(directory);
    })(),
  );
}

/** The entries that are kept, without decrypting them. */
function* salvagedEntries(
  { directory, keys }: MemberParts,
  { transaction }: LogReading,
  { base, last }: Salvage,
): Generator<StoredEntry> {
  for (const { entry } of storedEntries(directory, keys, transaction)) {
    if (entry.index > last.index) return;
    if (entry.index > base.index) yield entry;
  }
}

/** Writes the log of a new store in commits of bounded size. Returns the last position. */
export async function appendEntries(
  store: KvStore,
  base: ChainPosition,
  entries: Iterable<StoredEntry>,
  keys = NO_KEYS,
): Promise<ChainPosition> {
  let [tail, bytes] = [base, 0];
  const waiting: StoredEntry[] = [];
  const commit = async (): Promise<void> => {
    const edit = new LogEdit({ base, tail, firsts: [] }, () => [], keys);
    edit.append(waiting.splice(0));
    await store.transact(edit.operations());
    [tail, bytes] = [edit.tail, 0];
  };
  for (const entry of entries) {
    waiting.push(entry);
    bytes += entry.payload.length;
    if (bytes >= COMMIT_BYTES || waiting.length >= COMMIT_ENTRIES) await commit();
  }
  if (waiting.length > 0) await commit();
  return tail;
}
