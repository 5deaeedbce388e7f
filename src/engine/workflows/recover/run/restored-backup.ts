// The facts about a restored backup that a report and the history of its repository have to give.
import fs from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { RestoredBackup, RunReport, StoredBackup } from '../../../model/run-report.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import { stateOfSnapshot } from '../../../model/state-as-of.ts';
import type { Replay } from '../../../operations/replay/plan.ts';
import type { RestoreReport } from '../../../operations/restore/restore.ts';
import { digestOfFiles, fingerprintTree, hashFile } from '../../../system/tree.ts';
import type { FetchedBackup } from '../../repository/fetch.ts';
import type { Course } from './course.ts';
import type { RunBackup, RunOptions } from './options.ts';
import { isRewind } from './target.ts';

const RECORD_MS = 5000;

/** @param file What was given to `--snapshot`, or its copy on this machine. */
export async function describeStored(
  { path, bytes, takenAt }: SnapshotFileReport,
  fetched: FetchedBackup | undefined,
  file: string,
): Promise<StoredBackup> {
  // A record that was rebuilt from the log has no checksum.
  if (fetched?.stored.sha256) return { path, takenAt, ...fetched.stored };
  const own = fetched?.snapshot.file ?? file;
  const isDirectory = fs.statSync(own).isDirectory();
  const sha256 = isDirectory ? digestOfFiles(await fingerprintTree(own)) : (await hashFile(own)).sha256;
  return { path, takenAt, bytes, sha256 };
}

/**
 * Begins to compute the digest, so that it costs a recovery no time. The result is null if there is none, which must not
 * end the recovery. A drill has a record of its own.
 */
export async function readStored(
  { backup }: Course,
  { drill, snapshot = '' }: RunOptions,
): Promise<StoredBackup | null> {
  if (backup?.snapshot == null || drill !== undefined) return null;
  return describeStored(backup.snapshot, backup.fetched, snapshot).catch(() => null);
}

export function describeRestored(
  stored: StoredBackup,
  built: RestoreReport,
  replay: Replay | undefined,
): RestoredBackup {
  const replayed = replay?.report.entries ?? 0;
  // A server that applies the log only when it starts has not told the number of its keys yet.
  const state = replayed === 0 ? built.snapshot.state : built.replay?.state;
  return { ...stored, asOf: replay?.asOf ?? stateOfSnapshot(built.snapshot), replayed, keys: state?.keys ?? null };
}

/** The cluster is back by now, so a repository that is read-only, slow or gone costs only a warning. */
export async function recordInRepository({ store, fetched }: RunBackup, report: RunReport, options: RunOptions) {
  if (store === undefined || fetched === undefined) return;
  const { recordRestore } = await import('../../repository/attempts/restore.ts');
  const isChosenPoint = isRewind(options) || options.timeline !== undefined;
  const recording = recordRestore(store, fetched, report, { tool: options.tool, isChosenPoint });
  const problem = await Promise.race([
    recording.then(
      ([first]) => first?.message ?? null,
      (error: Error) => error.message,
    ),
    delay(RECORD_MS, `${store.location} did not answer within ${RECORD_MS / 1000} s`, { ref: false }),
  ]);
  if (problem !== null) options.onWarning?.(`doctor may not count this restore as a proof of the backup: ${problem}.`);
}
