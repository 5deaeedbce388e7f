// Gets the backup of a restore drill, and the facts about it that an auditor asks for.
import type { DrillRestore } from '../../../model/drill-record.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import { stateOfSnapshot } from '../../../model/state-as-of.ts';
import type { Replay } from '../../../operations/replay/plan.ts';
import { requireChecksum, verifyForRestore } from '../../../operations/restore/restore.ts';
import { refuseRepositoryWithLog } from '../../../operations/replay/repository-as-source.ts';
import { fetchCopy, withNames } from '../../../sites/paths/remote-files.ts';
import { parseHostPath } from '../../../sites/paths/host-path.ts';
import { untilAborted } from '../../../system/wait.ts';
import { describeStored } from '../../recover/run/restored-backup.ts';
import type { RunBackup } from '../../recover/run/options.ts';
import { readExistingCatalog } from '../../repository/catalog.ts';
import { fetchBackup, findFlaw } from '../../repository/fetch.ts';
import type { ObjectStore } from '../../repository/object-store.ts';
import { drawEntry, kindOfPoint } from './point.ts';
import type { RestoreRequest } from './request.ts';

export interface Download extends RunBackup {
  readonly snapshot: SnapshotFileReport;
  readonly stored: NonNullable<DrillRestore['snapshot']>;
  /** The file of `--snapshot` on this machine. */
  readonly file?: string;
  /** The entry that was asked for, or drawn. */
  readonly until: number | undefined;
  /** The time up to which the backup holds every write. Null if nothing shows it. */
  readonly completeAtMs: number | null;
  /** What is damaged or lost, or null. */
  readonly flaw: string | null;
}

export function download(request: RestoreRequest, store: ObjectStore | null): Promise<Download> {
  return untilAborted(store === null ? downloadFile(request) : downloadFromRepository(request, store), request.signal);
}

async function downloadFile({
  snapshot: place = '',
  overrides = [],
  keys,
  progress,
}: RestoreRequest): Promise<Download> {
  const remote = parseHostPath(place);
  const file = remote === null ? place : await fetchCopy(remote);
  refuseRepositoryWithLog(file);
  const snapshot = await withNames(new Map([[file, place]]), () =>
    verifyForRestore({ file, overrides, progress, ...(keys && { keys }) }),
  );
  const { takenAt } = snapshot;
  return {
    snapshot,
    file,
    stored: await describeStored(snapshot, undefined, file),
    until: undefined,
    completeAtMs: takenAt === null || snapshot.isUnconfirmed ? null : Date.parse(takenAt),
    flaw: null,
  };
}

async function downloadFromRepository(request: RestoreRequest, store: ObjectStore): Promise<Download> {
  const { identity, timeline, scratch, beforeMs, keys, progress, overrides = [] } = request;
  const { seed } = request.source.file;
  const isLatest = kindOfPoint(request) === 'latest';
  const timelines = isLatest ? [] : (await readExistingCatalog(store)).timelines;
  const drawnFrom = timelines.find(({ number }) => number === (timeline ?? number));
  const until = seed === undefined ? request.until : drawnFrom && drawEntry(drawnFrom, seed);
  const wanted = { identity, timeline, beforeMs, until, scratch, ...(keys && { keys }), ...(progress && { progress }) };
  const fetched = await fetchBackup(store, wanted);
  const snapshot = requireChecksum(fetched.snapshot.report, overrides);
  return {
    snapshot,
    fetched,
    stored: await describeStored(snapshot, fetched, ''),
    until,
    completeAtMs: isLatest ? fetched.complete.atMs : (timelines[0]?.ranges[0]?.to.atMs ?? null),
    flaw: findFlaw(fetched, isLatest),
  };
}

export function describeReached({ snapshot }: Download, replay: Replay | undefined): DrillRestore['reached'] {
  const { index, time, bound } = replay?.asOf ?? stateOfSnapshot(snapshot);
  return { index, time, bound, replayed: replay?.report.entries ?? 0 };
}
