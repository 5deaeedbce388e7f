import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { DriftError, RefusedError } from '../../errors.ts';
import { showSize } from '../../model/measure-words.ts';
import { FREE_SPACE_ON_HOST } from '../../model/free-space.ts';
import { WORK_DIRECTORY } from '../../system/not-data.ts';
import {
  type ByteRange,
  PARTIAL_BLOCK_BYTES,
  type PartialFile,
  partialOf,
  readRange,
} from '../../system/partial-file.ts';
import { isBelow, parentOf } from '../../system/scope.ts';
import { shellScript } from '../../system/shell-script.ts';
import { START_BLOCKER } from '../../system/start-blocker.ts';
import type { FileProgress } from '../../system/tree.ts';
import { inUseError, scriptError } from './call.ts';
import {
  type ChangeNote,
  findContainerUser,
  type HostDirectory,
  type HostEntry,
  type HostJournal,
  type Listing,
} from './listing.ts';
import { pack, packingOf } from './read-ranges.ts';
import { type HostData, isMainFile, LOG_PLACE } from './shape.ts';

type Access = Pick<HostEntry, 'owner' | 'mode'>;

/** A file that a change brings into the data directory. */
export type Arrival = Access & { readonly path: string; readonly allocatedBytes: number } & (
    | {
        /** The file on this machine. */
        readonly local: string;
        /** A file on this machine that equals the one that the host has at the same path. */
        readonly basis: string | null;
      }
    | { /** Where an earlier change has kept it on the host. */ readonly kept: string; readonly mount: string }
  );

/** Replaces all of a member's files. Those that are there are kept. */
export interface Change {
  /** `change-<id>` or `undo-<id>`. */
  readonly journal: string;
  readonly plan: string | null;
  readonly result?: string;
  readonly files: readonly Arrival[];
  /** Each directory comes before those in it. */
  readonly directories: readonly (Access & { readonly path: string })[];
  readonly progress?: FileProgress | undefined;
}

/** A change whose files are ready on the host. */
export interface StagedChange {
  readonly note: ChangeNote;
  /** Where each file waits on the host, by its path below the data directory. */
  readonly files: ReadonlyMap<string, string>;
  swap(): Promise<void>;
  /** Removes the files that wait. It does nothing once the swap has begun. */
  discard(): Promise<void>;
}

/** New content is sent in pieces of this size. */
const PIECE_BYTES = 1 << 16;
/** Room for the journal and for directories. */
const SPARE_BYTES = 256 * 1024;

function undoOf({ name }: HostJournal): string {
  return name.replace(/^change-/, 'undo-');
}

/** The journal of an interrupted swap, or of a change that was abandoned by an undo that has not begun its own swap. */
export function unfinishedJournal({ journals }: Listing): HostJournal | undefined {
  const isOpen = (journal: HostJournal): boolean =>
    journal.state === 'abandoned' ? !journals.some(({ name }) => name === undoOf(journal)) : journal.state === 'begun';
  return journals.find(isOpen);
}

/** @throws {RefusedError} `process-running`, or `other-plan` while another change is unfinished. */
export function checkMayChange(listing: Listing, journal?: string): void {
  const { data, user } = listing;
  if (user !== null) throw inUseError(data, user);
  const open = unfinishedJournal(listing);
  if (open === undefined || (open.state === 'abandoned' && undoOf(open) === journal)) return;
  throw new RefusedError(
    'other-plan',
    `an earlier change of ${data.dataDir} on ${data.host.name} (${open.name}) was interrupted`,
    'Finish it by running its command again with the same case, or undo it',
  );
}

/** The clocks of laptops differ, so a change is never dated before one that the host already has. */
export function timeOfNextChange({ journals }: Pick<Listing, 'journals'>): string {
  const earlier = journals.map(({ at }) => Date.parse(at) + 1).filter(Number.isFinite);
  return new Date(Math.max(Date.now(), ...earlier)).toISOString();
}

/** Sends what a change needs and verifies it there. The member's files stay as they are until `swap` is called. */
export async function stageChange(listing: Listing, change: Change): Promise<StagedChange> {
  const { data, hasher } = listing;
  checkMayChange(listing, change.journal);
  const home = chooseHome(listing, change);
  checkRoom(listing, change, home);
  const keep = `${workIn(listing, home)}/${change.journal}`;
  const attempt = crypto.randomBytes(6).toString('hex');
  const note: ChangeNote = {
    at: timeOfNextChange(listing),
    kept: listing.files.length === 0 ? null : `${keep}/data`,
    only: data.only,
    walDir: data.walDir,
    plan: change.plan,
    result: change.result,
    leavesNoFiles: change.files.length === 0,
  };
  const steps = [['note', JSON.stringify(note)], ...swapSteps(listing, change, `./${keep}`, attempt, home)];
  // A directory that is new, or an empty disk that was just mounted, belongs to root.
  const isUnowned = listing.files.length === 0 && (rootOf(listing)?.owner ?? '0:').startsWith('0:');
  const owner = isUnowned ? (listing.owner ?? '') : '';
  const args = [data.dataDir, owner, change.journal, attempt, `./${keep}`, hasher.program, packingOf(listing)];
  const result = await data.host.run(shellScript('sites/data/shell/stage.sh'), args, {
    input: pack(listing, orders(listing, change, steps)),
  });
  if (result.code !== 0) throw scriptError(data, result, 'stage');
  const waiting = `${data.dataDir}/${keep}/new.${attempt}`;
  const isPatched = change.files.some((file) => 'local' in file && partialOf(file.local) !== null);
  // Copies that were only patched reach the disk while the caller rehearses.
  const flushed = isPatched ? flush(data, waiting) : Promise.resolve();
  flushed.catch(() => {});
  return {
    note,
    files: new Map(change.files.map((file, at) => [file.path, `${waiting}/${at}`])),
    swap: () => flushed.then(() => runSwap(data, change.journal, attempt, 'end')),
    async discard() {
      await Promise.allSettled([flushed]);
      await data.host.run(shellScript('sites/data/shell/discard.sh'), [
        `${data.dataDir}/${keep.startsWith('../') ? keep : `${WORK_DIRECTORY}/${change.journal}`}/steps.${attempt}`,
        waiting,
      ]);
    },
  };
}

async function flush(data: HostData, directory: string): Promise<void> {
  const result = await data.host.run('sync "$1"/* "$1"', [directory]);
  if (result.code !== 0) throw scriptError(data, result, 'stage');
}

/**
 * Continues a swap that was interrupted.
 * @param until With `clear`, it only moves the rest of the old files aside, and leaves the start blocked for an undo.
 */
export function continueSwap({ data }: Listing, journal: string, until: 'end' | 'clear' = 'end'): Promise<void> {
  return runSwap(data, journal, '', until);
}

async function runSwap(data: HostData, journal: string, attempt: string, until: 'end' | 'clear'): Promise<void> {
  const user = await findContainerUser(data);
  if (user !== null) throw inUseError(data, user);
  const result = await data.host.run(shellScript('sites/data/shell/swap.sh'), [data.dataDir, journal, attempt, until]);
  if (result.code !== 0) throw scriptError(data, result, 'swap');
}

/** The file that keeps the server from starting, if a change was interrupted. */
export function findBlocker({ files }: Listing): HostEntry | undefined {
  return files.find((file) => isMainFile(file.path) && file.bytes === START_BLOCKER.length);
}

export function rootOf({ directories }: Listing): HostDirectory | undefined {
  return directories.find((directory) => directory.path === '');
}

/** The directory that keeps what was replaced, relative to the data directory. */
export function workIn({ data, hasRoomBeside }: Listing, home?: HostDirectory): string {
  if (home !== undefined && home.path !== '') return `${home.path}/${WORK_DIRECTORY}-${home.path.replaceAll('/', '-')}`;
  const isBeside = data.mayBeDeleted === true && hasRoomBeside;
  return isBeside ? `../${path.posix.basename(data.dataDir)}${WORK_DIRECTORY}` : WORK_DIRECTORY;
}

/** The directory in which a change will keep the files that are there now. */
export function keptPlace(listing: Listing, changeId: string): string {
  const work = workIn(listing, chooseHome(listing, { files: [] }));
  return path.posix.join(listing.data.dataDir, work, `change-${changeId}/data`);
}

/** The directory that a file is in, or else the nearest one above it. Undefined if its filesystem is not known. */
function nearestDirectory({ directories, data }: Listing, file: string): HostDirectory | undefined {
  const top = data.walDir !== null && isBelow(file, LOG_PLACE) ? LOG_PLACE : '';
  return directories.findLast((directory) => isBelow(file, directory.path) && isBelow(directory.path, top));
}

/**
 * Old and new files are kept at the top of the filesystem that holds the database, so that it is only renamed. They are
 * never kept in the log directory, because a server that starts without data removes that directory.
 */
export function chooseHome(listing: Listing, change: Pick<Change, 'files'>): HostDirectory | undefined {
  const [main] = [...listing.files, ...change.files]
    .filter((file) => isMainFile(file.path))
    .sort((a, b) => b.allocatedBytes - a.allocatedBytes);
  const mount = nearestDirectory(listing, main?.path ?? '')?.mount;
  const home = listing.directories.find((found) => found.mount === mount && !isBelow(found.path, LOG_PLACE));
  return home ?? rootOf(listing);
}

/** The space that a change needs where it keeps its files, and on each other filesystem. */
export function roomFor(
  listing: Listing,
  change: Change,
  home = chooseHome(listing, change),
): { directory: string; neededBytes: number; freeBytes: number }[] {
  const { data, freeBytes } = listing;
  const first = { directory: home?.source ?? data.dataDir, neededBytes: 0, freeBytes: home?.freeBytes ?? freeBytes };
  const rooms = new Map([[home?.mount, first]]);
  const add = (directory: HostDirectory | undefined, bytes: number): void => {
    if (directory === undefined) return;
    const room = rooms.get(directory.mount) ?? { ...directory, directory: directory.source, neededBytes: 0 };
    rooms.set(directory.mount, { ...room, neededBytes: room.neededBytes + bytes });
  };
  for (const file of listing.files) {
    const directory = nearestDirectory(listing, file.path);
    if (directory?.mount === home?.mount) continue;
    first.neededBytes += file.allocatedBytes;
    add(directory, -file.allocatedBytes);
  }
  for (const file of change.files) {
    const directory = nearestDirectory(listing, file.path);
    if ('local' in file) first.neededBytes += file.allocatedBytes;
    if (directory?.mount !== ('local' in file ? home?.mount : file.mount)) add(directory, file.allocatedBytes);
  }
  if (first.neededBytes > 0) first.neededBytes += SPARE_BYTES;
  return [...rooms.values()];
}

/** @throws {RefusedError} `no-space`. */
export function checkRoom(listing: Listing, change: Change, home = chooseHome(listing, change)): void {
  const short = roomFor(listing, change, home).find(({ neededBytes, freeBytes }) => neededBytes > freeBytes);
  if (short === undefined) return;
  throw new RefusedError(
    'no-space',
    `${listing.data.host.name} has ${showSize(short.freeBytes)} free in ${short.directory} and needs ` +
      `${showSize(short.neededBytes)}; its data was not changed`,
    `${FREE_SPACE_ON_HOST}. Then run the command again`,
  );
}

/** The path for a script that runs in the data directory, so that the journal stays valid if the disk is moved. */
function livePath({ walDir }: HostData, file: string): string {
  if (walDir !== null && isBelow(file, LOG_PLACE)) return `${walDir}${file.slice(LOG_PLACE.length)}`;
  return file === '' ? '.' : `./${file}`;
}

/** The steps that swap.sh reads. It takes them kind by kind, and those of one kind in this order. */
function swapSteps(
  listing: Listing,
  change: Change,
  keep: string,
  attempt: string,
  home: HostDirectory | undefined,
): string[][] {
  const { data, files, directories, hasher } = listing;
  const live = (file: string): string => livePath(data, file);
  const old = (file: string): string => path.posix.join(keep, 'data', file).replace(/^/, './');
  const manner = (file: string, mount: string | undefined): string => {
    const isLogElsewhere = data.walDir !== null && isBelow(file, LOG_PLACE);
    const found = nearestDirectory(listing, file);
    return found?.mount === mount && (found !== undefined || !isLogElsewhere) ? 'rename' : 'copy';
  };
  const has = (list: readonly { path: string }[], file: string): boolean => list.some((entry) => entry.path === file);
  const mains = [...new Set([...files, ...change.files].map((file) => file.path).filter(isMainFile))];
  const isAboveMain = (directory: string): boolean => mains.some((main) => isBelow(main, directory));
  const created = change.directories.filter((directory) => directory.path !== '' && !has(directories, directory.path));
  const emptied = directories.filter(({ path: below }) => !['.', data.walDir].includes(live(below)));
  const keptDirectories = files.length === 0 ? [] : directories;
  const arrivals = change.files.map((file, at) => [
    isMainFile(file.path) ? 'last' : 'in',
    'local' in file ? `${keep}/new.${attempt}/${at}` : file.kept,
    live(file.path),
    manner(file.path, 'local' in file ? home?.mount : file.mount),
  ]);
  const synced = [
    keep,
    ...[...directories, ...created].map((directory) => live(directory.path)),
    ...keptDirectories.flatMap((directory) => [old(directory.path), old(parentOf(directory.path))]),
    ...arrivals.map(([, from = '']) => parentOf(from)),
    ...(data.walDir === null ? [] : [`${data.walDir}/..`]),
  ];
  return [
    ['keep', keep, hasher.program],
    ...[...files, ...change.files].map((file) => ['watch', live(file.path)]),
    ...mains.map((main) => ['watch', old(main)]),
    ...[...new Set(synced)].map((directory) => ['sync', directory]),
    ...files.map((file) => ['same', live(file.path), file.stamp]),
    ...change.files.filter((file) => !has(files, file.path)).map((file) => ['absent', live(file.path)]),
    ...keptDirectories.map(({ path: below, owner, mode }) => ['prepare', old(below), owner, mode]),
    ...created.map(({ path: below, owner, mode }) => [
      isAboveMain(below) ? 'prepare' : 'directory',
      live(below),
      owner,
      mode,
    ]),
    ...mains.map((main) => ['block', live(main), old(main)]),
    ...files.map((file) => ['out', live(file.path), old(file.path), manner(file.path, home?.mount)]),
    ...arrivals,
    ...mains.filter((main) => !has(change.files, main)).map((main) => ['unblock', live(main)]),
    ...emptied
      .filter((directory) => !has(change.directories, directory.path))
      .map((directory) => ['prune', live(directory.path)])
      .reverse(),
  ];
}

const line = (...fields: (string | number)[]): Buffer => Buffer.from(`${fields.join('\t')}\n`);

/** The input of stage.sh. */
async function* orders(listing: Listing, change: Change, steps: readonly string[][]): AsyncGenerator<Buffer> {
  const sent = change.files.filter((file) => 'local' in file);
  const total = sent.reduce((sum, file) => sum + fs.statSync(file.local).size, 0);
  let done = 0;
  for (const [at, file] of change.files.entries()) {
    if (!('local' in file)) continue;
    const live = livePath(listing.data, file.path);
    const partial = partialOf(file.local);
    if (partial !== null) {
      yield* partialOrders(listing, at, file, partial);
      continue;
    }
    yield line('file', at, file.basis === null ? '-' : live, PIECE_BYTES);
    const hash = crypto.createHash(listing.hasher.algorithm);
    let size = 0;
    yield* patches(file.local, file.basis, (content) => {
      hash.update(content);
      size += content.length;
      change.progress?.((done += content.length), total, file.path);
    });
    yield Buffer.concat([
      line('cut', size),
      line('own', file.owner, file.mode),
      line('verify', hash.digest('hex'), live),
    ]);
  }
  yield Buffer.concat([...steps.map((step) => line('step', ...step)), line('end')]);
}

/**
 * The host copies the file that a partial file stands for, and gets the blocks that were written here. It then compares
 * all blocks that are known here, which include those that the plan rests on.
 */
function* partialOrders(
  { data, files, hasher }: Listing,
  at: number,
  file: Arrival & { readonly local: string },
  { origin, written, held }: PartialFile,
): Generator<Buffer> {
  const source = files.find(({ stamp }) => stamp === origin.identity);
  if (source === undefined)
    throw new DriftError(
      'drift',
      `${file.path} on ${data.host.name} has changed since it was read`,
      'Stop what writes to it',
    );
  const blocks = ([from, to]: ByteRange): [number, number] => [
    from / PARTIAL_BLOCK_BYTES,
    Math.ceil((to - from) / PARTIAL_BLOCK_BYTES),
  ];
  yield line('file', at, livePath(data, source.path), PARTIAL_BLOCK_BYTES);
  for (const range of written.ranges)
    yield Buffer.concat([
      line('patch', ...blocks(range)),
      Buffer.concat([readRange(file.local, range)], range[1] - range[0]),
    ]);
  yield Buffer.concat([line('cut', fs.statSync(file.local).size), line('own', file.owner, file.mode)]);
  for (const range of held.ranges)
    yield line('sample', ...blocks(range), crypto.hash(hasher.algorithm, readRange(file.local, range)));
}

const CHUNK_BYTES = 64 * PIECE_BYTES;

/** Yields the pieces in which a file differs from its basis, or from zeros. `see` gets all of its content. */
async function* patches(local: string, basis: string | null, see: (content: Buffer) => void): AsyncGenerator<Buffer> {
  await using file = await fs.promises.open(local);
  await using known = basis === null ? null : await fs.promises.open(basis);
  const [ours, theirs] = [Buffer.allocUnsafe(CHUNK_BYTES), Buffer.allocUnsafe(CHUNK_BYTES)];
  for (let position = 0; ; position += CHUNK_BYTES) {
    const { bytesRead } = await file.read(ours, 0, CHUNK_BYTES, position);
    if (bytesRead === 0) return;
    see(ours.subarray(0, bytesRead));
    ours.fill(0, bytesRead);
    theirs.fill(0, (await known?.read(theirs, 0, bytesRead, position))?.bytesRead ?? 0);
    const differs = (at: number): boolean =>
      at < bytesRead && ours.compare(theirs, at, at + PIECE_BYTES, at, at + PIECE_BYTES) !== 0;
    for (let from = 0; from < bytesRead; from += PIECE_BYTES) {
      let to = from;
      while (differs(to)) to += PIECE_BYTES;
      if (to === from) continue;
      const order = line('patch', (position + from) / PIECE_BYTES, (to - from) / PIECE_BYTES);
      yield Buffer.concat([order, ours.subarray(from, to)]);
      from = to;
    }
  }
}
