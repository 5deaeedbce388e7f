import { UnreadableError } from '../../../errors.ts';
import type { MemberReading, ReadOptions, StoreReader } from '../../../model/reading.ts';
import { pendingBackend, readBackend } from './backend.ts';
import { findDataDir } from './data-dir.ts';
import { type Differences, findDifferences, NO_DIFFERENCES } from './db-against-log.ts';
import { readAcross, readLog, readRecords } from './log-reading.ts';
import { assemble, holdsEverything, provenCommitIndex } from './report.ts';
import { mayBeAheadOfLog, type MemberParts } from './member-parts.ts';
import {
  assumeMemberWrites,
  assumeSnapshotRecords,
  wantLogEnds,
  wantLogFrom,
  wantWhatMatters,
} from './partial-reading.ts';
import { readSnapDirectory, usableSnaps } from './snap-file.ts';
import { readBroken } from './wal-broken.ts';
import { FileSource } from '../../../system/file-source.ts';

/** Reads etcd 3.3 to 3.7: a data directory, a separate WAL directory, or a single file from one. */
export const etcdReader: StoreReader = {
  store: 'etcd',
  detect: detectEtcd,
  read: readMember,
};

function readMember(place: string, options: ReadOptions): MemberReading {
  const parts = readParts(place, options);
  const { directory, log } = parts;
  const { report, findings, configurations } = assemble(parts);
  return {
    report,
    findings,
    configurations,
    records: (range) => readRecords(directory.segments, log.survey, log.ends, range),
    ...(mayBeAheadOfLog(parts) && { mayBeAheadOfLog: true }),
    ...(log.survey.cutCommands !== null && { cutCommands: log.survey.cutCommands }),
    ...(log.survey.gap !== null && { wantLogFrom: (index) => wantLogFrom(log.survey, index) }),
  };
}

/**
 * Reads all parts of a member without judging them. The db is read before the log, so that a running server leaves the
 * log ahead of the db and never behind it.
 * @throws {UnreadableError} When nothing at all can be read.
 */
export function readParts(place: string, options: ReadOptions): MemberParts {
  const directory = findDataDir(place, options.walDir);
  if (!directory)
    throw new UnreadableError(
      place,
      'holds no files of an etcd member',
      'Name the data directory, a WAL directory, one .wal file or a db',
    );
  wantLogEnds(directory.segments);
  let backend = readBackend(directory.db, options);
  const snaps = readSnapDirectory(directory);
  const log = readLog(directory.segments, backend.db?.consistentIndex ?? 0, options.progress);
  const { survey } = log;
  assumeSnapshotRecords(survey, snaps);
  const usable = usableSnaps(snaps, survey.snapshots, survey.provenCommit);
  const newest = usable[0];
  if (newest && newest.position.index > (backend.db?.consistentIndex ?? 0)) {
    const pending = pendingBackend(directory, newest.position.index);
    if (pending) backend = readBackend(pending, options);
  }
  if (directory.segments.length === 0 && !backend.db && snaps.length === 0) {
    throw new UnreadableError(
      place,
      backend.name === null ? 'holds neither a log nor a db' : (backend.problem ?? 'nothing in it can be read'),
    );
  }
  assumeMemberWrites(survey, backend.db);
  const broken = readBroken(directory.segments, survey.run.termRuns, provenCommitIndex({ backend, usable, log }));
  const isSound = backend.problem === null && backend.findings.every(({ severity }) => severity !== 'error');
  const across = readAcross(directory.segments, log, isSound ? backend.db : null);
  const parts = { place, directory, backend, snaps, usable, log, across, broken, ...NO_DIFFERENCES };
  wantWhatMatters(parts);
  return isSound ? { ...parts, ...compareWithLog(parts) } : parts;
}

function compareWithLog(parts: MemberParts): Differences {
  const { directory, backend, log } = parts;
  const { db } = backend;
  const applied = db?.consistentIndex ?? 0;
  if (db?.faults == null || db.revision === null || directory.db?.name !== backend.name) return NO_DIFFERENCES;
  if (applied > log.survey.run.last) return NO_DIFFERENCES;
  const from = Math.max(log.survey.report(1).firstIndex, log.survey.forcedCutEnd + 1);
  if (from > applied) return NO_DIFFERENCES;
  const records = { [Symbol.iterator]: () => readRecords(directory.segments, log.survey, log.ends, { from }) };
  return findDifferences(directory.db, db, records, from === 1 && holdsEverything(parts));
}

const BOLT_MAGIC = 0xed0cdaed;

/** Recognises an etcd member by the names of its files, and a single db also by the magic number of bbolt. */
function detectEtcd(place: string, options: ReadOptions): boolean {
  try {
    const found = findDataDir(place, options.walDir);
    if (!found) return false;
    return found.shape !== 'db' || !found.db || hasBoltMagic(found.db.path);
  } catch {
    return false;
  }
}

function hasBoltMagic(file: string): boolean {
  using source = FileSource.open(file);
  return [0, 4096, 16384, 65536].some((page) => {
    const bytes = source.read(page + 16, 4);
    return bytes.length === 4 && (bytes.readUInt32LE() === BOLT_MAGIC || bytes.readUInt32BE() === BOLT_MAGIC);
  });
}
