import path from 'node:path';
import { PartialError } from '../../../errors.ts';
import { copyFile } from '../../../system/copy.ts';
import { makeDirectories, removeTree, renameDurably, syncPath } from '../../../system/durable.ts';
import type { FileOps } from '../../../system/file-ops.ts';
import { hashFile } from '../../../system/tree.ts';
import { listDirectories, workDirectoryIn } from './volumes.ts';
import { STAGING, workFor, type Workplace } from './workplace.ts';

/** A workplace and the calls that reach its files. */
export type Site = Workplace & { readonly ops: FileOps };

/**
 * Where the new version of a file waits to be swapped in; null if there is none. It is looked for in every place where
 * a run may have put it, because the disks may be mounted differently by now.
 */
export function findStaged({ dataDir, staging, ops }: Site, file: string): string | null {
  const parts = file.split('/');
  const above = parts.map((_, count) => parts.slice(0, count).join('/'));
  const places = [staging, ...above.map((below) => path.join(workDirectoryIn(dataDir, below), STAGING))];
  return places.map((place) => path.join(place, file)).find((staged) => ops.facts(staged) !== null) ?? null;
}

/** Moves the new version of a file to the filesystem of the old one, and returns its path: a rename can swap it in. */
export async function bringNear(site: Site, file: string): Promise<string> {
  const { ops } = site;
  const near = path.join(workFor(site, file), STAGING, file);
  const staged = findStaged(site, file);
  if (staged === null || staged === near) return near;
  makeDirectories(ops, path.dirname(near), 0o700);
  await moveByCopy(staged, near, `${near}.part`, ops);
  return near;
}

/**
 * Moves a file to another filesystem. The original is removed only when the copy has been read back and is durable.
 * @param part Where the copy is written first, on the filesystem of `to`.
 */
export async function moveByCopy(from: string, to: string, part: string, ops: FileOps): Promise<void> {
  removeTree(ops, part);
  await copyVerified(from, part, (await hashFile(from, ops)).sha256, ops);
  renameDurably(ops, part, to);
  ops.unlink(from);
  syncPath(ops, path.dirname(from));
}

/** @throws {PartialError} When the copy has other content than it should. */
export async function copyVerified(from: string, to: string, sha256: string | null, ops: FileOps): Promise<void> {
  await copyFile(from, to, ops);
  if (sha256 !== null && (await hashFile(to, ops)).sha256 !== sha256)
    throw new PartialError(
      `the copy of ${from} has other content than was planned with`,
      'Something still writes to it, or the disk is failing: nothing was exchanged',
    );
}

/** Removes what a run has staged on the other filesystems of a data directory, and the work directories there. */
export function removeOtherStaging({ dataDir, work, ops }: Site): void {
  for (const below of listDirectories(dataDir, ops)) {
    const other = workDirectoryIn(dataDir, below);
    if (other === work || ops.facts(other)?.kind !== 'directory') continue;
    removeTree(ops, path.join(other, STAGING));
    syncPath(ops, other);
    if (ops.list(other).length > 0) continue;
    ops.removeDirectory(other);
    syncPath(ops, path.dirname(other));
  }
}

/** Removes all that a run has staged. */
export function removeStaging(site: Site): void {
  removeOtherStaging(site);
  removeTree(site.ops, site.staging);
}
