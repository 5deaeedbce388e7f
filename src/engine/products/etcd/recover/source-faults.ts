import path from 'node:path';
import type { SourceDirectory } from '../../../disk/recovery-target.ts';
import { CorruptDataError } from '../../../errors.ts';
import type { PageFault } from '../../../formats/bbolt/check.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import type { LogIndex } from '../../../raft/core/types.ts';
import { FileSource } from '../../../system/file-source.ts';
import { EntryHeader } from '../disk/entry-header.ts';
import type { MemberParts } from '../disk/member-parts.ts';
import { SERVER_MAX_RECORD_BYTES } from '../disk/wal-frame.ts';
import { walkWal } from '../disk/wal-scan.ts';

/**
 * The page faults that do no harm. A rebuild makes the server recompute the freelist. If the db is kept as it is, a
 * wrong freelist would make the server overwrite pages that are in use.
 */
const HARMLESS: Readonly<Record<'kept' | 'rebuilt', ReadonlySet<PageFault>>> = {
  kept: new Set(['leak']),
  rebuilt: new Set(['freelist', 'free-pages', 'leak']),
};

/**
 * Why the member's db cannot be used in this way; null if it can. The whole file is read, because a server that finds a
 * bad page later crashes and loses everything that it accepted until then.
 */
export function dbFault(
  { dataDir, reading }: SourceDirectory,
  { backend }: Pick<MemberParts, 'backend'>,
  use: 'kept' | 'rebuilt',
): string | null {
  if (backend.db === null || backend.name === null || backend.problem !== null)
    return backend.problem ?? 'there is no db';
  const foreign = reading.findings.find(({ rule }) => rule === 'db-of-other-cluster');
  return foreign?.message ?? pageFault(dataDir, backend.name, use);
}

/** Checks only the pages of a db below the data directory. */
export function pageFault(dataDir: string, name: string, use: 'kept' | 'rebuilt'): string | null {
  try {
    using source = FileSource.open(path.join(dataDir, name), name);
    const bad = BoltFile.open(source)
      .checkPages()
      .find(({ fault }) => !HARMLESS[use].has(fault));
    return bad === undefined ? null : `its db is damaged (${bad.problem})`;
  } catch (error) {
    if (error instanceof CorruptDataError) return `its db is damaged (${error.problem})`;
    throw error;
  }
}

/** Since 3.5.5, etcd reads records of any size. The data does not show which 3.5 release wrote it. */
const LAST_MINOR_WITH_LIMIT = 5;

export interface OversizedEntry {
  index: LogIndex;
  bytes: number;
}

/**
 * The last entry that etcd wrote but cannot read again, if any. Releases before 3.5.5 exit with "wal: max entry size
 * limit exceeded", wherever in the log such an entry is.
 * @see etcd v3.4.23, wal/decoder.go (decodeRecord)
 */
export function lastOversized({ directory, log }: MemberParts, minor: number): OversizedEntry | null {
  if (minor > LAST_MINOR_WITH_LIMIT) return null;
  let found: OversizedEntry | null = null;
  const header = new EntryHeader();
  for (const { damage, frame } of walkWal(directory.segments, { ends: log.ends })) {
    if (damage || frame.bodyTo - frame.bodyFrom < SERVER_MAX_RECORD_BYTES || !header.read(frame)) continue;
    found = { index: header.index, bytes: header.dataTo - header.dataFrom };
  }
  return found;
}
