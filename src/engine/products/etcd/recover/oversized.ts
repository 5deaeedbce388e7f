import type { LogIndex } from '../../../raft/core/types.ts';
import { EntryHeader } from '../disk/entry-header.ts';
import type { MemberParts } from '../disk/member-parts.ts';
import { RECORD, SERVER_MAX_RECORD_BYTES } from '../disk/wal-frame.ts';
import { walkWal } from '../disk/wal-scan.ts';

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
