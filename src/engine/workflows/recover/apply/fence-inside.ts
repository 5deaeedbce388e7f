import path from 'node:path';
import { keepOwner } from '../../../system/copy.ts';
import { makeDirectories, removeTree, renameDurably, syncPath } from '../../../system/durable.ts';
import { isNotData } from '../../../system/not-data.ts';
import { moveByCopy, removeStaging, type Site } from './staged.ts';
import { blockStart, isBlocked, keepAndBlock } from './block-start.ts';
import { isBelow } from './volumes.ts';
import { isNearWork, STAGING, workFor } from './workplace.ts';

/** The fence of a data directory that cannot be renamed: its content is moved into the work directory. */
export interface InnerFence {
  readonly to: string;
  /** The start blocker takes the place of this file while the others are moved; null if the member has lost it. */
  readonly mainFile: string | null;
}

/** Whether a run was cut off while it moved the data out of the data directory. */
export function isHalfMovedOut(site: Site, { to, mainFile }: InnerFence): boolean {
  return site.ops.facts(to) === null ? site.ops.facts(`${to}.part`) !== null : isBlocked(site, mainFile);
}

/** Moves all of the data to the fence, or finishes that. Afterwards the data directory is empty. */
export async function moveOut(site: Site, { to, mainFile }: InnerFence): Promise<void> {
  const { dataDir, ops } = site;
  const part = `${to}.part`;
  if (ops.facts(to) === null) {
    makeLike(site, dataDir, part, mainFile === null ? '' : parentOf(mainFile));
    if (mainFile !== null) await keepAndBlock(site, mainFile, part);
    await moveNames(site, dataDir, part, '', mainFile);
    renameDurably(ops, part, to);
  } else syncPath(ops, path.dirname(to));
  if (mainFile !== null && isBlocked(site, mainFile)) {
    ops.unlink(path.join(dataDir, mainFile));
    syncPath(ops, path.dirname(path.join(dataDir, mainFile)));
    for (let below = parentOf(mainFile); below !== ''; below = parentOf(below)) removeIfEmpty(site, dataDir, below);
  }
  removeStaging(site);
  syncPath(ops, site.work);
}

/** Moves the data back from the fence, or finishes that. */
export async function moveBack(site: Site, { to, mainFile }: InnerFence): Promise<void> {
  const { dataDir, ops } = site;
  const last = mainFile !== null && ops.facts(path.join(to, mainFile)) !== null ? mainFile : null;
  if (last !== null) {
    makeLike(site, to, dataDir, parentOf(last));
    blockStart(site, last);
  }
  await moveNames(site, to, dataDir, '', last);
  if (last !== null) await moveName(site, to, dataDir, last);
  removeStaging(site);
  if (!holdsData(to, ops)) removeTree(ops, to);
  syncPath(ops, site.work);
}

/** Whether a directory holds anything but directories, `lost+found` and work directories. */
export function holdsData(directory: string, ops: Site['ops']): boolean {
  const facts = ops.facts(directory);
  if (facts?.kind !== 'directory') return facts !== null;
  return ops.list(directory).some((name) => !isNotData(name) && holdsData(path.join(directory, name), ops));
}

/** Moves what is in `below` from one tree to the other, except the main file. Mount points stay where they are. */
async function moveNames(site: Site, from: string, to: string, below: string, mainFile: string | null): Promise<void> {
  const { ops } = site;
  for (const name of ops.list(path.join(from, below)).filter((name) => !isNotData(name))) {
    const next = path.join(below, name);
    if (next === mainFile) continue;
    const holdsFixed = [...site.mounts, site.home, mainFile].some((fixed) => fixed !== null && isBelow(fixed, next));
    const goesWhole = !holdsFixed && isNearWork(site, next) && ops.facts(path.join(to, next)) === null;
    if (goesWhole || ops.facts(path.join(from, next))?.kind !== 'directory') await moveName(site, from, to, next);
    else {
      makeLike(site, from, to, next);
      await moveNames(site, from, to, next, mainFile);
      removeIfEmpty(site, from, next);
    }
  }
  // A run that was cut off may have renamed a name without making that durable.
  for (const root of [to, from]) syncPath(ops, path.join(root, below));
}

async function moveName(site: Site, from: string, to: string, below: string): Promise<void> {
  const { ops } = site;
  const [source, target] = [path.join(from, below), path.join(to, below)];
  // Only plain files can be copied: for anything else the system reports that the rename is not possible.
  if (isNearWork(site, below) || ops.facts(source)?.kind !== 'file') return renameDurably(ops, source, target);
  const staging = path.join(to === site.dataDir ? workFor(site, below) : site.work, STAGING);
  makeDirectories(ops, staging, 0o700);
  await moveByCopy(source, target, path.join(staging, 'moving.part'), ops);
}

/** Makes a directory, and those above it, in one tree with the owner and mode that they have in the other. */
function makeLike(site: Site, from: string, to: string, below: string): void {
  const { ops } = site;
  if (below !== '') makeLike(site, from, to, parentOf(below));
  const [made, facts] = [path.join(to, below), ops.facts(path.join(from, below))];
  if (made === site.dataDir || facts === null) return;
  makeDirectories(ops, made, 0o700);
  keepOwner(made, facts, ops);
  syncPath(ops, made);
}

function removeIfEmpty({ dataDir, mounts, ops }: Site, root: string, below: string): void {
  const directory = path.join(root, below);
  if ((root === dataDir && mounts.includes(below)) || ops.list(directory).length > 0) return;
  ops.removeDirectory(directory);
  syncPath(ops, path.dirname(directory));
}

function parentOf(below: string): string {
  return below.split('/').slice(0, -1).join('/');
}
