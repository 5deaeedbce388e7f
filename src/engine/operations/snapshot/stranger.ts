import { printable } from '../../model/control-characters.ts';
import type { FileSource } from '../../system/file-source.ts';

/** Describes a file that is not a snapshot. If `isWrong` is false, it may be a good backup in an unsupported form. */
export interface UnrecognisedFile {
  detail: string;
  isWrong: boolean;
  fix: string;
}

const HEAD_BYTES = 4096;
const QUOTED_CHARACTERS = 80;
const SAVE_AGAIN =
  'The backup command saved an error message or an answer instead: run it by hand, and read its output';

const PACKERS: readonly { magic: string; name: string; how: string }[] = [
  { magic: '28b52ffd', name: 'Zstandard', how: 'zstd -d' },
  { magic: 'fd377a585a00', name: 'xz', how: 'xz -d' },
  { magic: '425a68', name: 'bzip2', how: 'bzip2 -d' },
  { magic: '04224d18', name: 'LZ4', how: 'lz4 -d' },
  { magic: '1f9d', name: 'compress', how: 'uncompress' },
  { magic: '377abcaf271c', name: '7-Zip', how: '7z x' },
];
const CIPHERS: readonly { begins: string; name: string }[] = [
  { begins: 'age-encryption.org/', name: 'age' },
  { begins: '-----BEGIN AGE ENCRYPTED FILE', name: 'age' },
  { begins: '-----BEGIN PGP MESSAGE', name: 'PGP' },
  { begins: 'Salted__', name: 'openssl enc' },
];

/** Tells from its first bytes what an unrecognised file is, and quotes it if it is text. Null if that is unclear. */
export function describeUnrecognised(source: FileSource): UnrecognisedFile | null {
  const head = source.read(0, HEAD_BYTES);
  const packer = PACKERS.find(({ magic }) => head.subarray(0, magic.length / 2).equals(Buffer.from(magic, 'hex')));
  if (packer !== undefined)
    return unread(
      `is compressed with ${packer.name}, which this tool does not unpack`,
      `Unpack it first: ${packer.how}`,
    );
  const cipher = CIPHERS.find(({ begins }) => head.toString('latin1', 0, begins.length) === begins);
  if (cipher !== undefined)
    return unread(`is encrypted with ${cipher.name}`, 'Decrypt it first, then verify the result');
  if (head.toString('latin1', 0, 16) === 'SQLite format 3\0')
    return unread(
      'is an SQLite database, as k3s and rqlite use',
      "Check it with: sqlite3 <file> 'PRAGMA integrity_check'",
    );
  if (head.every((byte) => byte === 0))
    return wrong(
      `begins with ${head.length} zero bytes: space was reserved, and nothing was written`,
      'Copy or save it again',
    );
  const text = decodeText(head);
  if (text === null) return null;
  return wrong(`is ${describeText(text)}, not a snapshot: "${quoted(text)}"`, SAVE_AGAIN);
}

function unread(detail: string, fix: string): UnrecognisedFile {
  return { detail, fix, isWrong: false };
}

function wrong(detail: string, fix: string): UnrecognisedFile {
  return { detail, fix, isWrong: true };
}

export function isText(head: Buffer): boolean {
  return decodeText(head) !== null;
}

/** Decodes the bytes as text, or returns null if they are binary. An incomplete last character is ignored. */
function decodeText(head: Buffer): string | null {
  const text = new TextDecoder().decode(head, { stream: true });
  // oxlint-disable-next-line no-control-regex -- text has none of these
  return text.trim() === '' || /[\u0000-\u0008\u000e-\u001a\u001c-\u001f\ufffd]/.test(text) ? null : text;
}

function describeText(text: string): string {
  const start = text.trimStart().slice(0, 200).toLowerCase();
  if (/^(?:<!--.*?-->\s*)?<(?:!doctype html|html|head|body)/s.test(start)) return 'an HTML page';
  if (start.startsWith('<?xml') || /^<error>/.test(start)) return 'an XML answer';
  return /^[{[]/.test(start) ? 'a JSON answer' : 'text';
}

/** The start of the text on one line, without characters that could move the cursor or end the quotes. */
function quoted(text: string): string {
  const line = text.trim().replace(/\s+/g, ' ');
  const short = Array.from(line).slice(0, QUOTED_CHARACTERS).join('');
  return `${printable(short).replaceAll('"', "'")}${short.length < line.length ? '...' : ''}`;
}
