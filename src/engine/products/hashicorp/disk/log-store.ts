import fs from 'node:fs';
import type { EntryRange, LogRecord } from '../../../model/reading.ts';
import type { ServerStart } from './program.ts';
import { lostStableState, type StableState } from './stable-store.ts';

/** How an opened log is walked; each walk opens the files anew, so nothing is held between walks. */
export interface LogStore {
  /** The file that takes appends, below the member's directory. */
  newestFile: string;
  records(range: EntryRange, times: boolean): IterableIterator<LogRecord>;
}

/** What a store reader hands to the common report. */
export interface StoreParts {
  /** Null when nothing of the log can be read. */
  log: LogStore | null;
  stable: StableState;
  /** Why the program would refuse to open the store, as a sentence fragment; null when it would not. */
  refusal: string | null;
  /** What the program makes of these files when it opens them; null when it opens them. */
  opening: ServerStart | null;
  /** There is no log file, or an empty one: the program makes a new one and goes on from its newest snapshot. */
  isLogGone: boolean;
  /** The Bolt file with the log; null where there is none, or it cannot be read. */
  logFile: LogFile | null;
  /** An unfinished last write was found. */
  torn: boolean;
  /** Something is lost that no log record tells (a header, an index array, the segment list, pages). */
  damaged: boolean;
  /** Files read, for locks and times: inode and modification time. */
  files: StoreFile[];
}

export interface LogFile {
  name: string;
  size: number;
  /** Null where the file does not list its free pages. */
  freeBytes: number | null;
}

export interface StoreFile {
  inode: { major: number; minor: number; number: number };
  mtimeMs: number;
}

/** Parts of which nothing is read yet. */
export function unreadParts(): StoreParts {
  return {
    log: null,
    stable: { ...lostStableState('not read'), isPending: true },
    refusal: null,
    opening: null,
    isLogGone: false,
    logFile: null,
    torn: false,
    damaged: false,
    files: [],
  };
}

/** Notes what opening a file does to the start: that the server ends outweighs that it is not known. */
export function noteOpening(parts: StoreParts, outcome: ServerStart | null): void {
  if (parts.opening?.starts !== false) parts.opening = outcome ?? parts.opening;
}

/** Where a link leads that leads to nothing, as one to a disk that is not mounted; null for no such link. */
export function danglingLink(file: string): string | null {
  if (fileState(file) !== 'missing') return null;
  try {
    return fs.readlinkSync(file);
  } catch {
    return null; // no link
  }
}

/** Whether a server would find no file there, an empty one, or something else: content, or what it cannot open. */
export function fileState(file: string): 'missing' | 'empty' | 'other' {
  try {
    const stat = fs.statSync(file, { throwIfNoEntry: false });
    if (stat === undefined) return 'missing';
    return stat.isFile() && stat.size === 0 ? 'empty' : 'other';
  } catch {
    return 'other'; // a loop of links, or not permitted
  }
}
