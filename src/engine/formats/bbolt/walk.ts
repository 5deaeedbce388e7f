import { CorruptDataError } from '../../errors.ts';
import { compareRange, PageSet } from './bytes.ts';
import {
  branchElement,
  toElement,
  leafCell,
  newCell,
  type LeafCell,
  type LeafElement,
  type Page,
  type PageReader,
} from './page.ts';

/** A tree of 64 levels would not fit on any disk, so a deeper one contains a loop. */
export const MAX_DEPTH = 64;

export interface BoltWalk {
  /** The first key to return, inclusive. */
  from?: Uint8Array;
  /**
   * Called for a damaged page or element, after which the walk continues. Without it, the error is thrown. Every lost
   * key is at or after `before` (after it, if `before` itself was returned) and before `after`. A bound is null if it
   * is unknown.
   */
  onDamage?: (error: CorruptDataError, before: Buffer | null, after: Buffer | null) => void;
}

/** A leaf with the bounds on its keys that its parents give. */
interface LeafVisit {
  page: Page;
  lower: Buffer | null;
  upper: Buffer | null;
}

interface Frame extends LeafVisit {
  next: number;
}

/** An element with the page that holds it. */
export interface ElementVisit {
  page: Page;
  element: LeafElement;
}

/** Like `ElementVisit`, with offsets instead of views of the bytes. */
export interface CellVisit {
  page: Page;
  cell: LeafCell;
}

/** The id of a tree's root page, or the page of an inline bucket. */
export type TreeRoot = number | Page;

function asCorrupt(error: unknown): CorruptDataError {
  if (error instanceof CorruptDataError) return error;
  throw error;
}

/** Like `cells`, but with views of the keys and values. */
export function* elements(pages: PageReader, root: TreeRoot, walk: BoltWalk = {}): Generator<ElementVisit> {
  for (const { page, cell } of cells(pages, root, walk)) yield { page, element: toElement(page, cell) };
}

/**
 * Yields all leaf elements below `root` in key order, including sub-buckets. Each page is visited once; cycles and
 * shared pages are reported as damage. The same object is yielded every time, and is valid until the next step. The
 * walk has its own reader, so other reads of the file do not disturb it.
 */
export function* cells(pages: PageReader, root: TreeRoot, walk: BoltWalk = {}): Generator<CellVisit> {
  const from = walk.from ?? null;
  let visit: CellVisit | null = null;
  for (const { page, lower, upper } of leaves(pages.fresh(), root, walk)) {
    if (visit) visit.page = page;
    else visit = { page, cell: newCell() };
    const { cell } = visit;
    let lost: CorruptDataError | null = null;
    let before = lower;
    let floor = 0;
    for (let i = 0; i < page.count; i++) {
      try {
        leafCell(page, i, floor, cell);
      } catch (error) {
        // After a failure, `cell` still describes the last good element, which is the lower bound of the loss.
        lost ??= asCorrupt(error);
        if (!walk.onDamage) throw lost;
        if (floor > 0) before = page.bytes.subarray(cell.keyStart, cell.valueStart);
        continue;
      }
      if (lost) report(walk, lost, before, page.bytes.subarray(cell.keyStart, cell.valueStart));
      lost = null;
      floor = cell.end;
      if (from !== null && compareRange(page.bytes, cell.keyStart, cell.valueStart, from, 0, from.length) < 0) continue;
      yield visit;
    }
    if (lost) report(walk, lost, before, upper);
  }
}

function report(walk: BoltWalk, error: CorruptDataError, before: Buffer | null, after: Buffer | null): void {
  if (!walk.onDamage) throw error;
  walk.onDamage(error, before && Buffer.from(before), after && Buffer.from(after));
}

/** Leaf pages in key order. */
export function* leaves(pages: PageReader, root: TreeRoot, walk: BoltWalk): Generator<LeafVisit> {
  const visited = new PageSet();
  const stack: Frame[] = [];
  const enter = (target: TreeRoot, lower: Buffer | null, upper: Buffer | null): void => {
    try {
      stack.push({ page: openTree(pages, target, visited, stack.length), lower, upper, next: 0 });
    } catch (error) {
      report(walk, asCorrupt(error), lower, upper);
    }
  };
  enter(root, null, null);
  for (let top = stack.at(-1); top; top = stack.at(-1)) {
    if (top.page.kind === 'leaf') {
      stack.pop();
      yield top;
    } else if (top.next >= top.page.count) {
      stack.pop();
    } else {
      const index = top.next++;
      const upper = nextKey(top, index);
      if (walk.from && upper && Buffer.compare(upper, walk.from) <= 0) continue;
      let element;
      try {
        element = branchElement(top.page, index);
      } catch (error) {
        report(walk, asCorrupt(error), top.lower, upper);
        continue;
      }
      enter(element.child, element.key, upper);
    }
  }
}

function openTree(pages: PageReader, target: TreeRoot, visited: PageSet, depth: number): Page {
  if (typeof target !== 'number') return target;
  if (depth >= MAX_DEPTH) throw pages.corrupt(target, `page ${target} lies deeper than ${MAX_DEPTH} levels`);
  const page = pages.tree(target);
  if (!visited.add(target)) throw pages.corrupt(target, `page ${target} is reached twice`);
  if (page.kind === 'branch' && page.count === 0) throw pages.corrupt(target, `branch page ${target} has no elements`);
  return page;
}

/** Returns the key of the next readable element, which is the upper bound of everything below element `index`. */
function nextKey(frame: Frame, index: number): Buffer | null {
  for (let i = index + 1; i < frame.page.count; i++) {
    try {
      return branchElement(frame.page, i).key;
    } catch (error) {
      asCorrupt(error);
      if (i - index > 16) return null; // On a page of garbage, searching further would take quadratic time.
    }
  }
  return frame.upper;
}
