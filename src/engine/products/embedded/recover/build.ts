import fs from 'node:fs';
import path from 'node:path';
import { LmdbKvStore } from '../../../raft/adapters/lmdb-kv-store.ts';
import { NodeDisk } from '../../../raft/adapters/node-disk.ts';
import { copyFile } from '../../../system/copy.ts';
import { syncDirectory } from '../../../system/new-file.ts';
import { RAFT_DIRECTORY, WAL_FILE } from '../../../raft/native/layout.ts';
import { checkBeforeOpen, DATA_FILE } from '../../../raft/native/pages/check-before-open.ts';
import { StorageDamagedError } from '../../../raft/ports/damage.ts';
import type { KvStore } from '../../../raft/ports/kv-store.ts';
import { planNativeBootstrap } from '../../../raft/storage/bootstrap.ts';
import { WriteAheadStore } from '../../../raft/storage/write-ahead-store.ts';
import type { BuildRequest } from '../../../disk/recovery-target.ts';
import { readParameters } from './parameters.ts';
import { rebuildStore } from './rebuild.ts';

/** Path of the log's store, below the data directory. */
export const CHANGED_FILE = `${RAFT_DIRECTORY}/${DATA_FILE}`;
/** A member that was killed leaves it; its commits go into the changed file. */
export const FOLDED_FILE = `${RAFT_DIRECTORY}/${WAL_FILE}`;

/**
 * Writes `raft/data.mdb` of the new lineage: a copy of the old one, or of what is sound in it, and one transaction on
 * that. LMDB works in a directory of its own, because it makes a lock file and the one beside the result may be a link
 * to the original's.
 */
export async function buildNative({ dataDir, into, parameters, progress }: BuildRequest): Promise<void> {
  const bootstrap = readParameters(parameters);
  const target = path.join(into, CHANGED_FILE);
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
    progress?.(bytes, bytes, CHANGED_FILE);
    publish(copy, target);
  } finally {
    fs.rmSync(workshop, { recursive: true, force: true });
  }
}

async function copyStore(dataDir: string, workshop: string): Promise<void> {
  await copyFile(path.join(dataDir, CHANGED_FILE), path.join(workshop, DATA_FILE));
  const wal = path.join(dataDir, FOLDED_FILE);
  if (fs.existsSync(wal)) await copyFile(wal, path.join(workshop, WAL_FILE));
}

/**
 * Opens the environment in `directory`, which no other process has open, after a look at its pages; closes and syncs it
 * behind.
 */
async function editStore(directory: string, edit: (store: KvStore) => Promise<void>): Promise<void> {
  const check = checkBeforeOpen(directory);
  if (!check.ok)
    throw new StorageDamagedError(
      'environment-damaged',
      check.byteOffset === null ? check.file : `${check.file}, byte ${check.byteOffset}`,
      check.problem,
    );
  const store = await WriteAheadStore.open(await LmdbKvStore.open(directory), new NodeDisk(directory));
  try {
    await edit(store);
  } finally {
    await store.close();
  }
  const fd = fs.openSync(path.join(directory, DATA_FILE), 'r');
  try {
    fs.fsyncSync(fd);
  } finally {
    fs.closeSync(fd);
  }
}

/** Gives the finished file its place, never over another one, durably. */
function publish(finished: string, target: string): void {
  fs.mkdirSync(path.dirname(target), { recursive: true, mode: 0o700 });
  fs.linkSync(finished, target);
  syncDirectory(path.dirname(target));
}
