import type { LogPosition, MemberId } from '../../../raft/core/types.ts';
import type { StoredConfState, StoredHardState } from '../disk/raft-messages.ts';
import { RECORD } from '../disk/wal-frame.ts';
import { writeFile } from './new-file.ts';
import { encodeHardState, encodeMetadata, encodeWalSnapshot } from './raft-messages.ts';
import { WalEncoder } from './wal-encoder.ts';

/** A log in one segment, from its snapshot on. */
export interface SegmentToWrite {
  memberId: MemberId;
  clusterId: string;
  /** Snapshot records, oldest first: the server loads the newest one that it has a file of. */
  snapshots: readonly { position: LogPosition; confState: StoredConfState | null }[];
  /** Encoded raftpb.Entry messages, in order. Taken one at a time, so a log of any size will do. */
  entries: Iterable<Uint8Array>;
  hardState: StoredHardState;
}

/**
 * Writes a log of one segment, exactly as long as its records: etcd needs no preallocation (measured on 3.4 to 3.6).
 * @see etcd v3.6.14, server/storage/wal/wal.go (Create)
 */
export function writeSegment(file: string, segment: SegmentToWrite): void {
  const encoder = new WalEncoder();
  writeFile(file, (writer) => {
    writer.write(encoder.seed());
    writer.write(encoder.record(RECORD.metadata, encodeMetadata(segment.memberId, segment.clusterId)));
    for (const { position, confState } of segment.snapshots)
      writer.write(encoder.record(RECORD.snapshot, encodeWalSnapshot(position, confState)));
    for (const entry of segment.entries) writer.write(encoder.record(RECORD.entry, entry));
    writer.write(encoder.record(RECORD.state, encodeHardState(segment.hardState)));
  });
}
