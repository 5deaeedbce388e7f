import type { LogTail } from '../../../disk/replay.ts';
import type { ReplicatedEntry } from '../../../model/reading.ts';
import type { LogIndex } from '../../../raft/core/types.ts';
import { crc32c } from '../../../raft/native/crc32c.ts';
import { FileSource } from '../../../system/file-source.ts';
import { findDataDir } from '../disk/data-dir.ts';
import { decodeHardState } from '../disk/raft-messages.ts';
import { EntryHeader, RECORD, WalFrameReader } from '../disk/wal-frame.ts';
import type { WalSegment } from '../disk/wal-segments.ts';

/** The start of a record, and the running checksum before it. */
interface Bookmark {
  readonly seq: number;
  readonly offset: number;
  readonly crc: number;
}

type MarkedEntry = ReplicatedEntry & Bookmark;

/** Follows the log of a running member. Each read continues from a committed entry that an earlier one has found. */
export class WalTail implements LogTail {
  readonly isUnchecked = false;
  private bookmark: MarkedEntry | null = null;

  constructor(
    private readonly directory: string,
    private readonly walDir: string | undefined,
  ) {}

  *entries(from: LogIndex): Generator<ReplicatedEntry> {
    const segments = findDataDir(this.directory, this.walDir)?.segments ?? [];
    // A later record can replace an entry until a hard state shows that it is committed.
    const pending: MarkedEntry[] = [];
    for (const record of readRecords(segments, this.findStart(segments, from))) {
      if ('index' in record) {
        while ((pending.at(-1)?.index ?? 0) >= record.index) pending.pop();
        pending.push(record);
        continue;
      }
      for (const entry of pending.splice(0, pending.findLastIndex(({ index }) => index <= record.commit) + 1)) {
        if (entry.index <= from) this.bookmark = entry;
        if (entry.index >= from) yield entry;
      }
    }
    yield* pending.filter(({ index }) => index >= from);
  }

  private findStart(segments: readonly WalSegment[], from: LogIndex): Bookmark {
    const { bookmark } = this;
    if (bookmark !== null && bookmark.index <= from) {
      // The segment may have been purged, or the whole directory replaced.
      const [found] = readRecords(segments, bookmark);
      if (found !== undefined && 'index' in found && found.index === bookmark.index) return bookmark;
    }
    const first = segments.findLast(({ firstIndex }) => firstIndex <= from) ?? segments[0];
    return { seq: first?.seq ?? 0, offset: 0, crc: 0 };
  }
}

/** Ends at the first record that is incomplete or fails its checksum, because the server may be writing it. */
function* readRecords(segments: readonly WalSegment[], start: Bookmark): Generator<MarkedEntry | { commit: LogIndex }> {
  const header = new EntryHeader();
  let { seq, offset, crc } = start;
  for (const segment of segments.filter((each) => each.seq >= start.seq)) {
    if (segment.seq !== seq) return;
    using source = FileSource.open(segment.path, segment.path);
    const frame = new WalFrameReader(source);
    for (; frame.at(offset) === 'record'; offset = frame.nextOffset, crc = frame.storedCrc) {
      if (frame.type === RECORD.crc && seq === start.seq && offset === 0) continue;
      if (crc32c(frame.data, crc) !== frame.storedCrc) return;
      if (frame.type === RECORD.state) yield decodeHardState(frame.data);
      if (!header.read(frame)) continue;
      const data = Buffer.from(frame.buffer.subarray(header.dataFrom, header.dataTo));
      yield { index: header.index, term: header.term, kind: header.kind, data, seq, offset, crc };
    }
    [seq, offset] = [seq + 1, 0];
  }
}
