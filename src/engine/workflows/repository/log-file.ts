import fs from 'node:fs';
import path from 'node:path';
import type { EntryRange, ReplicatedEntry } from '../../model/reading.ts';
import type { LogIndex } from '../../model/raft.ts';
import { FileSource } from '../../system/file-source.ts';
import { Room } from '../../system/room.ts';
import type { LogSource, TimeMark } from '../../operations/replay/stream.ts';
import { decodeEntries, type Segment } from './segment.ts';

/** A local copy of the segments of a repository. Memory holds three numbers for each, and none of their entries. */
export class LogFile {
  private readonly file: string;
  private readonly room: Room;
  private readonly tips: LogIndex[] = [];
  private readonly timesMs: number[] = [];
  private readonly endOffsets: number[] = [];

  constructor(directory: string) {
    this.file = path.join(directory, 'log');
    this.room = new Room(directory, 'the log');
    fs.writeFileSync(this.file, '', { mode: 0o600 });
  }

  /** It is 0 while the file is empty. */
  get lastIndex(): LogIndex {
    return this.tips.at(-1) ?? 0;
  }

  /** Takes the segments in index order. */
  append({ tip, atMs }: Segment, content: Buffer): void {
    this.room.take(content.length);
    fs.appendFileSync(this.file, content);
    this.tips.push(tip.index);
    this.timesMs.push(atMs);
    this.endOffsets.push((this.endOffsets.at(-1) ?? 0) + content.length);
  }

  /** Of the segments that were stored at the same time, only the last one shows where the log ended then. */
  *marks(): Generator<TimeMark> {
    for (const [at, atMs] of this.timesMs.entries())
      if (this.timesMs[at + 1] !== atMs) yield { index: this.tips[at] ?? 0, atMs, isExact: true };
  }

  toSource(facts: Pick<LogSource, 'label' | 'commitFloor' | 'marks' | 'doubts'>): LogSource {
    return { ...facts, isAllCommitted: true, snapshots: [], ballot: null, entries: (range) => this.entries(range) };
  }

  private *entries({ from = 0, to = Infinity }: EntryRange): Generator<ReplicatedEntry> {
    using source = FileSource.open(this.file);
    // Segments overlap if a shipper has repeated an upload whose answer was lost.
    let next = from;
    for (const [at, tip] of this.tips.entries()) {
      if (tip < next) continue;
      const offset = this.endOffsets[at - 1] ?? 0;
      for (const entry of decodeEntries(source.read(offset, (this.endOffsets[at] ?? 0) - offset))) {
        if (entry.index > to) return;
        if (entry.index < next) continue;
        next = entry.index + 1;
        yield entry;
      }
    }
  }
}
