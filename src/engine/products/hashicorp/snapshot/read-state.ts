import path from 'node:path';
import { DISCARD } from '../../../formats/archives/entry.ts';
import { readGzip, readUncompressed } from '../../../formats/archives/gzip.ts';
import { readTar } from '../../../formats/archives/tar.ts';
import type { Progress } from '../../../model/reading.ts';
import { FileSource, isDirectory } from '../../../system/file-source.ts';

/** Passes the state.bin of an archive or of a snapshot directory to `write`, in chunks that are not reused. */
export async function readState(
  from: string,
  write: (chunk: Buffer) => void,
  progress: Progress | undefined,
): Promise<void> {
  const isArchive = !isDirectory(from);
  using source = FileSource.open(isArchive ? from : path.join(from, 'state.bin'), path.basename(from));
  const isPacked = isArchive && source.read(0, 1)[0] === 0x1f;
  const { chunks, position } = isPacked ? readGzip(source) : readUncompressed(source);
  const state = {
    write(chunk: Buffer): void {
      write(isPacked ? chunk : Buffer.from(chunk));
      progress?.(position(), source.size, source.name);
    },
    end(): void {},
  };
  if (isArchive) await readTar(chunks, source.name, position, ({ name }) => (name === 'state.bin' ? state : DISCARD));
  else for await (const chunk of chunks) state.write(chunk);
}
