import { asBuffer } from '../native/counter.ts';
import { WAL_FILE } from '../native/layout.ts';
import { contentBytesOf, decodeWal, encodeCommit, type WalMark } from '../native/wal-commits.ts';
import {
  blankWal,
  byteOffsetOf,
  FIRST_SECTOR,
  SECTOR_BYTES,
  sectorsFor,
  WAL_BYTES,
  WAL_SECTORS,
} from '../native/wal-sectors.ts';
import { StorageDamagedError } from '../ports/damage.ts';
import type { Disk, DiskFile } from '../ports/disk.ts';
import type { KvPut } from '../ports/kv-store.ts';

/** A larger commit gains nothing by being written twice. */
const MAX_COMMIT_SECTORS = WAL_SECTORS / 4;
/** Linux caches a file in pieces as large as the writes that made it, and each later write walks a whole piece. */
const PIECE_BYTES = 64 * 1024;

/** The write-ahead file, open for commits. `disk` is the directory of the environment. */
export class WalFile {
  /** Number of the sector that the next commit begins with. */
  private next = FIRST_SECTOR;
  private readonly room = Buffer.allocUnsafeSlow(MAX_COMMIT_SECTORS * SECTOR_BYTES);

  private constructor(
    private readonly file: DiskFile,
    private readonly id: number,
  ) {}

  /** Writes the whole file once, so that no commit has to wait for the file system to find room. */
  static async create(disk: Disk, id: number): Promise<WalFile> {
    const file = await disk.open(WAL_FILE, 'create');
    try {
      const blank = blankWal(id);
      for (let at = 0; at < WAL_BYTES; at += PIECE_BYTES) await file.write(at, blank.subarray(at, at + PIECE_BYTES));
      await file.sync();
    } finally {
      await file.close();
    }
    await disk.syncDirectory('');
    return new WalFile(await disk.open(WAL_FILE, 'in-place'), id);
  }

  /** What a store that holds all commits so far says of this file. */
  get mark(): WalMark {
    return { id: this.id, from: this.next };
  }

  /** How much of the ring is needed by a store that says `stored`, from 0 to 1. */
  usedSince(stored: WalMark): number {
    return (this.next - stored.from) / WAL_SECTORS;
  }

  hasRoom(puts: readonly KvPut[], stored: WalMark): boolean {
    const sectors = sectorsFor(contentBytesOf(puts));
    // The ring is never quite full: a reader knows its end by a block of the lap before.
    return sectors <= MAX_COMMIT_SECTORS && this.next + sectors < stored.from + WAL_SECTORS;
  }

  /** Durable when it settles. The sectors that it gives count once the caller has said `advance`. */
  async write(puts: readonly KvPut[]): Promise<number> {
    const sectors = encodeCommit(this.room, puts, this.id, this.next);
    const at = byteOffsetOf(this.next);
    await this.file.write(at, sectors.subarray(0, WAL_BYTES - at));
    if (at + sectors.length > WAL_BYTES) await this.file.write(0, sectors.subarray(WAL_BYTES - at));
    await this.file.sync();
    return sectors.length / SECTOR_BYTES;
  }

  advance(sectors: number): void {
    this.next += sectors;
  }

  close(): Promise<void> {
    return this.file.close();
  }
}

/** @throws {StorageDamagedError} `wal-damaged`, also when the file is missing. */
export async function readWalPuts(disk: Disk, mark: WalMark): Promise<readonly KvPut[]> {
  if (!(await disk.list('')).includes(WAL_FILE))
    throw new StorageDamagedError('wal-damaged', `raft/${WAL_FILE}`, 'it is missing, and held the newest commits');
  const file = await disk.open(WAL_FILE, 'read');
  const bytes = await file.read(0, WAL_BYTES).finally(() => file.close());
  const { puts, damage } = decodeWal(asBuffer(bytes), mark);
  const [first] = damage;
  if (first === undefined) return puts;
  throw new StorageDamagedError('wal-damaged', `raft/${WAL_FILE}, byte ${first.byteOffset}`, first.problem);
}

export async function removeWal(disk: Disk): Promise<void> {
  if ((await disk.list('')).includes(WAL_FILE)) await disk.remove(WAL_FILE);
}
