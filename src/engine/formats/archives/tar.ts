import { CorruptDataError } from '../../errors.ts';
import { type ArchiveEntry, type EntrySink, TruncatedArchiveError } from './entry.ts';

export type { ArchiveEntry as TarEntry, EntrySink };

const BLOCK_BYTES = 512;
const MAX_EXTENSION_BYTES = 64 * 1024;
const MAX_SPARSE_REGIONS = 1_000_000;

/** By type flag. `7` is a contiguous file, `S` a GNU sparse file, and `D` a directory of a GNU incremental archive. */
const KINDS: Readonly<Record<string, ArchiveEntry['kind']>> = {
  '\0': 'file',
  0: 'file',
  1: 'hardlink',
  2: 'symlink',
  5: 'directory',
  7: 'file',
  D: 'directory',
  S: 'file',
};

/**
 * Reads a tar stream, holding only one header and one chunk in memory. It supports POSIX ustar and pax (POSIX.1-2017,
 * "ustar Interchange Format"), base-256 sizes for files over 8 GiB, GNU long names, and all four sparse formats (GNU
 * tar manual, "Sparse Formats").
 *
 *     name 0..100 | size 124..136 | mtime 136..148 | checksum 148..156 | type 156 | link 157..257 | magic 257..263 |
 *     prefix 345..500
 *
 * @param position Returns how many bytes of the file have been read, for error messages.
 * @param open Returns the sink for an entry, or throws to refuse it.
 * @param accepts An archive that a server saved has only plain files; one that a person packed may have any entry.
 * @returns The number of bytes after the two zero blocks that end a tar.
 * @throws {CorruptDataError} On a damaged header, an impossible size, or an early end.
 */
export async function readTar(
  chunks: AsyncIterable<Buffer>,
  file: string,
  position: () => number,
  open: (entry: ArchiveEntry) => EntrySink,
  accepts: 'plain-files' | 'any-entry' = 'plain-files',
): Promise<{ trailingBytes: number }> {
  const parser = new TarParser(file, position, open, accepts);
  for await (const chunk of chunks) parser.write(chunk);
  return parser.end();
}

class TarParser {
  private readonly header = Buffer.alloc(BLOCK_BYTES);
  private headerBytes = 0;
  private sink: EntrySink | null = null;
  private remaining = 0;
  private padding = 0;
  private zeroBlocks = 0;
  private trailingBytes = 0;
  /** The pax records and GNU long names that apply to the next entry. */
  private pax = new Map<string, string>();
  /** Set while the map of a GNU sparse file continues in further blocks after its header. */
  private continued: { file: SparseFile; storedBytes: number } | null = null;

  constructor(
    private readonly file: string,
    private readonly position: () => number,
    private readonly open: (entry: ArchiveEntry) => EntrySink,
    private readonly accepts: 'plain-files' | 'any-entry',
  ) {}

  write(chunk: Buffer): void {
    for (let at = 0; at < chunk.length;) {
      if (this.zeroBlocks === 2) {
        this.trailingBytes += chunk.length - at;
        return;
      }
      if (this.remaining > 0) at += this.readContent(chunk.subarray(at, at + this.remaining));
      else if (this.padding > 0) {
        const skipped = Math.min(this.padding, chunk.length - at);
        this.padding -= skipped;
        at += skipped;
      } else at += this.collectHeader(chunk.subarray(at, at + BLOCK_BYTES - this.headerBytes));
    }
  }

  end(): { trailingBytes: number } {
    const truncated = (where: string): Error =>
      new TruncatedArchiveError(this.file, this.position(), `the archive ends ${where}`);
    if (this.remaining > 0) throw truncated(`${this.remaining} bytes before the end of a file`);
    if (this.headerBytes > 0 || this.continued !== null) throw truncated('inside a header');
    // The entries so far are complete, but later ones may be missing. A server's archive has its own list of files.
    if (this.accepts === 'any-entry' && (this.padding > 0 || this.pax.size > 0)) throw truncated('inside an entry');
    return { trailingBytes: this.trailingBytes };
  }

  private readContent(bytes: Buffer): number {
    this.sink?.write(bytes);
    this.remaining -= bytes.length;
    if (this.remaining === 0) this.sink?.end();
    return bytes.length;
  }

  private collectHeader(bytes: Buffer): number {
    this.headerBytes += bytes.copy(this.header, this.headerBytes);
    if (this.headerBytes === BLOCK_BYTES) {
      this.headerBytes = 0;
      if (this.continued === null) this.readHeader();
      else this.readSparseRegions(this.continued, 0, 21);
    }
    return bytes.length;
  }

  private readHeader(): void {
    if (this.header.every((byte) => byte === 0)) {
      this.zeroBlocks++;
      return;
    }
    if (this.zeroBlocks > 0) this.refuse('there is a single zero block between two files');
    if (!hasChecksum(this.header)) this.refuse('a tar header has a wrong checksum');
    const type = String.fromCharCode(this.header[156] as number);
    if ('xgLK'.includes(type)) this.readExtension(type, this.numberAt(124));
    else this.readEntry(type);
  }

  private readEntry(type: string): void {
    const { pax } = this;
    this.pax = new Map();
    const storedBytes = pax.has('size') ? this.decimal(pax.get('size')) : this.numberAt(124);
    const entry = this.describeEntry(type, pax, storedBytes);
    const { name } = entry;
    const sparseSize = pax.get('GNU.sparse.realsize') ?? pax.get('GNU.sparse.size');
    const isSparse = type === 'S' || sparseSize !== undefined;
    if (this.accepts === 'plain-files' && (entry.kind !== 'file' || isSparse))
      this.refuse(`holds ${JSON.stringify(name)}, which is not a plain file (type ${JSON.stringify(type)})`);
    if (!isSparse) return this.beginContent(this.open(entry), storedBytes);

    const size = type === 'S' ? this.numberAt(483) : this.decimal(sparseSize);
    const refuseMap = (): never => this.refuse(`the sparse map of ${JSON.stringify(name)} is damaged`);
    const file = new SparseFile(this.open({ ...entry, size }), size, refuseMap);
    if (type === 'S') return this.readSparseRegions({ file, storedBytes }, 386, 4);
    const map = pax.get('GNU.sparse.map');
    if (map === undefined) file.expectMapInContent();
    else for (const number of map.split(',')) file.addToMap(this.decimal(number));
    this.beginContent(file, storedBytes);
  }

  /** A pax record takes precedence over the same field of the header. */
  private describeEntry(type: string, pax: ReadonlyMap<string, string>, storedBytes: number): ArchiveEntry {
    const name = pax.get('GNU.sparse.name') ?? pax.get('path') ?? this.name();
    const seconds = Number(pax.get('mtime') ?? Number.parseInt(text(this.header.subarray(136, 148)), 8));
    return {
      name,
      // Early versions of tar mark a directory only by its trailing slash.
      kind: KINDS[type] === 'file' && name.endsWith('/') ? 'directory' : (KINDS[type] ?? 'special'),
      size: storedBytes,
      modifiedMs: seconds > 0 && seconds < 2 ** 40 ? seconds * 1000 : null,
      link: pax.get('linkpath') ?? text(this.header.subarray(157, 257)),
    };
  }

  /** In GNU's own format a block lists `count` regions as offset and length, then a flag that another block follows. */
  private readSparseRegions(sparse: { file: SparseFile; storedBytes: number }, from: number, count: number): void {
    const end = from + 24 * count;
    for (let at = from; at < end && this.header[at] !== 0; at += 12) sparse.file.addToMap(this.numberAt(at));
    this.continued = this.header[end] === 0 ? null : sparse;
    if (this.continued === null) this.beginContent(sparse.file, sparse.storedBytes);
  }

  private beginContent(sink: EntrySink, bytes: number): void {
    this.sink = sink;
    this.remaining = bytes;
    this.padding = paddingAfter(bytes);
    if (bytes === 0) sink.end();
  }

  /** Reads a pax header (`x`; the global `g` is ignored), or a GNU long name (`L`) or link target (`K`). */
  private readExtension(type: string, size: number): void {
    if (size > MAX_EXTENSION_BYTES) this.refuse(`a pax header of ${size} bytes, limit ${MAX_EXTENSION_BYTES}`);
    const chunks: Buffer[] = [];
    const end = (): void => {
      const content = Buffer.concat(chunks);
      if (type === 'x') this.pax = parsePaxRecords(content.toString('utf8'));
      else if (type !== 'g') this.pax.set(type === 'L' ? 'path' : 'linkpath', text(content));
    };
    this.beginContent({ write: (chunk) => void chunks.push(Buffer.from(chunk)), end }, size);
  }

  private name(): string {
    // GNU tar's magic is "ustar  ", and it stores other fields in the place of the prefix.
    const prefix = this.header.toString('latin1', 257, 263) === 'ustar\0' ? text(this.header.subarray(345, 500)) : '';
    const name = text(this.header.subarray(0, 100));
    return prefix === '' ? name : `${prefix}/${name}`;
  }

  /** Reads a field of 12 bytes, which is octal, or base-256 if its first bit is set. */
  private numberAt(at: number): number {
    const field = this.header.subarray(at, at + 12);
    if (((field[0] as number) & 0x80) !== 0) {
      let value = BigInt((field[0] as number) & 0x7f);
      for (const byte of field.subarray(1)) value = value * 256n + BigInt(byte);
      return this.checkedSize(Number(value));
    }
    const octal = text(field).trim();
    if (!/^[0-7]*$/.test(octal)) this.refuse('a tar header has a broken size');
    return octal === '' ? 0 : Number.parseInt(octal, 8);
  }

  private decimal(digits = ''): number {
    return this.checkedSize(/^\d+$/.test(digits) ? Number(digits) : Number.NaN);
  }

  private checkedSize(size: number): number {
    if (!Number.isSafeInteger(size)) this.refuse('a tar header names an impossible size');
    return size;
  }

  private refuse(problem: string): never {
    throw new CorruptDataError(this.file, this.position(), problem);
  }
}

/** Puts the stored regions of a sparse file at their offsets, and leaves holes between them. */
class SparseFile implements EntrySink {
  /** The offset and the length of each region, in turn. */
  private readonly map: number[] = [];
  private nextRegion = 0;
  private position = 0;
  private leftInRegion = 0;
  /** Set while a map is being read from the content. */
  private inline: { digits: string; regions: number | null; bytes: number } | null = null;

  constructor(
    private readonly sink: EntrySink,
    private readonly size: number,
    private readonly refuse: () => never,
  ) {}

  addToMap(number: number): void {
    if (this.map.push(number) > 2 * MAX_SPARSE_REGIONS) this.refuse();
  }

  /** In pax format 1.0 the content starts with the number of regions and the map, one number per line. */
  expectMapInContent(): void {
    this.inline = { digits: '', regions: null, bytes: 0 };
  }

  write(chunk: Buffer): void {
    for (let at = this.readInlineMap(chunk); at < chunk.length;) {
      while (this.leftInRegion === 0) this.beginRegion();
      const piece = chunk.subarray(at, at + this.leftInRegion);
      this.sink.write(piece);
      this.leftInRegion -= piece.length;
      at += piece.length;
    }
  }

  end(): void {
    while (this.leftInRegion === 0 && this.nextRegion < this.map.length) this.beginRegion();
    if (this.leftInRegion > 0 || this.inline !== null) this.refuse();
    this.sink.skip?.(this.size - this.position);
    this.sink.end();
  }

  private beginRegion(): void {
    const [offset, length] = this.map.slice(this.nextRegion, this.nextRegion + 2);
    if (offset === undefined || length === undefined || offset < this.position || offset + length > this.size)
      this.refuse();
    this.sink.skip?.(offset - this.position);
    this.nextRegion += 2;
    this.position = offset + length;
    this.leftInRegion = length;
  }

  /** Returns how many bytes of `chunk` belong to the map, which is padded to a full block. */
  private readInlineMap(chunk: Buffer): number {
    const { inline, map } = this;
    if (inline === null) return 0;
    const isComplete = (): boolean => inline.regions !== null && map.length === 2 * inline.regions;
    for (const [at, byte] of chunk.entries()) {
      if (!isComplete() && byte !== 0x0a) inline.digits += String.fromCharCode(byte);
      else if (!isComplete()) {
        if (!/^\d+$/.test(inline.digits)) this.refuse();
        if (inline.regions === null) inline.regions = Number(inline.digits);
        else this.addToMap(Number(inline.digits));
        inline.digits = '';
      }
      if (inline.digits.length > 15) this.refuse();
      if (paddingAfter(++inline.bytes) === 0 && isComplete()) {
        this.inline = null;
        return at + 1;
      }
    }
    return chunk.length;
  }
}

/** Parses records of the form `<length> <key>=<value>\n`. */
function parsePaxRecords(content: string): Map<string, string> {
  const records = new Map<string, string>();
  const regions: string[] = [];
  for (const [, key = '', value = ''] of content.matchAll(/(?<=^|\n)\d+ ([\w.]+)=([^\n]*)\n/g)) {
    // Sparse format 0.0 repeats these two keys for every region, where 0.1 has a single list.
    if (key === 'GNU.sparse.offset' || key === 'GNU.sparse.numbytes') regions.push(value);
    else records.set(key, value);
  }
  return regions.length === 0 ? records : records.set('GNU.sparse.map', regions.join(','));
}

function paddingAfter(bytes: number): number {
  return (BLOCK_BYTES - (bytes % BLOCK_BYTES)) % BLOCK_BYTES;
}

function hasChecksum(header: Buffer): boolean {
  const stored = Number.parseInt(text(header.subarray(148, 156)).trim(), 8);
  let sum = 0;
  for (let at = 0; at < BLOCK_BYTES; at++) sum += at >= 148 && at < 156 ? 0x20 : (header[at] as number);
  return sum === stored;
}

function text(field: Buffer): string {
  const end = field.indexOf(0);
  return field.toString('utf8', 0, end < 0 ? field.length : end);
}
