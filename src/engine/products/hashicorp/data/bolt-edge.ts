// Reads the end of a bbolt bucket on another machine. docs/decisions/README.md explains how.
import type { RemoteFiles } from '../../../disk/live-files.ts';
import { bucketRoot } from '../../../formats/bbolt/bucket.ts';
import { u32, u64 } from '../../../formats/bbolt/bytes.ts';
import {
  branchElement,
  decodeTreePage,
  type LeafElement,
  leafElement,
  type Page,
} from '../../../formats/bbolt/page.ts';
import { orElse } from '../../../system/or-else.ts';

/** These limit what one pass holds in memory. A single leaf may be larger, up to the last limit. */
const MAX_PAGES = 1024;
const MAX_PASS_BYTES = 4 << 20;
const MAX_LEAF_BYTES = 256 << 20;
const MAX_DEPTH = 12;
/** Each range costs the host a process, so a gap of this many pages is read too. */
const BRIDGED_PAGES = 8;
const KEY_BYTES = 8;

/** A child that is not the last of its parent. Appending never changes it. */
interface Pointer {
  readonly child: number;
  readonly firstKey: number;
}

interface Keys {
  readonly from: number;
  readonly to: number;
}

/** Returns null if the page was torn in a way that shows. */
export function listElements(leaf: Page): LeafElement[] | null {
  return orElse(() => Array.from({ length: leaf.count }, (_, at) => leafElement(leaf, at)), null);
}

export function decodeKey(key: Buffer): number {
  return key.length === KEY_BYTES ? Number(key.readBigUInt64BE()) : Number.NaN;
}

/** One bucket of a file that a server is writing. Nothing that it returns is certain until a second pass agrees. */
export class BoltEdge {
  private readonly settled = new Map<string, Page>();
  private pageSize = 0;

  constructor(
    private readonly files: RemoteFiles,
    private readonly file: string,
    private readonly bucket: string,
  ) {}

  /** Makes the next pass read every page again, even one that it finds in the same place. */
  forget(): void {
    this.settled.clear();
  }

  /** The leaves from the first key on, in order, as far as they could be read. Neighbours may overlap. */
  async readLeaves(wanted: Keys): Promise<Page[]> {
    let keys = wanted;
    let sample = await this.sample(keys);
    if (sample.firstKey !== null) {
      keys = { from: sample.firstKey, to: Math.max(sample.firstKey, keys.to) };
      sample = await this.sample(keys);
    }
    // The last child of each sampled branch is covered by the next page of the sample.
    let nodes = sample.pages.flatMap((page) => expand(page, keys, page.count - 1));
    for (let depth = 0; ; depth += 1) {
      const sound = takeUntilNull(nodes).slice(0, MAX_PAGES);
      const pointers = sound.filter((node) => 'child' in node);
      if (pointers.length === 0 || depth === MAX_DEPTH)
        return takeUntilNull(sound.map((node) => ('child' in node ? null : node)));
      await this.fetch(pointers.filter((pointer) => !this.settled.has(nameOf(pointer))));
      nodes = sound.flatMap((node) => {
        const page = 'child' in node ? this.settled.get(nameOf(node)) : node;
        return page === undefined ? [null] : expand(page, keys, page.count);
      });
    }
  }

  async sample(keys?: Keys): Promise<{ pages: Page[]; firstKey: number | null }> {
    const { pageSize, pages, firstKey } = await this.files.sampleEdge(this.file, this.bucket, keys);
    this.pageSize = pageSize;
    const decoded = pages.map((bytes) => decodeTreePage(this.file, bytes, pageSize));
    return { pages: takeUntilNull(decoded.map((page) => page && this.openInline(page))), firstKey };
  }

  /** A small bucket lies inside the root page of the file. */
  private openInline(page: Page): Page | null {
    const buckets = page.kind === 'leaf' ? (listElements(page) ?? []).filter(({ isBucket }) => isBucket) : [];
    if (buckets.length === 0) return page;
    const own = buckets.find(({ key }) => key.toString() === this.bucket);
    const root = own && orElse(() => bucketRoot(page, own.key, own.value), null);
    return typeof root === 'object' ? root : null;
  }

  private async fetch(pointers: readonly Pointer[]): Promise<void> {
    const { pageSize } = this;
    const blocks = new Map<number, Buffer>();
    await this.readBlocks(
      pointers.map(({ child }) => child),
      blocks,
    );
    const parts = new Map<Pointer, number[]>();
    let bytes = 0;
    for (const pointer of pointers) {
      const head = blocks.get(pointer.child);
      if (head === undefined || u64(head, 0) !== pointer.child || bytes > MAX_PASS_BYTES) break;
      const length = 1 + u32(head, 12);
      if (length * pageSize > MAX_LEAF_BYTES) break;
      bytes += length * pageSize;
      parts.set(
        pointer,
        Array.from({ length }, (_, at) => pointer.child + at),
      );
    }
    await this.readBlocks([...parts.values()].flat(), blocks);
    for (const [pointer, ids] of parts) {
      const page = decodeTreePage(this.file, Buffer.concat(ids.flatMap((id) => blocks.get(id) ?? [])), pageSize);
      if (page !== null && readFirstKey(page) === pointer.firstKey) this.settled.set(nameOf(pointer), page);
    }
  }

  private async readBlocks(ids: readonly number[], blocks: Map<number, Buffer>): Promise<void> {
    const { pageSize } = this;
    const wanted = ids.filter((id) => !blocks.has(id) && Number.isSafeInteger(id * pageSize));
    const ranges: [number, number][] = [];
    for (const id of wanted.toSorted((a, b) => a - b)) {
      const last = ranges.at(-1);
      if (last !== undefined && id * pageSize - last[1] <= BRIDGED_PAGES * pageSize) last[1] = (id + 1) * pageSize;
      else ranges.push([id * pageSize, (id + 1) * pageSize]);
    }
    if (ranges.length === 0) return;
    const contents = await this.files.read(this.file, ranges);
    for (const [at, [from]] of ranges.entries()) {
      const content = contents[at] ?? Buffer.alloc(0);
      for (let offset = 0; offset + pageSize <= content.length; offset += pageSize)
        blocks.set((from + offset) / pageSize, content.subarray(offset, offset + pageSize));
    }
  }
}

function nameOf({ child, firstKey }: Pointer): string {
  return `${child} ${firstKey}`;
}

function readFirstKey(page: Page): number {
  const element = page.kind === 'leaf' ? leafElement : branchElement;
  return orElse(() => decodeKey(element(page, 0).key), Number.NaN);
}

/** A leaf itself, or those of the first `count` children of a branch that may hold the keys. Null marks a torn page. */
function expand(page: Page, { from, to }: Keys, count: number): (Page | Pointer | null)[] {
  if (page.kind === 'leaf') return [page];
  const elements = orElse(() => Array.from({ length: page.count }, (_, at) => branchElement(page, at)), []);
  const pointers = elements.map(({ key, child }) => ({ child, firstKey: decodeKey(key) }));
  const endOf = (at: number): number => pointers[at + 1]?.firstKey ?? Infinity;
  if (pointers.length === 0 || !pointers.every(({ firstKey }, at) => firstKey < endOf(at))) return [null];
  return pointers.filter(({ firstKey }, at) => at < count && firstKey <= to && endOf(at) > from);
}

function takeUntilNull<T>(items: readonly (T | null)[]): T[] {
  const end = items.indexOf(null);
  return (end < 0 ? items : items.slice(0, end)).filter((item) => item !== null);
}
