import {
  type ByteSource,
  type PageDamage,
  type TreeHead,
  isSound,
  readMetas,
  type BadMeta,
  type Meta,
  type MetaPage,
  isDamage,
  readPage,
  PAGE,
  PAGE_HEADER_BYTES,
  u64,
  leafNode,
} from './page.ts';
import { PageSet, TreeWalk, type Lost, type Pair, type SubTree, type TreeItem } from './tree-walk.ts';

/** A named database of one view. */
interface Database {
  readonly name: string;
  readonly head: TreeHead;
  /** The offset of its tree head. */
  readonly byteOffset: number;
}

/**
 * A read-only view of a data.mdb file as one transaction left it. It does not use the native library, so it takes no
 * lock, and reports damage instead of crashing.
 */
export class LmdbView {
  private catalogue: { databases: Map<string, Database>; lost: Lost[] } | null = null;

  constructor(
    readonly source: ByteSource,
    readonly meta: Meta,
  ) {}

  /** All databases that can be found, by name, in byte order of their names. */
  databases(): ReadonlyMap<string, Database> {
    return this.read().databases;
  }

  /** The unreadable parts of the list of databases, which may hide more databases. */
  lostDatabases(): readonly Lost[] {
    return this.read().lost;
  }

  /** Yields the pairs and unreadable parts of one database in key order, or nothing if it does not exist. */
  *items(name: string, from: Buffer | null = null): Generator<Pair | Lost, void, void> {
    const database = this.databases().get(name);
    if (database === undefined) return;
    for (const item of this.walk(database.head, PageSet.of(this.source, this.meta)).items(from)) {
      if (item.kind !== 'tree') yield item;
      else
        yield {
          kind: 'lost',
          byteOffset: item.byteOffset,
          problem: 'a database inside a database',
          from: item.key,
          until: null,
        };
    }
  }

  /** Returns one value, or undefined if the key is missing or in an unreadable part. */
  get(name: string, key: Buffer): { value: Buffer; byteOffset: number } | Lost | undefined {
    for (const item of this.items(name, key)) {
      if (item.kind === 'lost') return item;
      return item.key.equals(key) ? item : undefined;
    }
    return undefined;
  }

  /** Returns the first damage in any of the view's trees, including the free list, or null. */
  firstDamage(): PageDamage | null {
    const seen = PageSet.of(this.source, this.meta);
    return takeFirst(lostParts(this.freePages(seen))) ?? takeFirst(this.contentDamages(seen));
  }

  /** Like `firstDamage`, but ignores the free list, which holds no content. */
  contentDamage(): PageDamage | null {
    return takeFirst(this.contentDamages(PageSet.of(this.source, this.meta)));
  }

  freeDamage(): PageDamage | null {
    return takeFirst(lostParts(this.freePages(PageSet.of(this.source, this.meta))));
  }

  /** All trees share `seen`, which detects a page that is in two of them. */
  private *contentDamages(seen: PageSet): Generator<PageDamage, void, void> {
    const trees: SubTree[] = [];
    for (const item of this.walk(this.meta.main, seen).items()) {
      if (item.kind === 'tree') trees.push(item);
      else if (item.kind === 'lost') yield item;
    }
    for (const { head, byteOffset } of trees) {
      if (head.flags !== 0) yield { byteOffset, problem: `a database with flags ${head.flags}` };
      yield* lostParts(this.walk(head, seen).items());
    }
  }

  /** The list of free pages: what the next writer takes its pages from. */
  private *freePages(seen: PageSet): Generator<TreeItem, void, void> {
    for (const item of this.walk(this.meta.free, seen, compareTransactions).items()) {
      const problem = item.kind === 'pair' ? freeListProblem(item.value, this.meta.lastPage) : null;
      if (problem !== null && item.kind === 'pair')
        yield { kind: 'lost', byteOffset: item.byteOffset, problem, from: null, until: null };
      else yield item;
    }
  }

  private walk(head: TreeHead, seen: PageSet, compare?: (a: Buffer, b: Buffer) => number): TreeWalk {
    return new TreeWalk(this.source, this.meta, head, seen, compare);
  }

  private read(): NonNullable<LmdbView['catalogue']> {
    if (this.catalogue !== null) return this.catalogue;
    const databases = new Map<string, Database>();
    const lost: Lost[] = [];
    for (const item of this.walk(this.meta.main, PageSet.of(this.source, this.meta)).items()) {
      if (item.kind === 'lost') lost.push(item);
      else if (item.kind === 'tree') {
        const name = databaseName(item.key);
        databases.set(name, { name, head: item.head, byteOffset: item.byteOffset });
      }
    }
    this.catalogue = { databases, lost };
    return this.catalogue;
  }
}

function takeFirst(damages: Iterable<PageDamage>): PageDamage | null {
  for (const { byteOffset, problem } of damages) return { byteOffset, problem };
  return null;
}

function* lostParts(items: Iterable<TreeItem>): Generator<PageDamage, void, void> {
  for (const item of items) if (item.kind === 'lost') yield item;
}

/** The package stores names with the zero byte that ends them in C. */
function databaseName(key: Buffer): string {
  const end = key.at(-1) === 0 ? key.length - 1 : key.length;
  return key.toString('utf8', 0, end);
}

/**
 * Keys of the list of free pages are transaction numbers, u64 of the machine: as bytes they would be out of order at
 * every multiple of 256.
 */
function compareTransactions(a: Buffer, b: Buffer): number {
  if (a.length !== 8 || b.length !== 8) return Buffer.compare(a, b);
  const [first, other] = [a.readBigUInt64LE(0), b.readBigUInt64LE(0)];
  return first < other ? -1 : first > other ? 1 : 0;
}

/**
 * `count u64`, then `count` words: a page number, 0 for a taken place, or minus the length of the run at the page that
 * follows.
 */
function freeListProblem(value: Buffer, lastPage: number): string | null {
  if (value.length < 8 || value.length % 8 !== 0) return `a list of free pages of ${value.length} bytes`;
  const count = value.readBigUInt64LE(0);
  if (count > BigInt(value.length / 8 - 1)) return `a list of ${count} free pages in ${value.length} bytes`;
  for (let i = 1; i <= Number(count); i++) {
    const word = value.readBigInt64LE(8 * i);
    if (word > BigInt(lastPage) || word < BigInt(-lastPage - 1))
      return `a list of free pages names page ${word}, of pages up to ${lastPage}`;
  }
  return null;
}

/** Both views of a file, newest first, and what is wrong with its meta pages. */
interface LmdbFile {
  readonly views: readonly LmdbView[];
  readonly badMetas: readonly BadMeta[];
}

export function openLmdb(source: ByteSource): LmdbFile {
  const metas = readMetas(source).map((meta) => withItsTree(source, meta));
  const sound = metas.filter(isSound).sort((a, b) => b.transaction - a.transaction || a.page - b.page);
  return {
    views: sound.map((meta) => new LmdbView(source, meta)),
    badMetas: metas.filter((meta): meta is BadMeta => !isSound(meta)),
  };
}

/**
 * A meta page has no checksum, so a flipped bit in its transaction number could make it look newest. Each commit
 * rewrites the root of the main tree with its own number, so a root from an earlier transaction reveals this.
 */
function withItsTree(source: ByteSource, meta: MetaPage): MetaPage {
  if (!isSound(meta) || meta.main.root === null) return meta;
  const root = readPage(source, meta, meta.main.root);
  if (isDamage(root) || root.transaction === meta.transaction) return meta;
  const { page, byteOffset, transaction } = meta;
  return {
    page,
    byteOffset,
    problem: `meta page ${page} says transaction ${transaction}, but its main tree is of ${root.transaction}`,
  };
}

/** Whether a writer has committed since the view was opened. If so, what was read may be inconsistent. */
export function hasMoved(view: LmdbView): boolean {
  const newest = Math.max(
    ...readMetas(view.source)
      .filter(isSound)
      .map((meta) => meta.transaction),
  );
  return newest !== view.meta.transaction;
}

/** A small value found in a page that the view does not reach. */
interface LaterValue {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly byteOffset: number;
}

/**
 * Yields the values in leaf pages that were written after the view's transaction, for use when a meta page is lost. It
 * reads the header of every page, and the values may belong to a commit that never finished.
 */
export function* laterValues(view: LmdbView): Generator<LaterValue, void, void> {
  const { source, meta } = view;
  const later = { ...meta, transaction: meta.transaction + 1, lastPage: Math.ceil(source.size / meta.pageBytes) };
  const header = Buffer.alloc(PAGE_HEADER_BYTES);
  for (let number = 2; (number + 1) * meta.pageBytes <= source.size; number++) {
    if (source.readInto(header, number * meta.pageBytes) < PAGE_HEADER_BYTES) return;
    if (u64(header, 0) !== number || header.readUInt16LE(18) !== PAGE.leaf || u64(header, 8) !== later.transaction)
      continue;
    const page = readPage(source, later, number);
    if (isDamage(page)) continue;
    for (let i = 0; i < page.nodes; i++) {
      const node = leafNode(page, i);
      if (!isDamage(node) && node.flags === 0) yield { key: node.key, value: node.inline, byteOffset: node.byteOffset };
    }
  }
}
