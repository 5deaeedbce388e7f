import path from 'node:path';
import { keepOwner } from '../../../system/copy.ts';
import { makeDirectories, removeTree, renameDurably, syncPath } from '../../../system/durable.ts';
import { differences, listTree, type TreeFile } from '../../../system/tree.ts';
import type { FileChange } from '../../../model/plan.ts';
import { type Backup, linked, restoreFrom } from './backup.ts';
import { filesNow, syncTree } from './build.ts';
import { notInUse } from './place-checks.ts';
import { bringNear, copyVerified } from './staged.ts';
import { isBlocked, keepAndBlock } from './block-start.ts';
import { makeRoom, swapFiles } from './swap.ts';
import type { Job } from './world.ts';

/**
 * Restores the backup file by file, and keeps the present data as a complete data directory in `setAside`.
 * The start blocker is in place from before that copy is complete until the last
 * file is restored, so the copy misses no write. The next run finishes one that was cut off.
 */
export async function restoreAndSetAside(job: Job, backup: Backup, setAside: string): Promise<void> {
  const { plan, dataDir, ops } = job;
  const mainFile = job.mainFile ?? plan.files[0]?.path ?? null;
  const isKept = ops.facts(setAside) !== null;
  if (!isKept || isBlocked(job, mainFile)) {
    const wanted = changesBack(job, await filesNow(job), mainFile).filter((change) => change.kind !== 'remove');
    const staged = wanted.map((change) => change.path);
    await restoreFrom(job, backup, staged);
    for (const file of staged) await bringNear(job, file);
    if (!isKept) await keepPresent(job, setAside, mainFile, staged);
    else syncPath(ops, path.dirname(setAside));
    const before = await filesNow(job);
    const directories = new Set(backup.manifest.entries.map((entry) => entry.path));
    const changes = changesBack(job, before, mainFile);
    await swapFiles(job, { changes, before, after: plan.files, directories, mainFile });
  } else if (mainFile !== null && ops.facts(path.dirname(path.join(dataDir, mainFile))) !== null)
    syncPath(ops, path.dirname(path.join(dataDir, mainFile)));
  restoreDirectories(job, backup);
}

/** What turns the present files into the original ones. The main file is always among them. */
function changesBack({ plan }: Job, present: readonly TreeFile[], mainFile: string | null) {
  const original = new Set(plan.files.map((file) => file.path));
  const files = new Set([...differences(plan.files, present).map((row) => row.path), ...(mainFile ? [mainFile] : [])]);
  return [...files].map((file): Pick<FileChange, 'path' | 'kind'> => ({
    path: file,
    kind: original.has(file) ? 'replace' : 'remove',
  }));
}

/** @param replaced Files that will leave the data directory: only those, and new ones, may be kept as hard links. */
async function keepPresent(job: Job, setAside: string, mainFile: string | null, replaced: readonly string[]) {
  const { plan, dataDir, ops, world } = job;
  const part = `${setAside}.part`;
  const staying = new Set(plan.files.map((file) => file.path).filter((file) => !replaced.includes(file)));
  const keep = async (file: string): Promise<void> => {
    const [from, to] = [path.join(dataDir, file), path.join(part, file)];
    makeDirectories(ops, path.dirname(to), 0o700);
    removeTree(ops, to);
    if (staying.has(file) || !linked(from, to, ops)) await copyVerified(from, to, null, ops);
  };
  notInUse(dataDir, world);
  makeDirectories(ops, part, 0o700);
  if (mainFile !== null) {
    makeRoom(job, path.dirname(mainFile));
    await keepAndBlock(job, mainFile, part);
  }
  for (const { path: below, facts } of [{ path: '', facts: ops.facts(dataDir) }, ...listTree(dataDir, ops)]) {
    if (facts === null || below === mainFile) continue;
    if (facts.kind === 'file') await keep(below);
    else {
      makeDirectories(ops, path.join(part, below), 0o700);
      keepOwner(path.join(part, below), facts, ops);
    }
  }
  syncTree(part, ops);
  renameDurably(ops, part, setAside);
}

/** Empty directories: those that the server has made since are removed, and those that it has removed come back. */
function restoreDirectories({ dataDir, mounts, ops }: Job, { manifest }: Backup): void {
  const original = manifest.entries.filter((entry) => entry.kind === 'directory').map((entry) => entry.path);
  for (const { path: below, facts } of listTree(dataDir, ops).toReversed()) {
    const directory = path.join(dataDir, below);
    if (facts.kind !== 'directory' || original.includes(below) || mounts.includes(below)) continue;
    if (ops.list(directory).length > 0) continue;
    ops.removeDirectory(directory);
    syncPath(ops, path.dirname(directory));
  }
  for (const below of original) makeDirectories(ops, path.join(dataDir, below), 0o700);
}
