import fs from 'node:fs';
import type { FileSource } from '../../../system/file-source.ts';
import type { EntryRange, LogRecord, ReadOptions } from '../../../model/reading.ts';
import type { ServerStart } from './program.ts';
import { lostStableState, type StableState } from './stable-store.ts';
import type { RaftLayout } from './layout.ts';
import { CorruptDataError, UnreadableError } from '../../../errors.ts';
import type { Finding } from '../../../model/finding.ts';
import { tryReadLink } from '../../../system/proc.ts';

/** Access to an opened log. Each walk opens the files again, so nothing stays open between walks. */
export interface LogStore {
  /** The file that is appended to, relative to the member's directory. */
  newestFile: string;
  records(range: EntryRange, times: boolean): IterableIterator<LogRecord>;
}

/** What the reader of one store passes to the shared report. */
export interface StoreParts {
  /** Null when nothing of the log can be read. */
  log: LogStore | null;
  stable: StableState;
  /** Why the program would refuse to open the store, as a sentence fragment. Null if it would open it. */
  refusal: string | null;
  /** How opening these files affects the start of the server. Null if it opens them. */
  opening: ServerStart | null;
  /** The log file is missing or empty. The program creates a new one and continues from its newest snapshot. */
  isLogGone: boolean;
  /** The Bolt file with the log. Null if there is none, or it cannot be read. */
  logFile: LogFile | null;
  /** An unfinished last write was found. */
  torn: boolean;
  /** Something other than a log record is lost: a header, an index array, the segment list or pages. */
  damaged: boolean;
  /** The files that were read, for finding locks and modification times. */
  files: Pick<FileSource, 'inode' | 'mtimeMs'>[];
}

/** A store that is being read, and what has been found so far. */
export interface StoreRead {
  layout: RaftLayout;
  parts: StoreParts;
  findings: Finding[];
  options: ReadOptions;
}

export interface LogFile {
  name: string;
  size: number;
  /** Null where the file does not list its free pages. */
  freeBytes: number | null;
}

/** The initial value, before anything is read. */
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

/** Records how opening a file affects the start. A certain failure takes precedence over an unknown outcome. */
export function noteOpening(parts: StoreParts, outcome: ServerStart | null): void {
  if (parts.opening?.starts !== false) parts.opening = outcome ?? parts.opening;
}

/** The target of a dangling link, for example one to a disk that is not mounted. Null for anything else. */
export function danglingLink(file: string): string | null {
  if (fileState(file) !== 'missing') return null;
  return tryReadLink(file);
}

/** What a server would find at a path. `other` is a file with content, or something that it cannot open. */
export function fileState(file: string): 'missing' | 'empty' | 'other' {
  try {
    const stat = fs.statSync(file, { throwIfNoEntry: false });
    if (stat === undefined) return 'missing';
    return stat.isFile() && stat.size === 0 ? 'empty' : 'other';
  } catch {
    return 'other'; // a loop of links, or not permitted
  }
}

/** What is wrong with a file that cannot be read, without its name, and where. */
export function describeFailure(error: Error): { problem: string; byteOffset: number | null } {
  if (error instanceof CorruptDataError) return error;
  return { problem: error instanceof UnreadableError ? error.problem : error.message, byteOffset: null };
}
