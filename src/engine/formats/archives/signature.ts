import type { FileSource } from '../../system/file-source.ts';

export type Signature = 'bolt' | 'gzip' | 'zip' | 'tar' | 'empty' | 'unknown';

/** Little-endian magic of a bolt meta page, 16 bytes into the page (bbolt internal/common/meta.go). */
const BOLT_MAGIC = 0xed0cdaed;
const MAGIC_AT = 16;
const HEAD_BYTES = 16;
const TAR_BYTES = 512;

/** What the first bytes say a file is. A bolt file whose first page is destroyed is known by its second meta page. */
export function detectFormat(source: FileSource): Signature {
  if (source.size === 0) return 'empty';
  const head = source.read(0, HEAD_BYTES);
  if (head[0] === 0x1f && head[1] === 0x8b) return 'gzip';
  if (isZip(head)) return 'zip';
  // Before bolt, because a database inside a tar may begin where a second meta page would be.
  if (isTar(source.read(0, TAR_BYTES))) return 'tar';
  return isBolt(source) ? 'bolt' : 'unknown';
}

/** A first file, or the directory of an archive that has none. */
function isZip(head: Buffer): boolean {
  return ['PK\x03\x04', 'PK\x05\x06'].includes(head.toString('latin1', 0, 4));
}

/** Both POSIX and GNU tar write this mark into every header. */
export function isTar(head: Buffer): boolean {
  return head.toString('latin1', 257, 262) === 'ustar';
}

function isBolt(source: FileSource): boolean {
  const pages = [0, ...Array.from({ length: 15 }, (_, shift) => 1024 << shift)];
  return pages.some((at) => {
    const magic = source.read(at + MAGIC_AT, 4);
    return magic.length === 4 && magic.readUInt32LE(0) === BOLT_MAGIC;
  });
}
