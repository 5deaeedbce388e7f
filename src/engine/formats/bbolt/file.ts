import { FileSource } from '../../system/file-source.ts';
import { orElse } from '../../system/or-else.ts';
import { BoltBucket, bucketRoot } from './bucket.ts';
import { checkPages, MAX_PROBLEMS, type BoltProblem, type ContentVisitor, type PageProblem } from './check.ts';
import { type BoltMeta, readMetas } from './meta.ts';
import { PageReader } from './page.ts';
import { elements } from './walk.ts';

/**
 * A bbolt file (format version 2, little-endian: bbolt 1.3 and 1.4, and the older boltdb), read as of the newest
 * transaction whose meta page is valid. Pages are read on demand, so memory does not grow with the file.
 * @see https://github.com/etcd-io/bbolt (v1.4.3, internal/common)
 */
export class BoltFile {
  readonly pageSize: number;
  /** The transaction id of the meta page in use. */
  readonly txid: number;
  /** Pages below this id are in use or free. The rest of the file has no meaning. */
  readonly highWater: number;
  /** Set if the file is shorter than its high-water mark requires. The sizes are in bytes. */
  readonly truncated: { have: number; need: number } | null;
  private readonly pages: PageReader;

  private constructor(
    readonly source: FileSource,
    readonly metas: readonly BoltMeta[],
    /** The meta page in use. */
    readonly current: BoltMeta,
  ) {
    this.pageSize = current.pageSize;
    this.txid = current.txid;
    this.highWater = current.highWater;
    const need = current.highWater * current.pageSize;
    this.truncated = need > source.size ? { have: source.size, need } : null;
    this.pages = new PageReader(source, this.pageSize, this.highWater);
  }

  /**
   * The caller must keep `source` open while it uses the result, and close it afterwards.
   * @throws {CorruptDataError} If neither meta page is valid.
   * @throws {UnreadableError} On an I/O error.
   */
  static open(source: FileSource): BoltFile {
    const { metas, current } = readMetas(source);
    return new BoltFile(source, metas, current);
  }

  /** Top-level buckets in key order. @throws {CorruptDataError} When the root bucket cannot be read. */
  bucketNames(): string[] {
    return [...this.buckets()].map(({ name }) => name);
  }

  /** @throws {CorruptDataError} When the root bucket, or the header of this one, cannot be read. */
  bucket(name: string): BoltBucket | null {
    for (const { page, element } of elements(this.pages, this.current.rootPage)) {
      if (element.isBucket && element.key.toString() === name)
        return new BoltBucket(name, this.pages, bucketRoot(page, element.key, element.value));
    }
    return null;
  }

  /** Every top-level bucket in key order. @throws {CorruptDataError} As `bucket`. */
  *buckets(): IterableIterator<BoltBucket> {
    for (const { page, element } of elements(this.pages, this.current.rootPage)) {
      if (element.isBucket)
        yield new BoltBucket(element.key.toString(), this.pages, bucketRoot(page, element.key, element.value));
    }
  }

  /** Returns at most 100 problems, and none if the file is intact. See `checkPages` for what is checked. */
  check(): BoltProblem[] {
    return [...this.fileProblems(), ...this.checkPages()].slice(0, MAX_PROBLEMS);
  }

  /** The part of `check` that finds bad meta pages and a truncated file. */
  fileProblems(): BoltProblem[] {
    const { truncated } = this;
    const bad = this.metas.filter(({ problem }) => problem !== null);
    const problems = bad.map(({ page, problem }) => ({
      byteOffset: page * this.pageSize,
      problem: `meta page ${page} is bad: ${problem}`,
    }));
    if (truncated)
      problems.push({
        byteOffset: truncated.have,
        problem: `the file is cut short (${truncated.have} of ${truncated.need} bytes)`,
      });
    return problems;
  }

  /**
   * The part of `check` that walks the freelist and all trees. It shows their content to `visitor` on the way. The pages
   * of a partial file are not checked, unless a visitor needs them; whoever made the copy tells the operator so.
   */
  checkPages(visitor: ContentVisitor | null = null): PageProblem[] {
    if (this.source.partial !== null && visitor === null) return [];
    return checkPages(this.pages, this.current, visitor);
  }

  /** Returns true if a running server has committed a transaction since the file was opened. */
  movedOn(): boolean {
    // If the meta pages are half written, a server is writing.
    return orElse(() => readMetas(this.source).current.txid !== this.txid, true);
  }
}

/** Opens a bbolt file for the length of one call. @param name The file's name in errors. */
export function readBolt<T>(file: string, name: string, read: (bolt: BoltFile) => T): T {
  using source = FileSource.open(file, name);
  return read(BoltFile.open(source));
}
