import path from 'node:path';
import { RefusedError, UsageError } from '../errors.ts';
import { REAL_FILES } from '../system/file-ops.ts';
import { partialOf } from '../system/partial-file.ts';
import { isBelow, parentOf } from '../system/scope.ts';
import { listTree } from '../system/tree.ts';
import { type Arrival, type Change, continueSwap, rootOf, stageChange, unfinishedJournal } from './data/change.ts';
import { type ChangeNote, type HostJournal, listData, type Listing } from './data/listing.ts';
import { type HostData, isKeyFile, isMainFile, isSpareFile } from './data/shape.ts';
import { shellScript } from '../system/shell-script.ts';

export type { HostData } from './data/shape.ts';

/** Counts the member's files, without its keys and without what earlier changes have set aside. */
export async function measureData(data: HostData): Promise<{ files: number; bytes: number; freeBytes: number }> {
  const { files, directories, freeBytes } = await listData(data);
  const main = files.find((file) => isMainFile(file.path));
  return {
    files: files.length,
    bytes: files.reduce((sum, file) => sum + (isSpareFile(file.path) ? 0 : file.bytes), 0),
    freeBytes: directories.find((found) => found.path === parentOf(main?.path ?? ''))?.freeBytes ?? freeBytes,
  };
}

// Each change has an id of letters, digits and dashes, and is journaled on the host. Repeating it with the same id
// finishes an interrupted change, and does nothing after a complete one. The server must be stopped.

/**
 * Moves the member's files aside on the same disk, and leaves an empty directory. Returns where they are now. If the host
 * failed while another command did the same, that change is finished first.
 */
export async function setDataAside(data: HostData, changeId: string): Promise<{ keptIn: string | null }> {
  const listing = await listData(data);
  const nothing = (): Content => ({ files: [], directories: [] });
  const interrupted = findInterruptedSetAside(listing);
  if (interrupted === undefined) return changeOnce(listing, changeId, nothing);
  await continueSwap(listing, interrupted.name);
  const own = await changeOnce(await listData(data), changeId, nothing);
  return { keptIn: own.keptIn ?? keptIn(listing, interrupted) };
}

/** Sets the member's files aside, and puts a copy of a directory of this machine in their place. */
export async function installData(
  data: HostData,
  changeId: string,
  directory: string,
): Promise<{ keptIn: string | null }> {
  const listing = await listData(data);
  return changeOnce(listing, changeId, () => contentOf(listing, directory, null));
}

async function changeOnce(
  listing: Listing,
  changeId: string,
  describe: () => Content,
): Promise<{ keptIn: string | null }> {
  const earlier = await finishChange(listing, changeId);
  if (earlier !== null) return { keptIn: keptIn(listing, earlier) };
  const staged = await stageChange(listing, { ...describe(), plan: null, journal: `change-${changeId}` });
  await staged.swap();
  return { keptIn: keptIn(listing, staged.note) };
}

/** Finishes a change if it was interrupted. Returns null if it has not begun. */
export async function finishChange(listing: Listing, changeId: string): Promise<HostJournal | null> {
  const { change, undo } = journalsOf(listing, changeId);
  const subject = `the change ${changeId} on ${listing.data.host.name}`;
  if (undo?.state === 'done') throw new RefusedError('other-plan', `${subject} was undone`, 'Begin a new recovery');
  if (undo !== undefined || change?.state === 'abandoned')
    throw new RefusedError('undo-unfinished', `the undo of ${subject} is not finished`, 'Finish it first');
  if (change?.state === 'begun') await continueSwap(listing, change.name);
  return change ?? null;
}

/** Returns the interrupted change of a host, if all that it does is to set the data aside. */
export function findInterruptedSetAside(listing: Listing): HostJournal | undefined {
  const open = unfinishedJournal(listing);
  return open?.state === 'begun' && open.name.startsWith('change-') && open.leavesNoFiles === true ? open : undefined;
}

/**
 * Finishes whatever change or undo was interrupted in the middle of its swap, so that the data can be read again.
 * Returns whether there was one.
 */
export async function finishInterruptedChange(data: HostData): Promise<boolean> {
  const listing = await listData(data);
  const open = unfinishedJournal(listing);
  if (open?.state === 'abandoned') await undoDataChange(data, open.name.replace(/^change-/, ''));
  else if (open !== undefined) await continueSwap(listing, open.name);
  return open !== undefined;
}

/**
 * Brings back the files from before a change, also an interrupted one, and sets the current files aside. It does
 * nothing if the host does not know the change. Returns where the current files are now.
 */
export async function undoDataChange(data: HostData, changeId: string): Promise<{ keptIn: string | null }> {
  let listing = await listData(data);
  const { change, undo } = journalsOf(listing, changeId);
  if (change === undefined) return { keptIn: null };
  if (undo !== undefined) {
    if (undo.state === 'begun') await continueSwap(listing, undo.name);
    return { keptIn: keptIn(listing, undo) };
  }
  if (change.state === 'begun') await continueSwap(listing, change.name, 'clear');
  // The undo covers the same files as the change, whatever the caller knows about the server.
  const { only, walDir } = change;
  const isSame = walDir === listing.data.walDir && only?.join() === data.only?.join();
  if (change.state === 'begun' || !isSame) listing = await listData({ ...data, only, walDir });
  const staged = await stageChange(listing, {
    journal: `undo-${changeId}`,
    plan: change.plan,
    ...(await keptContent(listing, change)),
  });
  await staged.swap();
  return { keptIn: keptIn(listing, staged.note) };
}

/** Whether one of the member's files was written after a change had ended, as by a server that ran on its result. */
export async function isWrittenSince(listing: Listing, changeId: string): Promise<boolean> {
  const { change } = journalsOf(listing, changeId);
  if (change?.state !== 'done' || listing.files.length === 0) return false;
  const { data, files } = listing;
  const newest = files.toSorted((a, b) => b.modifiedMs - a.modifiedMs).slice(0, 8);
  const args = [data.dataDir, change.name, ...newest.map(({ source }) => source)];
  const result = await data.host.run(shellScript('sites/data/shell/find-written.sh'), args);
  // Without an answer, it may have been.
  return result.code !== 0 || result.stdout !== '';
}

/** The journals of a change and of its undo. @throws {UsageError} If the id cannot be a name. */
export function journalsOf(
  { journals }: Listing,
  changeId: string,
): Record<'change' | 'undo', HostJournal | undefined> {
  if (!/^[A-Za-z0-9-]{1,100}$/.test(changeId))
    throw new UsageError(`${changeId} is not the id of a change`, 'An id consists of letters, digits and dashes');
  const named = (kind: string): HostJournal | undefined => journals.find(({ name }) => name === `${kind}-${changeId}`);
  return { change: named('change'), undo: named('undo') };
}

/** The changes of a host whose undo has not begun, with their ids. */
export function listChangesInEffect({ journals }: Listing): (HostJournal & { readonly id: string })[] {
  return journals.flatMap((journal) => {
    const [, id] = /^change-(.+)$/.exec(journal.name) ?? [];
    return id === undefined || journals.some(({ name }) => name === `undo-${id}`) ? [] : { ...journal, id };
  });
}

/** The directory on the host that holds the files that a change replaced. */
export function keptIn({ data }: Listing, { kept }: ChangeNote): string | null {
  return kept === null ? null : path.posix.join(data.dataDir, kept);
}

type Content = Pick<Change, 'files' | 'directories'>;

/** @throws {RefusedError} `nothing-to-undo` if the files have been removed. */
async function keptContent(listing: Listing, change: HostJournal): Promise<Content> {
  const dataDir = keptIn(listing, change);
  if (dataDir === null) return { files: [], directories: [] };
  const { host } = listing.data;
  const { files, directories } = await listData({ host, dataDir, walDir: null, only: null, owner: null });
  if (files.length === 0)
    throw new RefusedError(
      'nothing-to-undo',
      `${dataDir} on ${host.name}, which held the earlier data, is gone`,
      'Nothing was changed there. Put the directory back, or restore the data from a backup',
    );
  const mountOf = (file: string): string => directories.find((found) => found.path === parentOf(file))?.mount ?? '';
  return {
    files: files.map((file) => ({ ...file, kept: `./${change.kept}/${file.path}`, mount: mountOf(file.path) })),
    directories,
  };
}

/**
 * Describes a directory of this machine as the new content of a data directory. Each file gets the owner and mode of
 * the one that it replaces, or else those of the server's other files.
 * @param mirror A copy of what the host has now, so that only differences are sent.
 */
export function contentOf(listing: Listing, directory: string, mirror: string | null): Content {
  const root = rootOf(listing);
  const main = listing.files.find((file) => isMainFile(file.path));
  const inherited = root?.owner ?? '0:0';
  const first = inherited.startsWith('0:') ? listing.data.firstOwner : null;
  const owner = listing.owner ?? main?.owner ?? first ?? inherited;
  const { only } = listing.data;
  const belongs = (below: string): boolean =>
    only === null || only.some((part) => isBelow(below, part) || isBelow(part, below));
  const names = listTree(directory).filter((name) => belongs(name.path) && !isKeyFile(name.path));
  const odd = names.find((name) => /\p{Cc}/u.test(name.path));
  if (odd !== undefined)
    throw new UsageError(`${JSON.stringify(odd.path)} in ${directory} has a control character`, 'Rename the file');
  const before = new Map(listing.files.map((file) => [file.path, file]));
  return {
    files: names
      .filter(({ facts }) => facts.kind === 'file')
      .map(({ path: below, facts }): Arrival => {
        const old = before.get(below);
        const basis = mirror === null || old === undefined ? null : path.join(mirror, below);
        const hasBasis = basis !== null && REAL_FILES.facts(basis) !== null && partialOf(basis) === null;
        const identity = partialOf(path.join(directory, below))?.origin.identity;
        const copied =
          identity === undefined ? (hasBasis ? old : undefined) : listing.files.find(({ stamp }) => stamp === identity);
        return {
          path: below,
          owner: old?.owner ?? owner,
          mode: old?.mode ?? '600',
          allocatedBytes: Math.max(facts.allocatedBytes, copied?.allocatedBytes ?? 0),
          local: path.join(directory, below),
          basis: hasBasis ? basis : null,
        };
      }),
    directories: names
      .filter(({ facts }) => facts.kind === 'directory')
      .map((name) => ({ path: name.path, owner, mode: '700' })),
  };
}
