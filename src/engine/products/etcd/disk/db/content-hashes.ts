import { RunningCrc32c } from '../../../../formats/running-crc32c.ts';
import type { BoltBucket } from '../../../../formats/bbolt/bucket.ts';
import type { LeafCells, Page } from '../../../../formats/bbolt/page.ts';
import type { Generations } from './generations.ts';
import { REVISION_BYTES } from './key-value.ts';

const STRETCH_BYTES = 128 * 1024;

/** A place between two leaves of the `key` bucket, with what had been counted and hashed before it. */
interface Mark {
  rows: number;
  leaves: number;
  bytes: number;
  crc: number;
}

/**
 * Computes the hash of `snapshot status`, which covers all rows, and derives HashKV from it. HashKV leaves out some rows
 * up to the compaction, and only the last row settles which. The first hash is therefore noted at marks, and a stretch
 * between two marks is read again only if it loses a row.
 */
export class ContentHashes {
  private readonly status = new RunningCrc32c();
  private readonly marks: Mark[] = [];
  /** The ids of the leaves that begin at or before the compaction. */
  private readonly leaves: number[] = [];
  private rows = 0;
  /** The rows in the leaves that end before the compaction. */
  private earlyRows = 0;
  private nextMarkBytes = 0;

  constructor(private readonly compact: number) {}

  get statusHash(): number {
    return this.status.value();
  }

  /** Takes the name of a bucket, or rows of a bucket other than `key`. */
  add(bytes: Uint8Array): void {
    this.status.add(bytes);
  }

  /** Takes the next leaf of the `key` bucket, whose keys must be revisions. */
  addRevisions(page: Page, cells: LeafCells): void {
    if (cells.count === 0) return;
    if (mainOf(cells, 0) <= this.compact) {
      if (this.status.bytes >= this.nextMarkBytes) this.mark(STRETCH_BYTES);
      this.leaves.push(page.id);
      if (mainOf(cells, cells.count - 1) < this.compact) this.earlyRows += cells.count;
    } else if (this.nextMarkBytes !== Infinity) this.mark(Infinity);
    this.status.add(cells.run(page));
    this.rows += cells.count;
  }

  /** Call after the last leaf of the `key` bucket. */
  endRevisions(): void {
    this.mark(Infinity);
  }

  /**
   * @param onDone Receives the size of each stretch.
   * @throws {CorruptDataError} If the file has changed since the first pass.
   */
  readHashKv(bucket: BoltBucket, generations: Generations, onDone: (bytes: number) => void): number {
    const hash = new RunningCrc32c();
    hash.add(Buffer.from('key'));
    const readLeaf = bucket.soundLeafReader();
    for (let i = 1; i < this.marks.length; i++) {
      const [from, to] = [this.marks[i - 1] as Mark, this.marks[i] as Mark];
      if (from.leaves === to.leaves || (to.rows <= this.earlyRows && generations.areHashed(from.rows, to.rows))) {
        hash.addKnown(from.crc, to.crc, to.bytes - from.bytes);
      } else {
        let ordinal = from.rows;
        for (const id of this.leaves.slice(from.leaves, to.leaves)) {
          const { page, cells } = readLeaf(id);
          addHashedRows(hash, page, cells, generations, ordinal);
          ordinal += cells.count;
        }
      }
      onDone(to.bytes - from.bytes);
    }
    return hash.value();
  }

  private mark(stretchBytes: number): void {
    const { bytes } = this.status;
    this.marks.push({ rows: this.rows, leaves: this.leaves.length, bytes, crc: this.status.value() });
    this.nextMarkBytes = bytes + stretchBytes;
  }
}

function mainOf({ view, keys }: LeafCells, index: number): number {
  const at = keys[index] as number;
  return view.getUint32(at) * 2 ** 32 + view.getUint32(at + 4);
}

/** Adjacent rows are added together. */
function addHashedRows(
  hash: RunningCrc32c,
  page: Page,
  cells: LeafCells,
  generations: Generations,
  ordinal: number,
): void {
  const { keys, values, count } = cells;
  let from = 0;
  for (let i = 0; i < count; i++) {
    const isTombstone = (values[i] as number) - (keys[i] as number) > REVISION_BYTES;
    if (generations.isHashed(mainOf(cells, i), isTombstone, ordinal + i)) continue;
    if (from < i) hash.add(cells.run(page, from, i));
    from = i + 1;
  }
  if (from < count) hash.add(cells.run(page, from));
}
