import fs from 'node:fs';
import path from 'node:path';
import { InspectorError, UnreadableError } from '../../../errors.ts';
import { finding, type Finding } from '../../../model/finding.ts';
import type { ReadOptions } from '../../../model/reading.ts';
import { type Keyring, NO_KEYS } from '../../../model/keyring.ts';
import { type HeldLock, heldLock } from '../../../system/proc.ts';
import { findNativeDir, type NativeDir } from './data-dir.ts';
import { fitFindings, logFindings } from './findings.ts';
import { readLog, type LogReading } from './log-reading.ts';
import { readSnapshots, snapshotFindings, type Lineage, type MemberSnapshot } from './snapshot-directory.ts';
import { type MemberState, readState } from './state.ts';
import type { StoredRecords } from './stored-records.ts';
import { MAX_LOCK_BYTES, parseLockRecord, type LockRecord } from '../../../system/lock-record.ts';
import { FileSource, toInode, readFileStart } from '../../../system/file-source.ts';
import { processStanding } from '../../../system/process-end.ts';
import { orElse } from '../../../system/or-else.ts';

/** Everything that was read from one member. `log` is null if its environment is unusable. */
export interface MemberParts {
  readonly place: string;
  readonly directory: NativeDir;
  readonly log: LogReading | null;
  readonly snapshots: readonly MemberSnapshot[];
  readonly state: MemberState;
  readonly running: HeldLock | null;
  readonly keys: Keyring;
  readonly findings: readonly Finding[];
}

export function areNamesKnown(log: LogReading | null): boolean {
  return log !== null && log.records.snapshots.value !== null;
}

/** Reads the state before the log, so that a running member leaves the log ahead of the state and never behind it. */
export function readNativeParts(place: string, options: ReadOptions): MemberParts {
  const directory = findNativeDir(place);
  if (directory === null) throw new UnreadableError(place, 'holds no member of raft-inspector');
  const { running, findings } = runningOn(directory);
  const { keys = NO_KEYS, depth = 'full', progress } = options;
  const state = readState(directory, depth, keys);
  let snapshots: MemberSnapshot[] | null = null;
  const newestSound = (records: StoredRecords): number => {
    snapshots ??= readSnapshots(directory, records.snapshots.value ?? [], keys, progress);
    return snapshots.find((snapshot) => snapshot.problem === null)?.position.index ?? 0;
  };
  const log = openLog(directory, keys, newestSound, findings);
  progress?.(log?.bytes ?? 0, log?.bytes ?? 0, directory.log);
  const read = snapshots ?? readSnapshots(directory, [], keys, progress);
  if (log !== null) findings.push(...logFindings(directory.log, log), ...fitFindings(directory.log, log, read));
  findings.push(
    ...snapshotFindings(directory, read, {
      areNamesKnown: areNamesKnown(log),
      lineages: listLineages(log),
      isRunning: running !== null,
    }),
    ...state.findings,
  );
  return { place, directory, log, snapshots: read, state, running, keys, findings };
}

/**
 * The member's lineage and those it was recovered from, whose snapshots are its own too. Null if its identity is lost.
 */
function listLineages(log: LogReading | null): readonly Lineage[] | null {
  const identity = log?.records.identity.value ?? null;
  return identity === null ? null : [identity, ...(log?.records.recoveries.value ?? []).map((mark) => mark.from)];
}

function openLog(
  directory: NativeDir,
  keys: Keyring,
  snapshotIndex: (records: StoredRecords) => number,
  findings: Finding[],
): LogReading | null {
  const lost = (problem: string, byteOffset: number | null): null => {
    const fix = 'Recover from another member, or bring this file back from a copy';
    findings.push(
      finding('log-unreadable', 'error', `the log cannot be read: ${problem}`, {
        file: directory.log,
        byteOffset,
        fix,
      }),
    );
    return null;
  };
  try {
    const log = readLog(directory, keys, snapshotIndex);
    if (log.survey !== null) return log;
    return lost(log.badMetas.map((meta) => meta.problem).join('; '), log.badMetas[0]?.byteOffset ?? 0);
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
    return lost(error instanceof UnreadableError ? error.problem : error.message, null);
  }
}

/**
 * Whether a member is running on these files, according to its lock file or a lock on LMDB's lock file. Only the former
 * is opened.
 */
function runningOn(directory: NativeDir): { running: HeldLock | null; findings: Finding[] } {
  const { root, log, lock } = directory;
  const record = lock === null ? null : readLock(root, lock);
  const standing = record === null ? null : processStanding(record);
  if (record !== null && standing === 'running') return { running: { pid: record.pid }, findings: [] };
  const held = heldLock(
    [log, log.replace(/data\.mdb$/, 'lock.mdb')].flatMap((name) => readInodes(path.join(root, name))),
  );
  if (held !== null || record === null || standing !== 'elsewhere') return { running: held, findings: [] };
  const message =
    `the lock file names process ${record.pid} on host ${record.host}, since ` +
    `${record.since}: whether it still runs cannot be seen from here`;
  const fix = 'Make sure that no process on that host uses this directory';
  return { running: null, findings: [finding('lock-elsewhere', 'info', message, { file: lock, fix })] };
}

function readLock(root: string, name: string): LockRecord | null {
  try {
    return parseLockRecord(readFileStart(path.join(root, name), MAX_LOCK_BYTES + 1, name));
  } catch (error) {
    // A missing or half-written lock file means that no process holds the directory.
    if (error instanceof InspectorError || error instanceof RangeError) return null;
    throw error;
  }
}

function readInodes(file: string): { inode: FileSource['inode'] }[] {
  return orElse(() => [{ inode: toInode(fs.statSync(file)) }], []);
}
