import zlib from 'node:zlib';
import { CorruptDataError, UnreadableError } from '../../errors.ts';
import type { FileSource } from '../../system/file-source.ts';
import { type ArchiveEntry, type EntrySink, TruncatedArchiveError } from './entry.ts';
import { type CheckSize, readUncompressed, readDeflated } from './gzip.ts';

// PKWARE APPNOTE 6.3.10; all numbers are little-endian. The directory at the end of the file is authoritative. The
// local header of an entry is read only to find where its content begins.
const END = { signature: 0x06054b50, bytes: 22, maxComment: 0xffff };
const END64 = { signature: 0x06064b50, bytes: 56, locator: 0x07064b50, locatorBytes: 20 };
const ENTRY = { signature: 0x02014b50, bytes: 46 };
const LOCAL = { signature: 0x04034b50, bytes: 30 };
const EXTRA = { zip64: 0x0001, unixTime: 0x5455 };
const MADE_ON = { dos: 0, unix: 3 };
const METHOD = { stored: 0, deflated: 8 };
const ENCRYPTED_FLAG = 1;
const MAX_ENTRIES = 20_000;
const MAX_DIRECTORY_BYTES = 16 << 20;
const MAX_LINK_BYTES = 4096;

const UNSUPPORTED_METHODS: Readonly<Record<number, string>> = {
  9: 'Deflate64',
  12: 'bzip2',
  14: 'LZMA',
  93: 'Zstandard',
  95: 'xz',
};

interface ZipEntry extends ArchiveEntry {
  method: number;
  crc32: number;
  /** Where its compressed content begins and ends. */
  offset: number;
  end: number;
}

/**
 * Passes every entry of a zip archive to `open`, and verifies its CRC-32.
 * @param checkSize See `readGzip`.
 * @throws {CorruptDataError} If the archive is damaged or truncated.
 * @throws {UnreadableError} If it is encrypted, or compressed with anything but deflate.
 */
export async function readZip(
  source: FileSource,
  open: (entry: ArchiveEntry) => EntrySink,
  checkSize?: CheckSize,
): Promise<void> {
  for (const entry of readZipDirectory(source)) {
    if (entry.kind === 'symlink') entry.link = await readLinkTarget(source, entry);
    const sink = open(entry);
    if (entry.kind === 'file') for await (const chunk of readContent(source, entry, checkSize)) sink.write(chunk);
    sink.end();
  }
}

async function* readContent(
  source: FileSource,
  { name, method, offset, end, crc32 }: ZipEntry,
  checkSize?: CheckSize,
): AsyncGenerator<Buffer> {
  const shown = JSON.stringify(name);
  if (method !== METHOD.stored && method !== METHOD.deflated)
    throw new UnreadableError(
      source.name,
      `${shown} is packed with ${UNSUPPORTED_METHODS[method] ?? `method ${method}`}, which this tool does not unpack`,
      'Unpack it yourself, then name the file',
    );
  if (end > source.size)
    throw new CorruptDataError(source.name, offset, `${shown} extends past the end of the archive`);
  const chunks =
    method === METHOD.stored
      ? readUncompressed(source, offset, end).chunks
      : readDeflated(source, offset, end, checkSize);
  let actual = 0;
  for await (const chunk of chunks) {
    actual = zlib.crc32(chunk, actual);
    yield chunk;
  }
  if (actual !== crc32)
    throw new CorruptDataError(source.name, offset, `the CRC-32 of ${shown} is not the one in the archive`);
}

async function readLinkTarget(source: FileSource, entry: ZipEntry): Promise<string> {
  let target = '';
  for await (const chunk of readContent(source, entry)) {
    target += chunk.toString('utf8');
    if (target.length > MAX_LINK_BYTES)
      throw new CorruptDataError(source.name, entry.offset, `the link ${JSON.stringify(entry.name)} is too long`);
  }
  return target;
}

/** Lists the entries, without the `__MACOSX` folder in which the Finder stores extended attributes. */
export function readZipDirectory(source: FileSource): ZipEntry[] {
  const { count, size, offset } = findDirectory(source);
  if (count > MAX_ENTRIES || size > MAX_DIRECTORY_BYTES || offset + size > source.size)
    throw new CorruptDataError(source.name, offset, `its zip directory claims ${count} files in ${size} bytes`);
  const bytes = source.read(offset, size);
  const entries: ZipEntry[] = [];
  for (let at = 0, left = count; left > 0; left--) {
    if (at + ENTRY.bytes > bytes.length || bytes.readUInt32LE(at) !== ENTRY.signature)
      throw new CorruptDataError(source.name, offset + at, 'its zip directory is broken');
    const end = at + ENTRY.bytes + bytes.readUInt16LE(at + 28) + bytes.readUInt16LE(at + 30);
    entries.push(parseEntry(source, bytes.subarray(at, end)));
    at = end + bytes.readUInt16LE(at + 32);
  }
  return entries.filter(({ name }) => !name.startsWith('__MACOSX/'));
}

function findDirectory(source: FileSource): { count: number; size: number; offset: number } {
  const from = Math.max(0, source.size - END.bytes - END.maxComment);
  const tail = source.read(from, source.size - from);
  for (let at = tail.length - END.bytes; at >= 0; at--) {
    if (tail.readUInt32LE(at) !== END.signature || at + END.bytes + tail.readUInt16LE(at + 20) !== tail.length)
      continue;
    const locator = source.read(
      from + at - END64.locatorBytes,
      from + at < END64.locatorBytes ? 0 : END64.locatorBytes,
    );
    if (locator.length === END64.locatorBytes && locator.readUInt32LE(0) === END64.locator) {
      const end = source.read(Number(locator.readBigUInt64LE(8)), END64.bytes);
      if (end.length === END64.bytes && end.readUInt32LE(0) === END64.signature)
        return { count: number64(end, 32), size: number64(end, 40), offset: number64(end, 48) };
    }
    return { count: tail.readUInt16LE(at + 10), size: tail.readUInt32LE(at + 12), offset: tail.readUInt32LE(at + 16) };
  }
  throw new TruncatedArchiveError(
    source.name,
    source.size,
    `the zip archive is cut short: it ends after ${source.size} bytes, without its directory`,
  );
}

function number64(bytes: Buffer, at: number): number {
  return Number(bytes.readBigUInt64LE(at));
}

function parseEntry(source: FileSource, record: Buffer): ZipEntry {
  const nameEnd = ENTRY.bytes + record.readUInt16LE(28);
  const stored = record.toString('utf8', ENTRY.bytes, nameEnd);
  // PowerShell's Compress-Archive separates the parts of a path with backslashes.
  const name = record[5] === MADE_ON.dos ? stored.replaceAll('\\', '/') : stored;
  if ((record.readUInt16LE(8) & ENCRYPTED_FLAG) !== 0)
    throw new UnreadableError(
      source.name,
      'is an encrypted zip archive',
      'Unpack it with its password, then name the file',
    );
  const extra = record.subarray(nameEnd);
  const [size = 0, packedBytes = 0, header = 0] = readSizes(record, findExtraField(extra, EXTRA.zip64));
  const local = source.read(header, LOCAL.bytes);
  if (local.length < LOCAL.bytes || local.readUInt32LE(0) !== LOCAL.signature)
    throw new CorruptDataError(
      source.name,
      header,
      `no file begins where the zip directory says (${JSON.stringify(name)})`,
    );
  const offset = header + LOCAL.bytes + local.readUInt16LE(26) + local.readUInt16LE(28);
  const isLink = record[5] === MADE_ON.unix && (record.readUInt16LE(40) & 0o170000) === 0o120000;
  return {
    name,
    kind: name.endsWith('/') ? 'directory' : isLink ? 'symlink' : 'file',
    size,
    modifiedMs: readModifiedMs(record, findExtraField(extra, EXTRA.unixTime)),
    method: record.readUInt16LE(10),
    crc32: record.readUInt32LE(16),
    offset,
    end: offset + packedBytes,
  };
}

/** Returns the data of the extra field with this id, or an empty buffer. */
function findExtraField(extra: Buffer, id: number): Buffer {
  for (let at = 0; at + 4 <= extra.length; at += 4 + extra.readUInt16LE(at + 2))
    if (extra.readUInt16LE(at) === id) return extra.subarray(at + 4, at + 4 + extra.readUInt16LE(at + 2));
  return Buffer.alloc(0);
}

/** Returns the size, the compressed size and the offset. The zip64 field holds those that need more than 32 bits. */
function readSizes(record: Buffer, zip64: Buffer): number[] {
  let at = 0;
  return [record.readUInt32LE(24), record.readUInt32LE(20), record.readUInt32LE(42)].map((value) => {
    if (value !== 0xffffffff || at + 8 > zip64.length) return value;
    at += 8;
    return number64(zip64, at - 8);
  });
}

/** Prefers the Unix time that Info-ZIP adds. The MS-DOS time has no zone, and is read as local time, as unzip does. */
function readModifiedMs(record: Buffer, unixTime: Buffer): number | null {
  if (unixTime.length >= 5 && (unixTime.readUInt8(0) & 1) !== 0) return unixTime.readUInt32LE(1) * 1000;
  const [time, date] = [record.readUInt16LE(12), record.readUInt16LE(14)];
  if (date === 0) return null;
  const day = new Date(1980 + (date >> 9), ((date >> 5) & 15) - 1, date & 31);
  return day.setHours(time >> 11, (time >> 5) & 63, (time & 31) * 2);
}
