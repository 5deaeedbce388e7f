import { CorruptDataError, UnreadableError } from '../../errors.ts';
import type { FileSource } from '../../system/file-source.ts';

// PKWARE APPNOTE 6.3.10, little-endian. The directory at the end says what counts; a member's own header only says
// where its bytes begin.
const END = { signature: 0x06054b50, bytes: 22, maxComment: 0xffff };
const END64 = { signature: 0x06064b50, bytes: 56, locator: 0x07064b50, locatorBytes: 20 };
const ENTRY = { signature: 0x02014b50, bytes: 46 };
const LOCAL = { signature: 0x04034b50, bytes: 30 };
const MAX_ENTRIES = 20_000;
const MAX_DIRECTORY_BYTES = 16 << 20;
const ENCRYPTED_FLAG = 1;

export interface ZipEntry {
  name: string;
  /** 0 stored, 8 deflated. */
  method: number;
  crc32: number;
  packedBytes: number;
  plainBytes: number;
  /** Where its packed bytes begin. */
  offset: number;
}

/**
 * The files of a zip archive, directories left out.
 * @throws {CorruptDataError} When its directory is missing (a download that stopped) or broken. @throws
 * {UnreadableError} When it is encrypted.
 */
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
    const entry = entryAt(source, bytes.subarray(at, end));
    if (!entry.name.endsWith('/')) entries.push(entry);
    at = end + bytes.readUInt16LE(at + 32);
  }
  return entries;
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
  throw new CorruptDataError(
    source.name,
    source.size,
    `the zip archive is cut short: it ends after ${source.size} bytes, without its directory`,
  );
}

function number64(bytes: Buffer, at: number): number {
  return Number(bytes.readBigUInt64LE(at));
}

function entryAt(source: FileSource, bytes: Buffer): ZipEntry {
  const nameEnd = ENTRY.bytes + bytes.readUInt16LE(28);
  const name = bytes.toString('utf8', ENTRY.bytes, nameEnd);
  if ((bytes.readUInt16LE(8) & ENCRYPTED_FLAG) !== 0)
    throw new UnreadableError(
      source.name,
      'is an encrypted zip archive',
      'Unpack it with its password, then name the file',
    );
  const [plainBytes = 0, packedBytes = 0, header = 0] = sizes64(bytes, nameEnd);
  const local = source.read(header, LOCAL.bytes);
  if (local.length < LOCAL.bytes || local.readUInt32LE(0) !== LOCAL.signature)
    throw new CorruptDataError(
      source.name,
      header,
      `no file begins where the zip directory says (${JSON.stringify(name)})`,
    );
  const offset = header + LOCAL.bytes + local.readUInt16LE(26) + local.readUInt16LE(28);
  return { name, method: bytes.readUInt16LE(10), crc32: bytes.readUInt32LE(16), packedBytes, plainBytes, offset };
}

/** Plain size, packed size and place; the zip64 field holds, in this order, those that need more than 32 bits. */
function sizes64(bytes: Buffer, extraAt: number): number[] {
  const found = [bytes.readUInt32LE(24), bytes.readUInt32LE(20), bytes.readUInt32LE(42)];
  for (let at = extraAt; at + 4 <= bytes.length; at += 4 + bytes.readUInt16LE(at + 2)) {
    if (bytes.readUInt16LE(at) !== 1) continue;
    let from = at + 4;
    return found.map((value) => {
      if (value !== 0xffffffff || from + 8 > bytes.length) return value;
      from += 8;
      return number64(bytes, from - 8);
    });
  }
  return found;
}
