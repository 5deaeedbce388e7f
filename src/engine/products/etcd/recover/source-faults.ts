import path from 'node:path';
import type { SourceDirectory } from '../../../disk/recovery-target.ts';
import { CorruptDataError } from '../../../errors.ts';
import type { PageFault } from '../../../formats/bbolt/check.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import type { LogIndex } from '../../../raft/core/types.ts';
import { FileSource } from '../../../system/file-source.ts';
import { EntryHeader } from '../disk/entry-header.ts';
import type { MemberParts } from '../disk/member-parts.ts';
import { RECORD, SERVER_MAX_RECORD_BYTES } from '../disk/wal-frame.ts';
import { walkWal } from '../disk/wal-scan.ts';

/**
 * What does no harm. A rebuild marks the freelist as not kept, so that it is worked out anew; a server that goes on
 * with a wrong one writes over pages in use.
 */
const HARMLESS: Readonly<Record<'kept' | 'rebuilt', ReadonlySet<PageFault>>> = {
  kept: new Set(['leak']),
  rebuilt: new Set(['freelist', 'free-pages', 'leak']),
};

/**
 * Why the db of a member cannot be kept as it is, or not even be built around; null when it can. Reads the whole file:
 * a server that comes upon a bad page later dies with everything that it took in until then.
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

/** The same of any db below the data directory, by its pages alone. */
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

/** From 3.5.5 on etcd reads records of any size; the release within 3.5 is not told by the data. */
const LAST_MINOR_WITH_LIMIT = 5;

export interface OversizedEntry {
  index: LogIndex;
  bytes: number;
}

/**
 * The last entry whose record etcd wrote and will not read again: releases before 3.5.5 end with "wal: max entry size
 * limit exceeded", wherever in the log it is. Null where there is none, or the version has no such limit.
 * @see etcd v3.4.23, wal/decoder.go (decodeRecord)
 */
export function lastOversized({ directory, log }: MemberParts, minor: number): OversizedEntry | null {
  if (minor > LAST_MINOR_WITH_LIMIT) return null;
  let found: OversizedEntry | null = null;
  const header = new EntryHeader();
  for (const { damage, frame } of walkWal(directory.segments, { ends: log.ends })) {
    if (damage || frame.type !== RECORD.entry || frame.bodyTo - frame.bodyFrom < SERVER_MAX_RECORD_BYTES) continue;
    if (header.decode(frame.buffer, frame.dataFrom, frame.dataTo) !== undefined) continue;
    found = { index: header.index, bytes: header.dataTo - header.dataFrom };
  }
  return found;
}
