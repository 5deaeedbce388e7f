import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { RefusedError, UnreadableError } from '../../errors.ts';
import { showSize } from '../../model/measure-words.ts';
import { copyFile } from '../../system/copy.ts';
import { removeTree, syncPath } from '../../system/durable.ts';
import { REAL_FILES as ops } from '../../system/file-ops.ts';
import { type FileProgress, listTree } from '../../system/tree.ts';
import { BLOCK_BYTES, type DifferingRange, digester, findDifferences, hashHere, ZEROS } from './differences.ts';
import type { HostEntry, Listing } from './listing.ts';
import { type FileRange, readRanges } from './read-ranges.ts';
import { isSpareFile } from './shape.ts';

/**
 * Copies the files of a listing into a directory of this machine, whole or in ranges. Its callers decide what is due:
 * `updateMirror` from the record of a copy that is kept, and `PartialCopy` from what readers ask for.
 */
export class RangeCopy {
  /** The files that belong in a copy. */
  readonly files: readonly HostEntry[];

  constructor(
    readonly listing: Listing,
    private readonly directory: string,
  ) {
    this.files = listing.files.filter((file) => !isSpareFile(file.path));
  }

  localPath(entry: HostEntry): string {
    return path.join(this.directory, entry.path);
  }

  /** Removes what the host does not have, and creates its directories. */
  matchNames(): void {
    const { directory, files, listing } = this;
    fs.mkdirSync(directory, { recursive: true, mode: 0o700 });
    const wanted = new Map<string, 'file' | 'directory'>(files.map((file) => [file.path, 'file']));
    const parents = files.map((file) => path.dirname(file.path));
    for (const below of [...listing.directories.map((entry) => entry.path), ...parents])
      for (let at = below; at !== '.' && at !== ''; at = path.dirname(at)) wanted.set(at, 'directory');
    for (const { path: below, facts } of listTree(directory).toReversed())
      if (wanted.get(below) !== facts.kind) removeTree(ops, path.join(directory, below));
    for (const [below, kind] of wanted)
      if (kind === 'directory') fs.mkdirSync(path.join(directory, below), { recursive: true, mode: 0o700 });
  }

  /** Replaces the copy of a file with a hole of its size. The old copy stays intact wherever it is linked. */
  createEmpty(file: HostEntry): void {
    const local = this.localPath(file);
    fs.rmSync(local, { force: true });
    fs.writeFileSync(local, '', { mode: 0o600 });
    fs.truncateSync(local, file.bytes);
    this.setModified(file);
  }

  /** Like `readRanges`, into files that exist here. The offsets are multiples of `blockBytes`. */
  fetchRanges<Range extends FileRange>(
    ranges: readonly Range[],
    blockBytes: number,
    onWritten: (range: Range, content: Buffer) => void,
  ): Promise<number> {
    return readRanges(this.listing, blockBytes, ranges, (range, content) => {
      this.write(range, content);
      onWritten(range, content);
    });
  }

  /**
   * Makes whole files equal to those on the host, by fetching the ranges that differ.
   * @returns The files that changed between hashing and reading.
   * @throws {RefusedError} `no-space`, if this machine has no room for them.
   */
  async fetchWhole(files: readonly HostEntry[], progress?: FileProgress): Promise<Set<HostEntry>> {
    const { listing, directory } = this;
    const digest = digester(listing);
    const { blocks, fullSpans } = await findDifferences(listing, files, directory, digest);
    const isZero = (block: DifferingRange): boolean => block.digest === digest(ZEROS.subarray(0, block.bytes));
    const wanted = blocks.filter((block) => !isZero(block));
    const totalBytes = wanted.reduce((sum, block) => sum + block.bytes, 0);
    const touched = new Set(blocks.map((block) => block.file));
    this.checkRoom([...touched], totalBytes);
    for (const file of files) await this.prepare(file, touched.has(file));
    for (const block of blocks.filter(isZero)) this.write(block, ZEROS.subarray(0, block.bytes));

    const changing = new Set<HostEntry>();
    let doneBytes = 0;
    await this.fetchRanges(wanted, BLOCK_BYTES, (block, content) => {
      if (block.digest !== null && digest(content) !== block.digest) changing.add(block.file);
      doneBytes += block.bytes;
      progress?.(doneBytes, totalBytes, block.file.path);
    });
    if (listing.user === null) {
      const fetched = await hashHere(fullSpans, directory, digest);
      for (const [at, span] of fullSpans.entries()) if (span.digest !== fetched[at]) changing.add(span.file);
    }

    for (const file of files) {
      this.setModified(file);
      syncPath(ops, this.localPath(file));
    }
    return changing;
  }

  /** The error for a file that changes although no process has it open. */
  changingError(file: HostEntry, problem: string): UnreadableError {
    const place = `${this.listing.data.host.target}:${file.source}`;
    return new UnreadableError(place, problem, 'Something writes to it, or the disk is failing');
  }

  /** Gives a copy the time of its file. A time in the future would look like a write during the survey. */
  setModified(file: HostEntry): void {
    const local = this.localPath(file);
    const seconds = Math.min(file.modifiedMs, Date.now()) / 1000;
    if (Math.abs(fs.statSync(local).mtimeMs - seconds * 1000) >= 1) fs.utimesSync(local, seconds, seconds);
  }

  private checkRoom(touched: readonly HostEntry[], fetchedBytes: number): void {
    const { directory } = this;
    const { host } = this.listing.data;
    const local = touched.flatMap((file) => fs.statSync(this.localPath(file), { throwIfNoEntry: false }) ?? []);
    const sharedBytes = local.filter(({ nlink }) => nlink > 1).reduce((sum, { blocks }) => sum + blocks * 512, 0);
    const needed = fetchedBytes + sharedBytes;
    const free = ops.freeBytes(directory);
    if (free === null || needed <= free) return;
    throw new RefusedError(
      'no-space',
      `the copy of the data of ${host.name} needs ${showSize(needed)} in ${directory}, and ${showSize(free)} are free`,
      'Free some space on this machine, or name a directory on another disk with --case',
    );
  }

  /** Gives a file its size. One that is linked into a backup is replaced by a copy before it changes. */
  private async prepare(file: HostEntry, isTouched: boolean): Promise<void> {
    const { bytes } = file;
    const local = this.localPath(file);
    const stats = fs.statSync(local, { throwIfNoEntry: false });
    if (stats === undefined) fs.writeFileSync(local, '', { mode: 0o600 });
    else if (stats.nlink > 1 && (isTouched || stats.size !== bytes)) {
      const part = `${local}.${crypto.randomUUID()}`;
      await copyFile(local, part);
      fs.renameSync(part, local);
    }
    if (stats?.size !== bytes) fs.truncateSync(local, bytes);
  }

  write({ file, offset }: FileRange, content: Buffer): void {
    const fd = fs.openSync(this.localPath(file), 'r+');
    try {
      ops.write(fd, content, offset);
    } finally {
      fs.closeSync(fd);
    }
  }
}
