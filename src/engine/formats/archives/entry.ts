import { CorruptDataError } from '../../errors.ts';

/** An entry of a tar or zip archive. Its name and link target come from the archive and have not been checked. */
export interface ArchiveEntry {
  name: string;
  /** `special` is anything else, such as a device or a FIFO. */
  kind: 'file' | 'directory' | 'symlink' | 'hardlink' | 'special';
  /** The size in bytes, including the holes of a sparse file. */
  size: number;
  /** The modification time in milliseconds since 1970, or null if the archive has none. */
  modifiedMs: number | null;
  /** The target of a link. */
  link?: string;
}

/** Receives the content of one entry as it is read. */
export interface EntrySink {
  write(chunk: Buffer): void;
  /** Leaves a hole in a sparse file. Only a sink that is given sparse files needs it. */
  skip?(bytes: number): void;
  end(): void;
}

export const DISCARD: EntrySink = { write() {}, end() {} };

/** The archive ends too early, usually because a copy or a download was interrupted. */
export class TruncatedArchiveError extends CorruptDataError {}
