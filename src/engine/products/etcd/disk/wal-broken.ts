import type { LogIndex, Term } from '../../../model/raft.ts';
import { finding, type Finding } from '../../../model/finding.ts';
import type { TermRun } from '../../../model/member-report.ts';
import { EntryHeader } from './wal-frame.ts';
import { walkWal } from './wal-scan.ts';
import { listBroken, type WalSegment } from './wal-segments.ts';

/** The content of a copy that etcd made of a segment before truncating it. */
export interface BrokenCopy {
  name: string;
  /** Intact entries above the commit floor that the log itself lacks. Null if there are none. */
  later: { first: LogIndex; last: LogIndex; term: Term } | null;
  /** Why it could not be read to its end, or null. */
  problem: string | null;
}

/**
 * etcd keeps at most one copy per segment and rarely truncates a log. If there are more copies, the newest are read.
 */
const COPIES_READ = 16;

/**
 * Reads the copies next to the log. etcd truncates its log at what it considers an unfinished write, and drops
 * everything after it, acknowledged or not. A copy is never deleted, so only its entries above `floor` still matter.
 * @see etcd v3.6.14, server/storage/wal/repair.go, and isTornEntry in decoder.go
 */
export function readBroken(segments: readonly WalSegment[], runs: readonly TermRun[], floor: LogIndex): BrokenCopy[] {
  return listBroken(segments)
    .slice(-COPIES_READ)
    .map((copy) => readCopy(copy, runs, floor));
}

function readCopy(copy: WalSegment, runs: readonly TermRun[], floor: LogIndex): BrokenCopy {
  const result: BrokenCopy = { name: copy.name, later: null, problem: null };
  const header = new EntryHeader();
  for (const { damage, frame } of walkWal([copy])) {
    if (damage?.kind === 'unreadable') result.problem = damage.reason;
    if (damage || !header.read(frame)) continue;
    const { index, term } = header;
    // An entry replaces all entries from its index on.
    if (result.later && index <= result.later.last)
      result.later = index > result.later.first ? { ...result.later, last: index - 1 } : null;
    if (index <= floor || termIn(runs, index) === term) continue;
    result.later = { first: result.later?.first ?? index, last: index, term };
  }
  return result;
}

function termIn(runs: readonly TermRun[], index: LogIndex): Term | null {
  let [low, high] = [0, runs.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((runs[middle] as TermRun).last < index) low = middle + 1;
    else high = middle;
  }
  const run = runs[low];
  return run && run.first <= index ? run.term : null;
}

/** Warns that the entries which this log lost may have been acknowledged. */
export function brokenFindings(copies: readonly BrokenCopy[]): Finding[] {
  return copies.map(({ name, later, problem }) => {
    const cut = 'etcd once truncated its own log and kept the original file';
    if (later) {
      const range = later.first === later.last ? `entry ${later.first}` : `entries ${later.first}-${later.last}`;
      const fix =
        'Keep the file. This member may have acknowledged them before it lost them, ' +
        'so it does not count for the proof: read the other disks too. ' +
        'To list the entries, give the file to inspect log';
      return finding(
        'wal-repaired',
        'warn',
        `${cut}: ${range} ${later.first === later.last ? 'is' : 'are'} whole in it (up to ` +
          `${later.term}/${later.last}), and not in the log`,
        { file: name, fix },
      );
    }
    if (problem !== null)
      return finding('wal-repaired', 'warn', `${cut}; what was cut off is not known: ${problem}`, {
        file: name,
        fix: 'Keep the file, and read the other disks too',
      });
    return finding('wal-repaired', 'info', `${cut}: nothing whole in it is missing from the log`, { file: name });
  });
}
