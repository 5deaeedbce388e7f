import type { BoltBucket } from '../../../../formats/bbolt/bucket.ts';
import type { LeafCells, Page } from '../../../../formats/bbolt/page.ts';
import type { ContentVisitor } from '../../../../formats/bbolt/check.ts';
import type { BoltFile } from '../../../../formats/bbolt/file.ts';
import type { Progress } from '../../../../model/reading.ts';
import type { SnapshotNeed } from '../../../../model/snapshot-file.ts';
import { ContentHashes } from './content-hashes.ts';
import { EncryptedValues } from './encrypted-values.ts';
import { Generations, MAX_ORDINAL } from './generations.ts';
import { findKeyAndValue, type KeySpan, REVISION_BYTES } from './key-value.ts';
import { currentRevision, type Compaction, type MvccState } from './mvcc.ts';

const UNDERSCORE = 0x5f;
const TOMBSTONE_MARK = 0x74;
const MAX_MAIN_HIGH = 2 ** 21;

/** The result of one pass over an intact file. */
export interface DbScan {
  mvcc: MvccState;
  /** As `readSnapshotStatus` computes them. */
  statusHash: number;
  totalRows: number;
  buckets: { type: string; count: number; bytes: number }[];
  /** The keys with which Kubernetes has encrypted live values. */
  encryptionKeys: SnapshotNeed[];
}

export interface ScanOptions {
  /** The revision of the last row, which the server starts from. */
  lastMain: number;
  compaction: Compaction;
  /** Lets a row without a key follow the last one, at the revision of the compaction. The hashes leave that row out. */
  isRaised?: boolean;
  progress?: Progress | undefined;
  /** Gets where the user key of each revision is, and the size of its row. */
  onRow?: ((bytes: Buffer, from: number, to: number, rowBytes: number) => void) | undefined;
}

/**
 * Checks the pages, follows the keys and computes both hashes in one pass, without allocating an object per row. HashKV
 * of a compacted file needs some leaves again, because the pass determines which rows it covers. Returns null on any
 * irregularity. The file is then read row by row (`MvccReading`, `checkPages`), which locates the problem.
 * @throws {CorruptDataError} If the file has changed since the first pass.
 */
export function scanDb(bolt: BoltFile, revisions: BoltBucket, options: ScanOptions): DbScan | null {
  const scan = new Scan(bolt, options);
  if (bolt.checkPages(scan).length > 0 || !scan.finish()) return null;
  return scan.result(revisions);
}

class Scan implements ContentVisitor {
  private isSound = true;
  private readonly compact: number;
  private readonly generations: Generations;
  private readonly encrypted = new EncryptedValues();
  private readonly buckets: DbScan['buckets'] = [];
  private bucketNow: DbScan['buckets'][number] = { type: '', count: 0, bytes: 0 };
  private isKeyBucket = false;
  private readonly hashes: ContentHashes;
  private ordinal = 0;
  private main = 0;
  private sub = -1;
  private doneBytes = 0;
  private readonly span: KeySpan = { from: 0, to: 0 };

  constructor(
    private readonly bolt: BoltFile,
    private readonly options: ScanOptions,
  ) {
    const { compaction, lastMain } = options;
    this.compact = Math.max(compaction.scheduled, compaction.finished);
    this.hashes = new ContentHashes(this.compact);
    this.generations = new Generations(this.compact, currentRevision(lastMain, compaction));
  }

  skipped(): void {
    this.isSound = false;
  }

  bucket(name: Buffer): void {
    if (this.isKeyBucket) this.hashes.endRevisions();
    this.hashes.add(name);
    this.bucketNow = { type: name.toString(), count: 0, bytes: 0 };
    this.isKeyBucket = this.bucketNow.type === 'key';
    this.buckets.push(this.bucketNow);
  }

  leaf(page: Page, cells: LeafCells): void {
    if (!this.isSound) return;
    this.bucketNow.count += cells.count;
    this.bucketNow.bytes += cells.runBytes;
    if (!this.isKeyBucket) return this.hashes.add(cells.run(page));
    this.isSound = this.follow(page.bytes, cells);
    if (this.isSound) this.hashes.addRevisions(page, cells);
    this.report(page.bytes.length, 'keys');
  }

  finish(): boolean {
    if (this.isKeyBucket) this.hashes.endRevisions();
    if (this.options.isRaised === true)
      this.generations.add(new DataView(new ArrayBuffer(0)), 0, 0, this.compact, false, this.ordinal);
    return this.isSound && this.generations.finish();
  }

  result(revisions: BoltBucket): DbScan {
    const { compaction, lastMain } = this.options;
    return {
      mvcc: {
        revision: currentRevision(lastMain, compaction),
        compactRevision: this.compact,
        liveKeys: this.generations.liveKeys,
        hash: this.hashes.readHashKv(revisions, this.generations, (bytes) => {
          if (this.compact >= 0) this.report(bytes, 'hash');
        }),
      },
      statusHash: this.hashes.statusHash,
      totalRows: this.buckets.reduce((sum, bucket) => sum + bucket.count, 0),
      buckets: this.buckets,
      encryptionKeys: this.encrypted.needs(),
    };
  }

  /** Returns false at the first row that is out of order, or is not a KeyValue message. */
  private follow(bytes: Buffer, cells: LeafCells): boolean {
    const { keys, values, ends, count, view } = cells;
    const { span, generations } = this;
    const { onRow } = this.options;
    if (this.ordinal + count > MAX_ORDINAL || generations.isFull) return false;
    for (let i = 0; i < count; i++) {
      const at = keys[i] as number;
      const value = values[i] as number;
      const end = ends[i] as number;
      const isTombstone = value - at === REVISION_BYTES + 1 && bytes[at + REVISION_BYTES] === TOMBSTONE_MARK;
      if ((value - at !== REVISION_BYTES && !isTombstone) || bytes[at + 8] !== UNDERSCORE) return false;
      const high = view.getUint32(at);
      const main = high * 2 ** 32 + view.getUint32(at + 4);
      const sub = view.getUint32(at + 13);
      if (high >= MAX_MAIN_HIGH || view.getUint32(at + 9) !== 0) return false;
      if (main === this.main ? sub <= this.sub : main < this.main) return false;
      // A gap after the compaction has to be reported, unless a restore raised the revision.
      if (main > this.main + 1 && main > Math.max(this.compact, 1) + 1 && end > value) return false;
      const valueAt = findKeyAndValue(bytes, value, end, span);
      if (valueAt < 0) return false;
      generations.add(view, span.from, span.to, main, isTombstone, this.ordinal++);
      this.encrypted.add(view, span, valueAt, end);
      onRow?.(bytes, span.from, span.to, end - at);
      this.main = main;
      this.sub = sub;
    }
    return true;
  }

  private report(bytes: number, what: string): void {
    const before = this.doneBytes;
    this.doneBytes += bytes;
    const passes = this.compact < 0 ? 1 : 2;
    if (Math.floor(before / PROGRESS_BYTES) !== Math.floor(this.doneBytes / PROGRESS_BYTES))
      this.options.progress?.(this.doneBytes, passes * this.bolt.highWater * this.bolt.pageSize, what);
  }
}

const PROGRESS_BYTES = 1 << 20;
