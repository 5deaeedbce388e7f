import path from 'node:path';
import { CorruptDataError, InspectorError, UnreadableError } from '../../../../errors.ts';
import { finding, type Finding } from '../../../../model/finding.ts';
import type { ReadOptions, StoreReader } from '../../../../model/reading.ts';
import { BoltFile } from '../../../../formats/bbolt/file.ts';
import { FileSource, isDirectory } from '../../../../system/file-source.ts';
import { boltFindings } from '../bolt-findings.ts';
import { findLayout, type RaftLayout } from '../layout.ts';
import { danglingLink, fileState, noteOpening, unreadParts, type LogStore, type StoreParts } from '../log-store.ts';
import { readMember } from '../member-report.ts';
import type { ServerStart } from '../program.ts';
import { lostStableState, readStableState, type StableState } from '../stable-store.ts';
import { BoltLog, LOGS_BUCKET, lostCommit } from './bolt-log.ts';
import { BadMetasError } from '../../../../formats/bbolt/meta.ts';

const STABLE_BUCKET = 'conf';

/** hashicorp/raft with raft-boltdb v1 or v2: one Bolt file, or one each for log and stable store. */
export const raftBoltdbReader: StoreReader = {
  store: 'raft-boltdb',
  detect: (place) => findLayout(place)?.store === 'raft-boltdb',
  read(place, options) {
    const layout = findLayout(place);
    if (layout?.store !== 'raft-boltdb') throw new UnreadableError(place, 'holds no raft-boltdb store');
    const findings: Finding[] = [];
    return readMember(layout, readParts(layout, findings, options), findings, options);
  },
};

function readParts(layout: RaftLayout, findings: Finding[], options: ReadOptions): StoreParts {
  const parts = unreadParts();
  const files = [...new Set([layout.log, layout.stable])];
  for (const file of files) {
    try {
      if (isGone(layout)) return withoutLog(layout, parts);
      readFile(layout, file, parts, findings, options);
    } catch (error) {
      if (!(error instanceof InspectorError)) throw error;
      lostFile(layout, file, error, parts, findings);
    }
  }
  return parts;
}

/** Bolt creates a new database if the file is missing or empty. For other services, the file's name is unknown. */
function isGone({ program, root, log }: RaftLayout): boolean {
  if (program === 'hashicorp/raft') return false;
  return fileState(path.join(root, log)) !== 'other';
}

function withoutLog({ root, log }: RaftLayout, parts: StoreParts): StoreParts {
  // Bolt creates the file at the target of the link, if that directory exists.
  const target = danglingLink(path.join(root, log));
  if (target !== null && !isDirectory(path.dirname(path.resolve(root, path.dirname(log), target))))
    noteOpening(parts, { starts: false, says: 'no such file or directory', isReported: true });
  const stable = { ...lostStableState('not read'), problem: null };
  const none: LogStore = { newestFile: log, records: () => [].values() };
  return Object.assign(parts, { log: none, stable, isLogGone: true, damaged: true });
}

function readFile(
  layout: RaftLayout,
  file: string,
  parts: StoreParts,
  findings: Finding[],
  options: ReadOptions,
): void {
  using source = FileSource.open(path.join(layout.root, file), file);
  parts.files.push(source);
  const bolt = BoltFile.open(source);
  const state = boltFindings(source, bolt, options, findings);
  parts.torn ||= state.torn;
  parts.damaged ||= state.damaged;
  noteOpening(parts, state.opening);
  if (file === layout.stable) parts.stable = readStable(bolt);
  if (file !== layout.log) return;
  if (bolt.bucket(LOGS_BUCKET) === null) throw new CorruptDataError(file, 0, 'it has no bucket logs');
  const lost = lostCommit(source, bolt);
  findings.push(...lost);
  parts.damaged ||= lost.length > 0;
  parts.log = new BoltLog(layout.root, file);
  parts.logFile = { name: file, size: source.size, freeBytes: state.freeBytes };
  noteSecondHalf(bolt, layout, findings);
}

function readStable(bolt: BoltFile): StableState {
  try {
    return readStableState(bolt.bucket(STABLE_BUCKET), 'big-endian');
  } catch (error) {
    if (error instanceof InspectorError) return lostStableState(error.message);
    throw error;
  }
}

/** Both files of a split layout hold both buckets; only one of each may be filled. */
function noteSecondHalf(bolt: BoltFile, layout: RaftLayout, findings: Finding[]): void {
  if (layout.log === layout.stable || !bolt.bucket(STABLE_BUCKET)?.firstKey()) return;
  findings.push(
    finding(
      'two-stable-stores',
      'warn',
      `${layout.log} holds a term and vote as well; those in ${layout.stable} were read`,
      { file: layout.log, namesPlace: true },
    ),
  );
}

function lostFile(
  layout: RaftLayout,
  file: string,
  error: InspectorError,
  parts: StoreParts,
  findings: Finding[],
): void {
  const byteOffset = error instanceof CorruptDataError ? error.byteOffset : null;
  const problem = error instanceof CorruptDataError || error instanceof UnreadableError ? error.problem : error.message;
  parts.damaged = true;
  noteOpening(parts, startOutcome(path.join(layout.root, file), error));
  if (file === layout.stable && parts.stable.isPending === true) parts.stable = lostStableState(problem);
  if (file === layout.log) parts.log = null;
  parts.refusal ??= `${file} cannot be opened: ${problem}`;
  const what = file === layout.log ? 'the log' : 'term and vote';
  findings.push(
    finding('store-unreadable', 'error', `${what} cannot be read: ${problem}`, {
      file,
      byteOffset,
      fix: 'Recover from another member, or bring this file back from a copy',
    }),
  );
}

/** How an unreadable file affects the start. Null for an empty file, which Bolt turns into a new database. */
function startOutcome(file: string, error: InspectorError): ServerStart | null {
  if (isDirectory(file)) return { starts: false, says: 'is a directory' };
  if (fileState(file) === 'empty') return null;
  return { starts: error instanceof CorruptDataError ? false : null, says: openingMessage(error) };
}

/** The message of boltdb if both meta pages are bad (boltdb 1.3.1 db.go `validate`). */
function openingMessage(error: InspectorError): string | null {
  if (!(error instanceof BadMetasError)) return null;
  return error.faults.includes('magic')
    ? 'invalid database'
    : error.faults.includes('checksum')
      ? 'checksum error'
      : null;
}
