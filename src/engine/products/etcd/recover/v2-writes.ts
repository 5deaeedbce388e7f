import type { LogIndex } from '../../../raft/core/types.ts';
import type { MemberReading } from '../../../model/reading.ts';
import { isV2 } from '../disk/member-writes.ts';
import { decodeEtcdEntry } from '../disk/requests.ts';

const WRITES = new Set(['v2 PUT', 'v2 POST', 'v2 DELETE']);

/**
 * First entry in the range that writes a key, user or role of the v2 API; null when none does. The cluster's own writes
 * do not count.
 */
export function firstV2Write(reading: MemberReading, from: LogIndex, to: LogIndex): LogIndex | null {
  if (from > to) return null;
  for (const record of reading.records({ from, to })) {
    if (record.type !== 'entry' || record.kind !== 'command' || !isV2(record.data, 0, record.data.length)) continue;
    const { op, key } = decodeEtcdEntry(record);
    if (WRITES.has(op) && key !== null && !key.startsWith('/0')) return record.index;
  }
  return null;
}
