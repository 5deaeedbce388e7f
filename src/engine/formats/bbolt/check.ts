import { CorruptDataError } from '../../errors.ts';
import type { BoltMeta } from './meta.ts';
import { bucketLabel, bucketRoot } from './bucket.ts';
import { compareRange, PageSet, u64 } from './bytes.ts';
import {
  LeafCells,
  branchElement,
  FREELIST_FLAG,
  copyPage,
  holdsBuckets,
  leafCell,
  newCell,
  PAGE_HEADER_BYTES,
  type BranchElement,
  type LeafCell,
  type Page,
  type PageReader,
} from './page.ts';
import { MAX_DEPTH, type TreeRoot } from './walk.ts';

export const MAX_PROBLEMS = 100;
export const FREELIST_COUNT_IN_FIRST = 0xffff;

export interface BoltProblem {
  byteOffset: number;
  problem: string;
}

/**
 * Classifies a problem by its effect on a program that opens the file. A pointer `outside` the file, a `shared` page, a
 * `broken` page and an unreadable `freelist` make it exit at once; keys out of `order` do so since bbolt 1.3.7. With
 * wrong `free-pages` it opens the file and overwrites pages that are in use. A `leak` only wastes space.
 */
export type PageFault = 'outside' | 'shared' | 'broken' | 'freelist' | 'order' | 'free-pages' | 'leak';

export interface PageProblem extends BoltProblem {
  fault: PageFault;
  /** The id of the affected page, which may be outside the file. */
  page: number;
}

/**
 * Receives the content of the top-level buckets in key order while their pages are checked, which saves a second pass
 * over the file. The content is complete only if no problem was found and `skipped` was never called.
 */
export interface ContentVisitor {
  bucket(name: Buffer): void;
  /** The page's bytes and the cells are valid during the call. */
  leaf(page: Page, cells: LeafCells): void;
  /** Called instead of `leaf` for a page that does not have bbolt's usual layout. */
  skipped(): void;
}

/** Ends the check when `MAX_PROBLEMS` is reached. */
class EnoughProblems extends Error {}

/**
 * Verifies the same as `bbolt check` (bbolt 1.4.3 tx_check.go):
 * - No page is freed twice.
 * - Every reachable page is a branch or leaf below the high-water mark, is used once, and is not free.
 * - Keys ascend strictly within a page, and stay within the bounds that its parents give.
 * - Every page is reachable or free. This needs a synced freelist; without one, unreachable pages count as free.
 *
 * Unlike bbolt, it also checks inline buckets.
 */
export function checkPages(pages: PageReader, meta: BoltMeta, visitor: ContentVisitor | null = null): PageProblem[] {
  const checker = new Checker(pages.fresh(), meta, visitor);
  try {
    checker.run();
  } catch (error) {
    if (!(error instanceof EnoughProblems)) throw error;
  }
  return checker.problems;
}

class Checker {
  readonly problems: PageProblem[] = [];
  private readonly reached = new PageSet();
  private readonly free = new PageSet();
  private readonly cells = new LeafCells();
  private freelistRead = false;
  /** The nesting of buckets: 0 in the root, 1 in a top-level bucket. */
  private level = 0;

  constructor(
    private readonly pages: PageReader,
    private readonly meta: BoltMeta,
    private readonly visitor: ContentVisitor | null,
  ) {}

  run(): void {
    this.reached.add(0);
    this.reached.add(1);
    this.guard(() => this.readFreelist(), 'freelist', this.meta.freelistPage ?? 0);
    this.tree(this.meta.rootPage, 0);
    if (this.freelistRead) this.findLeaks();
  }

  private add(
    byteOffset: number,
    problem: string,
    fault: PageFault = 'broken',
    page = byteOffset / this.pages.pageSize,
  ): void {
    this.problems.push({ byteOffset, problem, fault, page });
    if (this.problems.length >= MAX_PROBLEMS) throw new EnoughProblems();
  }

  /** Runs a step, and records any damage that it throws as a problem. */
  private guard(step: () => void, fault?: PageFault, page?: number): void {
    try {
      step();
    } catch (error) {
      this.note(error, fault, page);
    }
  }

  private note(error: unknown, fault?: PageFault, page?: number): void {
    if (!(error instanceof CorruptDataError)) throw error;
    this.add(error.byteOffset, error.problem, fault, page);
  }

  private readFreelist(): void {
    const id = this.meta.freelistPage;
    if (id === null) return;
    const header = this.pages.header(id);
    if (header.flags !== FREELIST_FLAG)
      throw this.pages.corrupt(id, `page ${id} has flags 0x${header.flags.toString(16)}, a freelist was expected`);
    const { source, pageSize, highWater } = this.pages;
    const end = (id + 1 + header.overflow) * pageSize;
    // Check its size before reading it. A freelist never needs more space than one id for every page.
    if (end > source.size || header.overflow > Math.ceil((highWater * 8) / pageSize) + 1) {
      throw this.pages.corrupt(id, `the freelist claims ${header.overflow} overflow pages, more than there can be`);
    }
    this.reach(id, header.overflow);
    let from = id * pageSize + PAGE_HEADER_BYTES;
    let count = header.count;
    if (count === FREELIST_COUNT_IN_FIRST) {
      count = u64(source.read(from, 8), 0);
      from += 8;
    }
    if (from + count * 8 > end)
      throw this.pages.corrupt(id, `the freelist claims ${count} pages, more than its page holds`);
    // Chunks are multiples of 8 bytes, unless the file shrinks while it is read.
    for (const chunk of source.chunks(from, from + count * 8)) {
      for (let at = 0; at + 8 <= chunk.length; at += 8) this.addFree(id, u64(chunk, at));
    }
    this.freelistRead = true;
  }

  private addFree(freelist: number, id: number): void {
    const at = freelist * this.pages.pageSize;
    if (id < 2 || id >= this.pages.highWater)
      this.add(at, `the freelist names page ${id}, outside 2..${this.pages.highWater - 1}`, 'free-pages');
    else if (!this.free.add(id)) this.add(at, `page ${id} is in the freelist twice`, 'free-pages');
  }

  /** Marks a page and its overflow as used. Returns false if the page was already used. */
  private reach(id: number, overflow: number): boolean {
    for (let page = id; page <= id + overflow; page++) {
      const isNew = this.reached.add(page);
      if (!isNew) this.add(page * this.pages.pageSize, `page ${page} is referenced more than once`, 'shared');
      if (!isNew && page === id) return false;
      if (this.free.has(page))
        this.add(page * this.pages.pageSize, `page ${page} is in use and in the freelist`, 'free-pages');
    }
    return true;
  }

  private tree(root: TreeRoot, depth: number, lower: Buffer | null = null, upper: Buffer | null = null): void {
    const isOutside = typeof root === 'number' && !(root >= 2 && root < this.pages.highWater);
    try {
      if (depth > MAX_DEPTH)
        throw this.pages.corrupt(typeof root === 'number' ? root : 0, `lies deeper than ${MAX_DEPTH} levels`);
      const page = typeof root === 'number' ? this.pages.tree(root) : root;
      if (typeof root === 'number' && !this.reach(root, page.overflow)) return;
      if (page.kind === 'branch') this.branch(page, depth, lower, upper);
      else if (!this.soundLeaf(page, lower, upper))
        this.leaf(holdsBuckets(page) ? copyPage(page) : page, depth, lower, upper);
    } catch (error) {
      if (isOutside) this.note(error, 'outside', root);
      else this.note(error);
    }
  }

  private branch(page: Page, depth: number, lower: Buffer | null, upper: Buffer | null): void {
    if (page.count === 0) this.add(page.byteOffset, `branch page ${page.id} has no elements`);
    let previous: Buffer | null = null;
    let next: BranchElement | null = null;
    for (let i = 0; i < page.count; i++) {
      try {
        const { key, child }: BranchElement = next ?? branchElement(page, i);
        next = null;
        if (previous === null || !isBefore(previous, key) || (upper !== null && !isBefore(key, upper)))
          this.keyOrder(page, i, key, previous, lower, upper);
        previous = key;
        if (i + 1 < page.count) next = branchElement(page, i + 1);
        this.tree(child, depth + 1, key, next?.key ?? upper);
      } catch (error) {
        this.note(error);
      }
    }
  }

  /** The fast path, which nearly all pages take. Returns false if the page must be checked element by element. */
  private soundLeaf(page: Page, lower: Buffer | null, upper: Buffer | null): boolean {
    const { cells } = this;
    if (!cells.fill(page) || !isWithin(page, cells, lower, upper)) {
      if (this.level > 0) this.visitor?.skipped();
      return false;
    }
    if (this.level > 0) this.visitor?.leaf(page, cells);
    return true;
  }

  private leaf(page: Page, depth: number, lower: Buffer | null, upper: Buffer | null): void {
    const { bytes } = page;
    let [cell, previous] = [newCell(), newCell()];
    for (let i = 0; i < page.count; i++) {
      try {
        leafCell(page, i, previous.end, cell);
      } catch (error) {
        this.note(error);
        continue;
      }
      if (!this.inOrder(page, i, cell, previous, lower, upper)) {
        const before = previous.end > 0 ? bytes.subarray(previous.keyStart, previous.valueStart) : null;
        this.keyOrder(page, i, bytes.subarray(cell.keyStart, cell.valueStart), before, lower, upper);
      }
      [cell, previous] = [previous, cell];
      if (previous.isBucket) this.bucket(page, previous, depth);
    }
  }

  private bucket(page: Page, { keyStart, valueStart, end }: LeafCell, depth: number): void {
    const name = page.bytes.subarray(keyStart, valueStart);
    const value = page.bytes.subarray(valueStart, end);
    if (this.level === 0) this.visitor?.bucket(name);
    this.level += 1;
    this.guard(() => this.tree(bucketRoot(page, name, value), depth + 1));
    this.level -= 1;
  }

  /**
   * Makes the comparisons of `keyOrder` in place, without reporting. `previous.end` is 0 if there is no previous cell.
   */
  private inOrder(
    { bytes }: Page,
    index: number,
    cell: LeafCell,
    previous: LeafCell,
    lower: Buffer | null,
    upper: Buffer | null,
  ): boolean {
    const { keyStart: from, valueStart: to } = cell;
    if (previous.end > 0 && compareRange(bytes, previous.keyStart, previous.valueStart, bytes, from, to) >= 0)
      return false;
    if (index === 0 && lower !== null && compareRange(bytes, from, to, lower, 0, lower.length) < 0) return false;
    return upper === null || compareRange(bytes, from, to, upper, 0, upper.length) < 0;
  }

  private keyOrder(
    page: Page,
    index: number,
    key: Buffer,
    previous: Buffer | null,
    lower: Buffer | null,
    upper: Buffer | null,
  ): void {
    const where = page.id === 0 ? `element ${index} of an inline bucket` : `element ${index} of page ${page.id}`;
    const order = previous ? Buffer.compare(previous, key) : -1;
    if (order > 0) this.add(page.byteOffset, `${where}: key ${bucketLabel(key)} comes before its neighbour's`, 'order');
    if (order === 0) this.add(page.byteOffset, `${where}: key ${bucketLabel(key)} is there twice`, 'order');
    if (index === 0 && lower && Buffer.compare(key, lower) < 0)
      this.add(page.byteOffset, `${where}: its key is less than the parent's`, 'order');
    if (upper && Buffer.compare(key, upper) >= 0)
      this.add(page.byteOffset, `${where}: its key belongs to the next page of the parent`, 'order');
  }

  private findLeaks(): void {
    if (this.reached.size + this.free.size === this.pages.highWater) return;
    for (let id = 2; id < this.pages.highWater; id++) {
      if (!this.reached.has(id) && !this.free.has(id))
        this.add(id * this.pages.pageSize, `page ${id} is neither in use nor free`, 'leak');
    }
  }
}

function isBefore(a: Buffer, b: Buffer): boolean {
  return compareRange(a, 0, a.length, b, 0, b.length) < 0;
}

/** Returns whether a page's keys are within its parents' bounds. They ascend, so the first and the last suffice. */
function isWithin({ bytes }: Page, cells: LeafCells, lower: Buffer | null, upper: Buffer | null): boolean {
  const last = cells.count - 1;
  if (last < 0) return true;
  const { keys, values } = cells;
  if (lower !== null && compareRange(bytes, keys[0] as number, values[0] as number, lower, 0, lower.length) < 0)
    return false;
  return (
    upper === null || compareRange(bytes, keys[last] as number, values[last] as number, upper, 0, upper.length) < 0
  );
}
