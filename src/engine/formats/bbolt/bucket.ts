import { lowerBound } from '../../model/collections.ts';
import { u64 } from './bytes.ts';
import {
  type BranchElement,
  LeafCells,
  branchElement,
  copyPage,
  inlinePage,
  leafElement,
  type Page,
  type PageReader,
} from './page.ts';
import { CorruptDataError } from '../../errors.ts';
import { type BoltWalk, cells, type CellVisit, elements, leaves, MAX_DEPTH, type TreeRoot } from './walk.ts';

/** A bucket's value starts with a u64 root page and a u64 sequence. If the root is 0, an inline page follows. */
export const BUCKET_HEADER_BYTES = 16;

/** A key and its value. The buffers are valid only until the next item is requested. */
export interface BoltItem {
  key: Buffer;
  value: Buffer;
  /** The offset of the page that holds it. */
  byteOffset: number;
}

/**
 * Finds the root of a bucket's tree from the value of its element.
 * @throws {CorruptDataError} If the value is too short, or its inline page is not a leaf.
 */
export function bucketRoot(holder: Page, name: Buffer, value: Buffer): TreeRoot {
  const label = bucketLabel(name);
  if (value.length < BUCKET_HEADER_BYTES) {
    throw new CorruptDataError(
      holder.file,
      holder.byteOffset,
      `bucket ${label} has a header of ${value.length} bytes, ${BUCKET_HEADER_BYTES} were expected`,
    );
  }
  const root = u64(value, 0);
  return root === 0 ? inlinePage(holder, value, label) : root;
}

/** Formats a name for messages: as text if it is short and printable, otherwise in hexadecimal. */
export function bucketLabel(name: Buffer): string {
  const text = name.toString('latin1');
  return /^[\x20-\x7e]{1,64}$/.test(text) ? text : `0x${name.subarray(0, 32).toString('hex')}`;
}

/** A B+tree of keys and values. Its root is either a page of the file or an inline page inside its parent. */
export class BoltBucket {
  constructor(
    readonly name: string,
    private readonly pages: PageReader,
    private readonly root: TreeRoot,
  ) {}

  /** Whether both trees begin at the same page id, or are the same inline page. */
  hasSameRoot({ root }: BoltBucket): boolean {
    const own = this.root;
    return typeof own === 'number' || typeof root === 'number' ? own === root : own.bytes.equals(root.bytes);
  }

  /**
   * Yields the items in key order, without sub-buckets.
   * @throws {CorruptDataError} At the first damaged page or element, unless `walk.onDamage` is set.
   */
  *items(walk: BoltWalk = {}): IterableIterator<BoltItem> {
    for (const { page, element } of elements(this.pages, this.root, walk)) {
      if (!element.isBucket) yield { key: element.key, value: element.value, byteOffset: page.byteOffset };
    }
  }

  /** Like `items`, but includes sub-buckets and creates no buffers, which matters for a log of millions of entries. */
  cells(walk: BoltWalk = {}): IterableIterator<CellVisit> {
    return cells(this.pages, this.root, walk);
  }

  /**
   * Yields the leaves of a file whose pages were already checked. Each result is valid until the next one is requested.
   * @throws {CorruptDataError}
   */
  *soundLeaves(): IterableIterator<{ page: Page; cells: LeafCells }> {
    const cells = new LeafCells();
    for (const { page } of leaves(this.pages.fresh(), this.root, {})) {
      if (!cells.fill(page)) throw this.pages.corrupt(page.id, `page ${page.id} changed while it was read`);
      yield { page, cells };
    }
  }

  /** Like `soundLeaves`, but returns a function that reads a leaf by the id that it had in the check. */
  soundLeafReader(): (id: number) => { page: Page; cells: LeafCells } {
    const [pages, cells] = [this.pages.fresh(), new LeafCells()];
    return (id) => {
      const page = typeof this.root === 'number' ? pages.tree(id) : this.root;
      if (page.kind !== 'leaf' || !cells.fill(page)) throw pages.corrupt(id, `page ${id} changed while it was read`);
      return { page, cells };
    };
  }

  /** @throws {CorruptDataError} */
  get(key: string | Uint8Array): Buffer | null {
    const wanted = typeof key === 'string' ? Buffer.from(key) : key;
    const leaf = this.descend((branch) => {
      const after = lowerBound(branch.count, (i) => Buffer.compare(branchElement(branch, i).key, wanted) > 0);
      return Math.max(0, after - 1);
    });
    const index = lowerBound(leaf.count, (i) => Buffer.compare(leafElement(leaf, i).key, wanted) >= 0);
    if (index >= leaf.count) return null;
    const element = leafElement(leaf, index);
    return element.isBucket || Buffer.compare(element.key, wanted) !== 0 ? null : Buffer.from(element.value);
  }

  /** @throws {CorruptDataError} */
  firstKey(): Buffer | null {
    for (const { key } of this.items()) return Buffer.from(key);
    return null;
  }

  /** @throws {CorruptDataError} */
  lastKey(): Buffer | null {
    const page = this.descend((branch) => branch.count - 1);
    for (let i = page.count - 1; i >= 0; i--) {
      const element = leafElement(page, i);
      if (!element.isBucket) return Buffer.from(element.key);
    }
    return null;
  }

  /** Yields the elements of the first and of the last leaf. @throws {CorruptDataError} */
  *edgeCells(): IterableIterator<CellVisit> {
    yield* cells(this.pages, copyPage(this.descend(() => 0)));
    yield* cells(this.pages, copyPage(this.descend((branch) => branch.count - 1)));
  }

  /**
   * Lists the leaves that may hold keys from `from` on, each with a lower bound of its keys, and reads only the last one.
   * Of a partial file, it asks for all branch pages of a level at once.
   * @throws {CorruptDataError}
   */
  listLeaves(from: Uint8Array): { lower: Buffer; read: () => void }[] {
    const { pages, root } = this;
    if (typeof root !== 'number') return [];
    let depth = 0;
    this.descend((branch) => ((depth += 1), branch.count - 1));
    let level: BranchElement[] = [{ key: Buffer.alloc(0), child: root }];
    for (; depth > 0; depth--) {
      for (const { child } of level) pages.source.partial?.want(child * pages.pageSize, (child + 1) * pages.pageSize);
      const below: BranchElement[] = [];
      for (const { child } of level) {
        const page = pages.tree(child);
        if (page.kind !== 'branch' || below.length > pages.highWater)
          throw pages.corrupt(child, `page ${child} does not belong on its level of the tree`);
        for (let at = 0; at < page.count; at++) below.push(branchElement(page, at));
      }
      level = below.slice(
        Math.max(0, lowerBound(below.length, (at) => Buffer.compare((below[at] as BranchElement).key, from) > 0) - 1),
      );
    }
    return level.map(({ key, child }) => ({ lower: key, read: () => void pages.tree(child) }));
  }

  /** Goes from the root to a leaf. `choose` returns the index of the element to follow in a branch page. */
  private descend(choose: (branch: Page) => number): Page {
    let page = typeof this.root === 'number' ? this.pages.tree(this.root) : this.root;
    for (let depth = 0; page.kind === 'branch'; depth++) {
      if (depth >= MAX_DEPTH || page.count === 0) throw this.pages.corrupt(page.id, `page ${page.id} leads to no leaf`);
      page = this.pages.tree(branchElement(page, choose(page)).child);
    }
    return page;
  }
}
