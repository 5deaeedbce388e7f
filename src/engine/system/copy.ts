import { syncPath } from './durable.ts';
import { type FileOps, REAL_FILES, type FileFacts } from './file-ops.ts';
import { copyPartial, partialOf } from './partial-file.ts';

const CHUNK_BYTES = 1 << 20;
const HOLE_BYTES = 4096;
const ZEROS = Buffer.alloc(HOLE_BYTES);

/**
 * Makes an independent copy of a file. Blocks are shared if the file system can do that. Otherwise runs of zeros become
 * holes, so that a preallocated segment of 64 MiB takes only the space of its content. The mode and mtime are kept, and
 * so is the owner if this user may set it. The copy is synced, but its directory is not.
 */
export async function copyFile(from: string, to: string, ops: FileOps = REAL_FILES): Promise<void> {
  const facts = ops.facts(from);
  const partial = partialOf(from);
  if (partial !== null) copyPartial(from, partial, to);
  if (partial !== null || ops.clone(from, to)) {
    setMetadata(to, facts, ops);
    syncPath(ops, to);
    return;
  }
  const source = ops.open(from, 'read');
  let bytes = 0;
  try {
    const target = ops.open(to, 'create', 0o600);
    try {
      const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
      for (;;) {
        const chunk = buffer.subarray(0, ops.read(source, buffer, bytes));
        writeSparse(ops, target, chunk, bytes);
        bytes += chunk.length;
        if (chunk.length < buffer.length) break;
        await new Promise((resolve) => setImmediate(resolve));
      }
      ops.truncate(target, bytes);
    } finally {
      ops.close(target);
    }
  } finally {
    ops.close(source);
  }
  setMetadata(to, facts, ops);
  syncPath(ops, to);
}

/** Sets the mode, owner and mtime of a file or directory. */
export function setMetadata(
  file: string,
  facts: Pick<FileFacts, 'mode' | 'uid' | 'gid' | 'mtimeNs'> | null,
  ops: FileOps = REAL_FILES,
): void {
  if (facts === null) return;
  keepOwner(file, facts, ops);
  const now = ops.facts(file);
  if (now !== null && now.mtimeNs !== facts.mtimeNs) ops.setModified(file, facts.mtimeNs);
}

/** Sets the owner and then the mode, because changing the owner clears bits of the mode. */
export function keepOwner(
  file: string,
  facts: Pick<FileFacts, 'mode' | 'uid' | 'gid'>,
  ops: FileOps = REAL_FILES,
): void {
  const now = ops.facts(file);
  if (now === null) return;
  if (now.uid !== facts.uid || now.gid !== facts.gid) {
    try {
      ops.setOwner(file, facts.uid, facts.gid);
    } catch (error) {
      // Only root can change the owner. As with cp, any other user owns the files that they create.
      if ((error as NodeJS.ErrnoException).code !== 'EPERM') throw error;
    }
  }
  if (ops.facts(file)?.mode !== facts.mode) ops.setMode(file, facts.mode);
}

/** Writes a chunk of a new file, and leaves out pieces of 4 KiB that hold only zeros. */
export function writeSparse(ops: FileOps, fd: number, chunk: Buffer, position: number): void {
  let from = -1;
  const flush = (to: number): void => {
    if (from >= 0) ops.write(fd, chunk.subarray(from, to), position + from);
    from = -1;
  };
  for (let at = 0; at < chunk.length; at += HOLE_BYTES) {
    const piece = chunk.subarray(at, at + HOLE_BYTES);
    if (piece.equals(piece.length === HOLE_BYTES ? ZEROS : ZEROS.subarray(0, piece.length))) flush(at);
    else if (from < 0) from = at;
  }
  flush(chunk.length);
}
