import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { cannotWrite, linkNew, syncDirectory } from '../../system/new-file.ts';
import { SnapshotFinder } from './find.ts';

interface SavedFile {
  readonly path: string;
  readonly bytes: number;
  readonly sha256: string;
}

/**
 * Writes a stream to a new file atomically, and never overwrites one. The data goes to a temporary file next to it,
 * which is synced, checked and then linked into place.
 * @param check Checks the finished file before it gets its name, and throws if it is wrong.
 * @throws {UsageError} When the file exists, or the directory cannot be written.
 */
export async function saveStream(
  file: string,
  chunks: AsyncIterable<Uint8Array>,
  check: (aside: string) => Promise<void>,
  progress?: (bytes: number) => void,
): Promise<SavedFile> {
  if (fs.existsSync(file)) throw cannotWrite(file, { code: 'EEXIST' });
  const directory = path.dirname(file);
  const aside = path.join(directory, `.${path.basename(file)}.${process.pid}.part`);
  try {
    const digest = crypto.createHash('sha256');
    let bytes = 0;
    const handle = await fs.promises.open(aside, 'wx', 0o600).catch((cause: unknown) => {
      throw cannotWrite(file, cause);
    });
    try {
      for await (const chunk of chunks) {
        await handle.writeFile(chunk);
        digest.update(chunk);
        bytes += chunk.length;
        progress?.(bytes);
      }
      await handle.sync();
    } finally {
      await handle.close();
    }
    await check(aside);
    linkNew(aside, file);
    syncDirectory(directory);
    return { path: file, bytes, sha256: digest.digest('hex') };
  } finally {
    fs.rmSync(aside, { force: true });
  }
}

/** Records the time in a snapshot that is being downloaded, if its format has no time of its own. */
export async function withTime(chunks: AsyncIterable<Uint8Array>, takenAt: Date): Promise<AsyncIterable<Uint8Array>> {
  const { readers } = await SnapshotFinder.load();
  return readers.reduce((stream, { addTime }) => addTime?.(stream, takenAt) ?? stream, chunks);
}
