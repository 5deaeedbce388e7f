// A partial file is a sparse copy of a file on another machine, of which only some ranges have been fetched. What is
// known about it lives only in this process. `FileSource` refuses to read an absent range, and records it as wanted, so
// that the owner of the copy can fetch it and start the reader again.
import crypto from 'node:crypto';
import fs from 'node:fs';

/** Ranges are fetched and changed in whole blocks of this size. */
export const PARTIAL_BLOCK_BYTES = 4096;

export type ByteRange = readonly [from: number, to: number];

/** With `too-large`, the file was not searched, because the other machine has no fast program for that. */
export const SEARCH_ANSWERS = ['yes', 'no', 'too-large'] as const;
type SearchAnswer = (typeof SEARCH_ANSWERS)[number];

/** It is no `InspectorError`, so that no reader takes it for damage. */
export class AbsentBytesError extends Error {}

/** Sorted ranges that neither overlap nor touch. */
export class RangeSet {
  ranges: ByteRange[];

  constructor(ranges: readonly ByteRange[] = []) {
    this.ranges = [...ranges];
  }

  get bytes(): number {
    return this.ranges.reduce((sum, [from, to]) => sum + to - from, 0);
  }

  add(from: number, to: number): void {
    if (from >= to) return;
    const { ranges } = this;
    const first = this.firstReaching(from);
    let last = first;
    while ((ranges[last]?.[0] ?? NaN) <= to) last += 1;
    const joined = ranges.slice(first, last);
    ranges.splice(first, joined.length, [
      Math.min(from, joined[0]?.[0] ?? from),
      Math.max(to, joined.at(-1)?.[1] ?? to),
    ]);
  }

  /** The parts of a range that are not in the set, or the first `limit` of them. */
  missing(from: number, to: number, limit = Infinity): ByteRange[] {
    const gaps: ByteRange[] = [];
    let at = from;
    for (let next = this.firstReaching(from); at < to && gaps.length < limit; next++) {
      const [start, end] = this.ranges[next] ?? [to, to];
      if (start > at) gaps.push([at, Math.min(start, to)]);
      at = Math.max(at, end);
    }
    return gaps;
  }

  /** The position of the first range that ends at `offset` or later. */
  private firstReaching(offset: number): number {
    let [low, high] = [0, this.ranges.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.ranges[middle] as ByteRange)[1] < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** The file on the other machine, and what readers have asked of it. The copies of a partial file share it. */
export interface Origin {
  /** Differs for another file, and after any change. */
  readonly identity: string;
  /** The file holds only zeros from here on. */
  readonly contentEnd: number;
  /** The amount by which a reader extends the part that it reads, at the least. */
  readonly stepBytes: number;
  readonly wanted: RangeSet;
  /** The answer for each pattern. It is undefined until the other machine has been asked. */
  readonly searches: Map<string, SearchAnswer | undefined>;
}

export class PartialFile {
  /** The blocks that were written on this machine. */
  readonly written = new RangeSet();

  constructor(
    readonly origin: Origin,
    /** The ranges that hold the content of the file, apart from the zeros at its end. */
    readonly held = new RangeSet(),
  ) {}

  get isComplete(): boolean {
    return this.absent(0, Infinity, 1).length === 0;
  }

  /** The offset from which everything up to the end of the file is present. */
  get tailStart(): number {
    return this.absent(0, Infinity).at(-1)?.[1] ?? 0;
  }

  absent(from: number, to: number, limit?: number): ByteRange[] {
    return this.held.missing(from, Math.min(to, this.origin.contentEnd), limit);
  }

  /** The number of bytes that can be read from `offset` on. */
  presentFrom(offset: number): number {
    return (this.absent(offset, Infinity, 1)[0]?.[0] ?? Infinity) - offset;
  }

  /** Asks for a range without failing. By default, that is the whole file. */
  want(from = 0, to = Infinity): void {
    for (const range of this.absent(...toBlocks(Math.max(0, from), to))) this.origin.wanted.add(...range);
  }

  /**
   * Runs independent readers only to learn what they lack, so that one round can fetch all of it. Any other failure may be
   * damage, which is judged on the whole file.
   */
  wantFor(readers: readonly (() => unknown)[]): void {
    for (const read of readers)
      try {
        read();
      } catch (error) {
        if (!(error instanceof AbsentBytesError)) this.want();
      }
  }

  /** @throws {AbsentBytesError} */
  require(name: string, from: number, to: number): void {
    const [gap] = this.absent(from, to);
    if (gap === undefined) return;
    // A page of a database often continues in the next blocks.
    this.want(from, Math.max(to, gap[0] + this.origin.stepBytes / 8));
    throw new AbsentBytesError(`bytes ${gap[0]} to ${gap[1]} of ${name} have not been fetched from its host`);
  }

  /**
   * Whether a line of the whole file matches a basic regular expression. It is undefined if the other machine still
   * has to be asked, in which case the reader is started again and its result is not used.
   */
  search(pattern: string): SearchAnswer | undefined {
    const { searches } = this.origin;
    if (!searches.has(pattern)) searches.set(pattern, undefined);
    return searches.get(pattern);
  }

  /** Records a write. @throws {AbsentBytesError} If it changes only a part of a block that is absent. */
  noteWrite(name: string, from: number, to: number): void {
    const [start, end] = toBlocks(from, to);
    this.require(name, start, from);
    this.require(name, to, end);
    this.held.add(start, end);
    this.written.add(start, end);
  }

  /** Takes the place of the SHA-256 of the content. It identifies the origin and whatever was written since. */
  fingerprint(file: string): string {
    const hash = crypto.createHash('sha256').update(`partial ${this.origin.identity}\n`);
    for (const range of this.written.ranges) hash.update(`${range.join('-')}\n`).update(readRange(file, range));
    return hash.digest('hex');
  }
}

function toBlocks(from: number, to: number): ByteRange {
  return [from - (from % PARTIAL_BLOCK_BYTES), Math.ceil(to / PARTIAL_BLOCK_BYTES) * PARTIAL_BLOCK_BYTES];
}

/** Reads a range that is known to be present. The result is shorter at the end of the file. */
export function readRange(file: string, [from, to]: ByteRange): Buffer {
  const fd = fs.openSync(file, 'r');
  try {
    const buffer = Buffer.alloc(to - from);
    return buffer.subarray(0, fs.readSync(fd, buffer, 0, buffer.length, from));
  } finally {
    fs.closeSync(fd);
  }
}

/** By inode, so that links are covered. The open descriptor keeps the inode from being given to another file. */
const registered = new Map<string, { readonly partial: PartialFile; readonly fd: number }>();

function inodeKey({ dev, ino }: Pick<fs.Stats, 'dev' | 'ino'>): string {
  return `${dev}:${ino}`;
}

export function registerPartial(file: string, partial: PartialFile): void {
  const fd = fs.openSync(file, 'r');
  registered.set(inodeKey(fs.fstatSync(fd)), { partial, fd });
}

/** Forgets a file that has become complete, and all partial files that have been removed. */
export function releasePartials(complete?: PartialFile): void {
  for (const [key, { partial, fd }] of registered) {
    if (partial !== complete && fs.fstatSync(fd).nlink > 0) continue;
    registered.delete(key);
    fs.closeSync(fd);
  }
}

/** Null for an ordinary file, and for one that does not exist. */
export function partialOf(file: string | Pick<fs.Stats, 'dev' | 'ino'>): PartialFile | null {
  if (registered.size === 0) return null;
  const stats = typeof file === 'string' ? fs.statSync(file, { throwIfNoEntry: false }) : file;
  return (stats && registered.get(inodeKey(stats))?.partial) ?? null;
}

/** Makes another partial file with the same content. With its own `origin`, it has its own wishes. */
export function copyPartial(from: string, partial: PartialFile, to: string, origin = partial.origin): PartialFile {
  const copy = new PartialFile(origin, new RangeSet(partial.held.ranges));
  copy.written.ranges = [...partial.written.ranges];
  const fd = fs.openSync(to, 'wx', 0o600);
  try {
    registerPartial(to, copy);
    fs.ftruncateSync(fd, fs.statSync(from).size);
    for (const range of partial.held.ranges) writeAll(fd, readRange(from, range), range[0]);
    return copy;
  } finally {
    fs.closeSync(fd);
  }
}

/** Writes to a file that may be partial. */
export function writeAt(fd: number, name: string, bytes: Uint8Array, position: number): void {
  partialOf(fs.fstatSync(fd))?.noteWrite(name, position, position + bytes.length);
  writeAll(fd, bytes, position);
}

function writeAll(fd: number, bytes: Uint8Array, position: number): void {
  for (let done = 0; done < bytes.length;) done += fs.writeSync(fd, bytes, done, bytes.length - done, position + done);
}
