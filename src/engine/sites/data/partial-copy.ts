import fs from 'node:fs';
import {
  type ByteRange,
  copyPartial,
  PARTIAL_BLOCK_BYTES,
  PartialFile,
  RangeSet,
  registerPartial,
  releasePartials,
  SEARCH_ANSWERS,
} from '../../system/partial-file.ts';
import { settleAll } from '../../system/parallel.ts';
import type { FileProgress } from '../../system/tree.ts';
import type { HostEntry, Listing } from './listing.ts';
import { confirmRanges, findContentEnds, probe } from './probe-files.ts';
import { RangeCopy } from './range-copy.ts';
import { type FileRange, splitRange } from './read-ranges.ts';
import { mayStayPartial } from './shape.ts';

export interface PartialLimits {
  /** A file with no more content than this is fetched completely. */
  readonly smallBytes: number;
  /** See `Origin.stepBytes`. */
  readonly stepBytes: number;
}

const LIMITS: PartialLimits = { smallBytes: 512 * 1024, stepBytes: 128 * 1024 };
/** Fetched ranges are held in memory in pieces of this size. */
const PIECE_BYTES = 1 << 20;
/** Ranges that are this close are fetched as one, because each costs the host three processes. */
const BRIDGED_BYTES = 32 * 1024;
/** For a check, which asks for single pages all over a database. */
export const PAGE_LIMITS: PartialLimits = { ...LIMITS, stepBytes: 32 * 1024 };
/** A reader that still asks for more after this many rounds gets everything. */
const MAX_ROUNDS = 40;

/** A file of which only the ranges that readers ask for are fetched. */
interface OnDemandFile {
  readonly state: 'on-demand';
  readonly entry: HostEntry;
  readonly partial: PartialFile;
}

/** A file that is compared and fetched whole. It is `due` until that is done, and again after each change. */
interface WholeFile {
  state: 'due' | 'fetched';
  readonly entry: HostEntry;
}

type CopiedFile = OnDemandFile | WholeFile;

/**
 * A temporary copy of a member's data that holds the small files, and of the large ones only what readers ask for. Only
 * this process knows which parts those are, so the directory must be removed when it ends.
 */
export class PartialCopy {
  private readonly files = new Map<string, CopiedFile>();
  private current: RangeCopy | null = null;
  private isWhole = false;

  constructor(
    readonly directory: string,
    private readonly limits = LIMITS,
  ) {}

  /** The files of which parts are absent, with the number of absent bytes. */
  get unread(): { readonly path: string; readonly bytes: number }[] {
    return this.onDemand
      .filter(({ partial }) => !partial.isComplete)
      .map(({ entry, partial }) => ({ path: entry.path, bytes: new RangeSet(partial.absent(0, Infinity)).bytes }));
  }

  /** The large files that were fetched completely. */
  get mirrored(): HostEntry[] {
    return [...this.files.values()].filter(({ state }) => state !== 'on-demand').map(({ entry }) => entry);
  }

  /** Whether a reader has asked for something that has not been fetched. */
  get isWanting(): boolean {
    if (this.due.length > 0) return true;
    return this.onDemand.some(({ partial }) => partial.origin.wanted.ranges.length + openSearches(partial).length > 0);
  }

  private get onDemand(): OnDemandFile[] {
    return [...this.files.values()].filter((file) => file.state === 'on-demand');
  }

  private get due(): WholeFile[] {
    return [...this.files.values()].filter((file): file is WholeFile => file.state === 'due');
  }

  /** Makes the copy follow a listing. Of a file that has changed, the ranges that differ are fetched again. */
  async update(listing: Listing, progress?: FileProgress): Promise<Listing> {
    const copy = new RangeCopy(listing, this.directory);
    copy.matchNames();
    // A process that maps a file can change it without changing its times.
    const isSettled = this.current?.listing.user === null && listing.user === null;
    const before = new Map(this.files);
    const isUnchanged = (entry: HostEntry): boolean =>
      isSettled && entry.version !== null && before.get(entry.path)?.entry.version === entry.version;
    const changed = copy.files.filter((entry) => !isUnchanged(entry));
    const large = changed.filter(({ bytes }) => bytes > this.limits.smallBytes);
    const earlier = ({ path }: HostEntry): PartialFile | undefined => {
      const old = before.get(path);
      return old?.state === 'on-demand' ? old.partial : undefined;
    };
    const held = large.map((file) => ({ file, local: copy.localPath(file), ranges: earlier(file)?.held.ranges ?? [] }));
    const [ending, confirming] = [
      findContentEnds(listing, large, (file) => earlier(file)?.origin.contentEnd),
      confirmRanges(listing, held),
    ];
    await settleAll<unknown>([ending, confirming]);
    const ends = await ending;
    this.current = copy;
    this.files.clear();
    for (const entry of copy.files) {
      const old = before.get(entry.path);
      if (old !== undefined && isUnchanged(entry)) this.files.set(entry.path, { ...old, entry });
      else this.files.set(entry.path, this.begin(copy, entry, ends.get(entry) ?? entry.bytes, old));
    }
    for (const { content, ...range } of await confirming) {
      const file = this.files.get(range.file.path);
      if (file?.state !== 'on-demand') continue;
      copy.write(range, content);
      noteHeld(copy, { ...range, partial: file.partial });
    }
    releasePartials();
    await this.fetchWanted(progress);
    return listing;
  }

  /** Runs a reader until it has had everything that it asks for, and returns its last result. */
  async read<T>(reader: () => Promise<T> | T, progress?: FileProgress): Promise<T> {
    for (let round = 1; ; round += 1) {
      if (round === MAX_ROUNDS) this.wantEverything();
      await this.fetchWanted(progress);
      try {
        const result = await reader();
        if (!this.isWanting) return result;
      } catch (error) {
        if (!this.isWanting) throw error;
      }
    }
  }

  /** Makes a second copy that begins with what this one holds. What is fetched into it does not slow this one's updates. */
  async fork(directory: string): Promise<PartialCopy> {
    const fork = new PartialCopy(directory, PAGE_LIMITS);
    const { current } = this;
    if (current === null) return fork;
    const copy = (fork.current = new RangeCopy(current.listing, directory));
    copy.matchNames();
    for (const [name, file] of this.files) {
      const [from, to] = [current.localPath(file.entry), copy.localPath(file.entry)];
      if (file.state !== 'on-demand') {
        // A file that has a second name is replaced before it changes.
        await fs.promises.link(from, to).catch(() => fs.promises.copyFile(from, to));
        fork.files.set(name, { ...file });
        continue;
      }
      const origin = { ...file.partial.origin, ...PAGE_LIMITS, wanted: new RangeSet(), searches: new Map() };
      const partial = copyPartial(from, file.partial, to, origin);
      if (partial.isComplete) releasePartials(partial);
      fork.files.set(name, { ...file, partial });
    }
    return fork;
  }

  /** Fetches about so much of the ranges that readers have asked for, in one call. The rest stays wanted. */
  async fetchPiece(maxBytes: number): Promise<{ linkBytes: number; contentBytes: number }> {
    const ranges: (FileRange & { partial: PartialFile })[] = [];
    let contentBytes = 0;
    for (const { entry, partial } of this.onDemand) {
      const { wanted } = partial.origin;
      const left: ByteRange[] = [];
      for (const [from, to] of bridged(wanted.ranges).flatMap((range) => partial.absent(...range))) {
        const blocks = Math.ceil(Math.max(0, maxBytes - contentBytes) / PARTIAL_BLOCK_BYTES);
        const bytes = Math.min(to - from, blocks * PARTIAL_BLOCK_BYTES);
        for (const piece of splitRange({ file: entry, offset: from, bytes }, PIECE_BYTES))
          ranges.push({ ...piece, partial });
        contentBytes += bytes;
        if (from + bytes < to) left.push([from + bytes, to]);
      }
      wanted.ranges = left;
    }
    return { linkBytes: this.current === null ? 0 : await fetchRanges(this.current, ranges), contentBytes };
  }

  /** Makes the next update or read fetch all of the data, and every later one too. Returns whether anything is absent. */
  wantEverything(): boolean {
    this.isWhole = true;
    for (const { partial } of this.onDemand) partial.want();
    return this.unread.length > 0;
  }

  private begin(copy: RangeCopy, entry: HostEntry, contentEnd: number, old: CopiedFile | undefined): CopiedFile {
    if (old !== undefined && old.state !== 'on-demand') return { state: 'due', entry };
    const { smallBytes, stepBytes } = this.limits;
    const isLarge = contentEnd > smallBytes;
    const earlier = old?.partial ?? null;
    if (isLarge && (this.isWhole || !mayStayPartial(entry.path))) {
      if (earlier !== null) fs.rmSync(copy.localPath(entry));
      return { state: 'due', entry };
    }
    // What a server has written since a search is in the last part of the file, which readers ask for anyway.
    const isSameFile =
      earlier !== null && old?.entry.inode === entry.inode && contentEnd <= earlier.origin.contentEnd + stepBytes / 2;
    const searches = new Map(isSameFile ? earlier.origin.searches : []);
    const wanted = new RangeSet();
    const partial = new PartialFile({ identity: entry.stamp, contentEnd, stepBytes, wanted, searches });
    copy.createEmpty(entry);
    if (!partial.isComplete) registerPartial(copy.localPath(entry), partial);
    if (!isLarge) partial.want();
    for (const range of earlier?.held.ranges ?? []) partial.want(...range);
    return { state: 'on-demand', entry, partial };
  }

  private async fetchWanted(progress: FileProgress | undefined): Promise<void> {
    const copy = this.current;
    if (copy === null || !this.isWanting) return;
    const results = await Promise.allSettled([this.search(copy.listing), this.fetchContent(copy, progress)]);
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }

  private async fetchContent(copy: RangeCopy, progress: FileProgress | undefined): Promise<void> {
    for (const file of this.onDemand) this.makeDueIfAllWanted(file);
    const ranges = this.onDemand.flatMap(({ entry, partial }) =>
      takeWanted(entry, partial).map((range) => ({ ...range, partial })),
    );
    await fetchRanges(copy, ranges);
    const { due } = this;
    if (due.length === 0) return;
    const entries = due.map(({ entry }) => entry);
    const [changing] = await copy.fetchWhole(entries, progress);
    if (changing !== undefined && copy.listing.user === null)
      throw copy.changingError(changing, 'changed while it was read');
    for (const file of due) file.state = 'fetched';
  }

  /** A large file that is needed completely is fetched whole, so that an update fetches only differences. */
  private makeDueIfAllWanted({ entry, partial }: OnDemandFile): void {
    const { wanted, contentEnd } = partial.origin;
    const { bytes } = new RangeSet(wanted.ranges.flatMap((range) => partial.absent(...range)));
    if (bytes <= this.limits.smallBytes || bytes + partial.held.bytes < contentEnd) return;
    // The blocks that it has already are not fetched again.
    releasePartials(partial);
    this.files.set(entry.path, { state: 'due', entry });
  }

  private async search(listing: Listing): Promise<void> {
    const questions = this.onDemand.flatMap(({ entry, partial }) =>
      openSearches(partial).map((pattern) => ({ entry, partial, pattern })),
    );
    const answers = await probe(
      listing,
      questions.map(({ entry, partial, pattern }) => [
        'search',
        String(partial.origin.contentEnd),
        entry.source,
        pattern,
      ]),
    );
    for (const [at, { partial, pattern }] of questions.entries()) {
      const answer = SEARCH_ANSWERS.find((known) => known === answers[at]);
      // A host that cannot search has to send the file.
      partial.origin.searches.set(pattern, answer ?? 'yes');
      if (answer === undefined) partial.want();
    }
  }
}

function fetchRanges(copy: RangeCopy, ranges: readonly (FileRange & { partial: PartialFile })[]): Promise<number> {
  return copy.fetchRanges(ranges, PARTIAL_BLOCK_BYTES, (range) => noteHeld(copy, range));
}

function noteHeld(copy: RangeCopy, { file, offset, bytes, partial }: FileRange & { partial: PartialFile }): void {
  copy.setModified(file);
  partial.held.add(offset, offset + bytes);
  if (partial.isComplete) releasePartials(partial);
}

function bridged(ranges: readonly ByteRange[]): ByteRange[] {
  const joined = new RangeSet();
  for (const [at, [from, to]] of ranges.entries()) {
    const [next = Infinity] = ranges[at + 1] ?? [];
    joined.add(from, next - to <= BRIDGED_BYTES ? next : to);
  }
  return joined.ranges;
}

function openSearches({ origin }: PartialFile): string[] {
  return [...origin.searches].filter(([, answer]) => answer === undefined).map(([pattern]) => pattern);
}

function takeWanted(file: HostEntry, partial: PartialFile): FileRange[] {
  const { wanted } = partial.origin;
  const ranges = wanted.ranges.flatMap((range) => partial.absent(...range));
  wanted.ranges = [];
  return ranges.flatMap(([from, to]) => splitRange({ file, offset: from, bytes: to - from }, PIECE_BYTES));
}
