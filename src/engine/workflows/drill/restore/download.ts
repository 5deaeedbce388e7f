// Gets the backup of a restore drill, and the facts about it that an auditor asks for.
import fs from 'node:fs';
import type { DrillRestore } from '../../../model/drill-record.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import { stateOfSnapshot } from '../../../model/state-as-of.ts';
import type { Replay } from '../../../operations/replay/plan.ts';
import { requireChecksum, verifyForRestore } from '../../../operations/restore/restore.ts';
import { refuseRepositoryWithLog } from '../../../operations/replay/repository-as-source.ts';
import { withNames } from '../../../sites/paths/remote-files.ts';
import { digestOfFiles, fingerprintTree, hashFile } from '../../../system/tree.ts';
import type { RunBackup } from '../../recover/run/backup.ts';
import { readExistingCatalog } from '../../repository/catalog.ts';
import { fetchBackup, type FetchedBackup } from '../../repository/fetch.ts';
import type { ObjectStore } from '../../repository/object-store.ts';
import { drawEntry, kindOfPoint } from './point.ts';
import type { RestoreRequest } from './request.ts';

export interface Download extends RunBackup {
  readonly snapshot: SnapshotFileReport;
  readonly stored: NonNullable<DrillRestore['snapshot']>;
  /** The entry that was asked for, or drawn. */
  readonly until: number | undefined;
  /** The time up to which the backup holds every write. Null if nothing shows it. */
  readonly completeAtMs: number | null;
  /** What is damaged or lost, or null. */
  readonly flaw: string | null;
}

export async function download(request: RestoreRequest, store: ObjectStore | null, scratch: string): Promise<Download> {
  if (store !== null) return downloadFromRepository(request, store, scratch);
  const { snapshot: file = '', snapshotPlace = file, overrides = [], keys, progress } = request;
  refuseRepositoryWithLog(file);
  const snapshot = await withNames(new Map([[file, snapshotPlace]]), () =>
    verifyForRestore({ file, overrides, progress, ...(keys && { keys }) }),
  );
  const { path, bytes, takenAt } = snapshot;
  return {
    snapshot,
    stored: { path, bytes, takenAt, sha256: await digest(file) },
    until: undefined,
    completeAtMs: takenAt === null ? null : Date.parse(takenAt),
    flaw: null,
  };
}

async function downloadFromRepository(request: RestoreRequest, store: ObjectStore, scratch: string): Promise<Download> {
  const { identity, timeline, beforeMs, keys, progress, overrides = [] } = request;
  const { seed } = request.source.file;
  const isLatest = kindOfPoint(request) === 'latest';
  const timelines = isLatest ? [] : (await readExistingCatalog(store)).timelines;
  const drawnFrom = timelines.find(({ number }) => number === (timeline ?? number));
  const until = seed === undefined ? request.until : drawnFrom && drawEntry(drawnFrom, seed);
  const wanted = { identity, timeline, beforeMs, until, scratch, ...(keys && { keys }), ...(progress && { progress }) };
  const fetched = await fetchBackup(store, wanted);
  const snapshot = requireChecksum(fetched.snapshot.report, overrides);
  const used = fetched.choice.backups.find(({ record }) => snapshot.path === `${store.location}/${record.object}`);
  const { bytes, sha256 } = used?.record ?? { bytes: snapshot.bytes, sha256: '' };
  return {
    snapshot,
    fetched,
    stored: {
      path: snapshot.path,
      bytes,
      takenAt: snapshot.takenAt,
      // A record that was rebuilt from the log has no checksum.
      sha256: sha256 || (await digest(fetched.snapshot.file)),
    },
    until,
    completeAtMs: isLatest ? fetched.complete.atMs : (timelines[0]?.ranges[0]?.to.atMs ?? null),
    flaw: findFlaw(fetched, isLatest),
  };
}

function findFlaw({ damage: [damaged], complete, knownEnd, findings }: FetchedBackup, isLatest: boolean) {
  if (damaged !== undefined) return `${damaged.object} ${damaged.problem}`;
  if (!isLatest) return null;
  if (complete.index < knownEnd.index) return `entries ${complete.index + 1} to ${knownEnd.index} cannot be restored`;
  return findings.some(({ rule }) => rule === 'earlier-history') ? 'the newest timeline cannot be restored' : null;
}

async function digest(file: string): Promise<string> {
  return fs.statSync(file).isDirectory() ? digestOfFiles(await fingerprintTree(file)) : (await hashFile(file)).sha256;
}

export function describeReached({ snapshot }: Download, replay: Replay | undefined): DrillRestore['reached'] {
  const { index, time } = replay?.asOf ?? stateOfSnapshot(snapshot);
  return { index, time, replayed: replay?.report.entries ?? 0 };
}
