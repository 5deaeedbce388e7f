import crypto from 'node:crypto';
import path from 'node:path';
import { RefusedError } from '../errors.ts';
import { type FileOps, REAL_FILES, type FileFacts, waitBeforeMs } from './file-ops.ts';
import { isNotData } from './not-data.ts';
import { partialOf } from './partial-file.ts';
import { sleep } from './wait.ts';

const CHUNK_BYTES = 1 << 20;
/** A data directory has dozens of files, so a directory with more than this is something else. */
const MAX_FILES = 100_000;

/** A file and its digest. `path` is relative to the root, and separated by `/`. */
export interface TreeFile {
  readonly path: string;
  readonly bytes: number;
  readonly sha256: string;
}

/** A file or directory. `path` is relative to the root. */
export interface TreeName {
  readonly path: string;
  readonly facts: FileFacts;
}

/** Reports how many bytes of the total are done. */
export type FileProgress = (done: number, total: number, what: string) => void;

/**
 * Lists every file and directory below `root`, sorted, with each directory before its content. Sockets, pipes and
 * devices are left out, because a server creates them again. So are `lost+found` and the work directory of a recovery.
 * @throws {RefusedError} `symlink`, because the target of a link cannot be swapped safely.
 */
export function listTree(root: string, ops: FileOps = REAL_FILES): TreeName[] {
  const found: TreeName[] = [];
  const walk = (below: string): void => {
    for (const name of ops.list(path.join(root, below))) {
      if (isNotData(name)) continue;
      const at = below === '' ? name : `${below}/${name}`;
      const facts = ops.facts(path.join(root, at));
      if (facts === null) continue; // It was removed in the meantime.
      if (facts.kind === 'link')
        throw new RefusedError(
          'symlink',
          `${path.join(root, at)} is a symbolic link`,
          'Use the directory it points to, or a copy made with cp -rL: links cannot be replaced safely',
        );
      if (facts.kind === 'other') continue;
      found.push({ path: at, facts });
      if (found.length > MAX_FILES)
        throw new RefusedError(
          'too-many-files',
          `${root} holds more than ${MAX_FILES} files`,
          'Give the data directory of one member',
        );
      if (facts.kind === 'directory') walk(at);
    }
  };
  walk('');
  return found;
}

/** Like `listTree`, but lists only regular files. */
export function listFiles(root: string, ops: FileOps = REAL_FILES): TreeName[] {
  return listTree(root, ops).filter((entry) => entry.facts.kind === 'file');
}

/**
 * Returns the SHA-256 of a file in lower-case hex, and the number of bytes read. It holds one chunk in memory, and lets
 * timers and signal handlers run between chunks. A file that has not changed since it was last hashed is not read
 * again. For a partial file, it returns the fingerprint that takes the place of the digest.
 */
export async function hashFile(
  file: string,
  ops: FileOps = REAL_FILES,
  onBytes?: (bytes: number) => void,
): Promise<{ sha256: string; bytes: number }> {
  const partial = partialOf(file);
  if (partial !== null) return { sha256: partial.fingerprint(file), bytes: ops.facts(file)?.bytes ?? 0 };
  const before = ops.digests === undefined ? null : ops.facts(file);
  const known = before === null ? null : (ops.digests?.find(before) ?? null);
  if (before !== null && known !== null) {
    onBytes?.(before.bytes);
    return { sha256: known, bytes: before.bytes };
  }
  const waitMs = before === null ? 0 : waitBeforeMs(before, Date.now());
  if (waitMs > 0) await sleep(waitMs);
  const startedAtMs = Date.now();
  const hash = crypto.createHash('sha256');
  const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
  const fd = ops.open(file, 'read');
  let bytes = 0;
  try {
    for (;;) {
      const read = ops.read(fd, buffer, bytes);
      hash.update(buffer.subarray(0, read));
      bytes += read;
      onBytes?.(read);
      if (read < buffer.length) break;
      await new Promise((resolve) => setImmediate(resolve));
    }
  } finally {
    ops.close(fd);
  }
  const sha256 = hash.digest('hex');
  if (before !== null) ops.digests?.learn(before, ops.facts(file), startedAtMs, sha256);
  return { sha256, bytes };
}

/**
 * Every plain file below `root` with its digest, sorted by path.
 * @throws {RefusedError} `symlink` when a link is among them.
 */
export async function fingerprintTree(
  root: string,
  options: { ops?: FileOps; progress?: FileProgress | undefined } = {},
): Promise<TreeFile[]> {
  const { ops = REAL_FILES, progress } = options;
  const files = listFiles(root, ops);
  const total = files.reduce((sum, file) => sum + file.facts.bytes, 0);
  let done = 0;
  const found: TreeFile[] = [];
  for (const file of files) {
    const { sha256, bytes } = await hashFile(path.join(root, file.path), ops, (read) => {
      done += read;
      progress?.(done, total, file.path);
    });
    found.push({ path: file.path, bytes, sha256 });
  }
  return found.sort((a, b) => (a.path < b.path ? -1 : 1));
}

/** One digest for the names and contents of these files. */
export function digestOfFiles(files: readonly TreeFile[]): string {
  return crypto.hash('sha256', files.map((file) => `${file.sha256}  ${file.path}\n`).join(''));
}

/** Describes the differences between two lists of files. */
export function differences(
  expected: readonly TreeFile[],
  found: readonly TreeFile[],
): { path: string; what: string }[] {
  const before = new Map(expected.map((file) => [file.path, file]));
  const after = new Map(found.map((file) => [file.path, file]));
  const rows: { path: string; what: string }[] = [];
  for (const file of expected) {
    const now = after.get(file.path);
    if (now === undefined) rows.push({ path: file.path, what: 'is gone' });
    else if (now.bytes !== file.bytes)
      rows.push({ path: file.path, what: `has ${now.bytes} bytes, not ${file.bytes}` });
    else if (now.sha256 !== file.sha256) rows.push({ path: file.path, what: 'has other content' });
  }
  for (const file of found) if (!before.has(file.path)) rows.push({ path: file.path, what: 'is new' });
  return rows;
}
