import crypto from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { CorruptDataError, RefusedError, UsageError } from '../../errors.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { ReadOptions } from '../../model/reading.ts';
import { scratchDirectory } from '../../sites/paths/unpack-room.ts';
import type { ReplayTarget } from '../../operations/replay/plan.ts';
import { openSnapshotSource, type SnapshotSource } from '../../operations/replay/sources.ts';
import type { LogSource } from '../../operations/replay/stream.ts';
import { readExistingCatalog } from './catalog.ts';
import type { Damage, DamagedObject } from './damage.ts';
import { decryptWith, type Transform } from './encryption.ts';
import { type Choice, chooseRestore, describePoint, nameTimeline, type Target } from './history/target.ts';
import type { Backup, Point, Catalog } from './history/types.ts';
import { LogFile } from './log-file.ts';
import type { ObjectStore } from './object-store.ts';
import { DamagedObjectError, readLog, VanishedError } from './read-log.ts';
import type { SnapshotRecord } from './record.ts';
import { parseSegment } from './segment.ts';
import { ShortfallError } from './shortfall.ts';
import { Room } from '../../system/room.ts';

export interface FetchOptions extends ReplayTarget, Target, Pick<ReadOptions, 'keys' | 'progress'> {
  /** The file with the private key. */
  readonly identity: string | undefined;
  readonly scratch?: string | undefined;
}

/** Local copies, which exist until this process ends. */
export interface FetchedBackup {
  readonly snapshot: SnapshotSource;
  /** The size and the digest of the snapshot's object. The digest is empty if its record was lost. */
  readonly stored: { readonly bytes: number; readonly sha256: string };
  /** The repository as it was before the download, and the backup that was taken from it. */
  readonly origin: { readonly catalog: Catalog; readonly backup: Backup };
  readonly shipped: LogSource;
  /** The last entry that can be restored, and until when it was the cluster's last one. */
  readonly complete: Point;
  /** The last entry that the cluster is known to have committed in this timeline. */
  readonly knownEnd: Point;
  readonly findings: readonly Finding[];
  /** The damaged objects that the download has met, and has done without. */
  readonly damage: readonly DamagedObject[];
}

/** What is damaged, or lost from the newest state if that was wanted. Null if the backup is whole. */
export function findFlaw({ damage: [damaged], complete, knownEnd, findings }: FetchedBackup, isLatest: boolean) {
  if (damaged !== undefined) return `${damaged.object} ${damaged.problem}`;
  if (!isLatest) return null;
  if (complete.index < knownEnd.index) return `entries ${complete.index + 1} to ${knownEnd.index} cannot be restored`;
  return findings.some(({ rule }) => rule === 'earlier-history') ? 'the newest timeline cannot be restored' : null;
}

/**
 * Downloads the newest snapshot that leads to the target, and the log after it. Every command that restores from a
 * repository gets its state here.
 * @throws {CorruptDataError} If no snapshot for that state is intact.
 * @throws {RefusedError} `wrong-key`, or as `chooseRestore`.
 */
export function fetchBackup(
  store: ObjectStore,
  options: FetchOptions,
  onDamage?: (error: DamagedObjectError) => void,
): Promise<FetchedBackup & { choice: Choice }> {
  const directory = makeDownloadDirectory(options);
  let held: { readonly object: string; readonly snapshot: SnapshotSource } | null = null;
  const open = async (backup: Backup) => {
    const { object, recipients } = backup.record;
    const decrypt = await decryptWith(options.identity, recipients);
    if (held?.object !== object) {
      held = null;
      held = { object, snapshot: await fetchSnapshot(store, backup, decrypt, directory, options) };
    }
    return { decrypt, snapshot: held.snapshot };
  };
  return chooseAroundDamage(
    store,
    options,
    async (choice, damage, catalog) => {
      const { backup, result, warnings } = await tryBackups(choice.backups, open, damage);
      const { end } = choice.timeline;
      return {
        choice,
        origin: { catalog, backup },
        snapshot: result.snapshot,
        stored: { bytes: backup.record.bytes, sha256: backup.record.sha256 },
        shipped: {
          ...(await fetchLog(store, backup, result.decrypt, directory, options, damage)),
          timeline: nameTimeline(catalog, backup),
        },
        complete: { index: backup.lastIndex, atMs: backup.lastMs },
        knownEnd: { index: end.index, atMs: end.atMs },
        findings: [...choice.findings, ...warnings],
        damage: Array.from(damage, ([object, problem]) => ({ object, problem })),
      };
    },
    onDamage,
  );
}

/**
 * Chooses a restore and lets `read` download it. If that meets a damaged segment, it chooses again as if the segment
 * were missing. Recorded damage does not count here, because an object may have been put back since.
 */
export async function chooseAroundDamage<T>(
  store: ObjectStore,
  target: Target,
  read: (choice: Choice, damage: Map<string, string>, catalog: Catalog) => Promise<T>,
  onDamage?: (error: DamagedObjectError) => void,
): Promise<T> {
  const damage = new Map<string, string>();
  const vanished = new Set<string>();
  for (;;) {
    const catalog = await readExistingCatalog(store, damage);
    const choice = chooseRestore(catalog, target);
    try {
      return await read(choice, damage, catalog);
    } catch (error) {
      if (!(error instanceof DamagedObjectError) || parseSegment({ name: error.object, bytes: 0 }) === null)
        throw error;
      if (damage.has(error.object) || vanished.has(error.object)) throw error;
      onDamage?.(error);
      if (error instanceof VanishedError) vanished.add(error.object);
      else damage.set(error.object, error.problem);
    }
  }
}

/**
 * Like `fetchBackup`, for the commands that end at a gap. They report a gap that damage has caused as that damage.
 * @throws {DamagedObjectError} @throws {RefusedError} `log-gap`, unless there are other logs, which the caller has to try first.
 */
export async function fetchWholeBackup(store: ObjectStore, options: FetchOptions): ReturnType<typeof fetchBackup> {
  const errors: DamagedObjectError[] = [];
  const fetched = await fetchBackup(store, options, (error) => errors.push(error)).catch((error: unknown) => {
    throw error instanceof RefusedError && error.rule === 'log-gap' ? (errors[0] ?? error) : error;
  });
  const [{ lastIndex, shippedTo }] = fetched.choice.backups;
  if (!wantsNewest(options) || options.hasOtherLogs === true) return fetched;
  if (errors[0] !== undefined && lastIndex < shippedTo) throw errors[0];
  requireNewest(fetched, lastIndex, options);
  return fetched;
}

function wantsNewest({ until, beforeMs }: Target): boolean {
  return until === undefined && beforeMs === undefined;
}

/**
 * Returns the findings of a backup, without one about entries that other logs have supplied.
 * @param reached The last entry that all sources together reach.
 * @throws {RefusedError} `log-gap`, if no target was given, and the cluster is known to have come further.
 */
export function requireNewest(
  { knownEnd, findings, origin }: Pick<FetchedBackup, 'knownEnd' | 'findings' | 'origin'>,
  reached: number,
  target: Target,
): Finding[] {
  const lost = findings.find(({ rule }) => rule === 'earlier-history' && target.timeline === undefined);
  const flags = { until: reached, timeline: nameTimeline(origin.catalog, origin.backup) };
  if (wantsNewest(target) && lost !== undefined)
    throw new ShortfallError(`the newest timeline cannot be restored: ${lost.message}`, flags);
  if (wantsNewest(target) && reached < knownEnd.index)
    throw new ShortfallError(
      `the cluster had committed up to ${describePoint(knownEnd)}, and what is left ends at entry ${reached}`,
      flags,
    );
  return findings.filter(({ rule }) => rule !== 'entries-missing');
}

/** The directory exists until this process ends. */
export function makeDownloadDirectory({ scratch = os.tmpdir() }: Pick<FetchOptions, 'scratch'>): string {
  try {
    return scratchDirectory(scratch);
  } catch (cause) {
    const problem = `cannot create a directory in ${scratch} (${(cause as NodeJS.ErrnoException).code})`;
    throw new UsageError(problem, 'Name a directory that exists and can be written with --scratch', { cause });
  }
}

/**
 * Opens the first of several equal backups whose snapshot is intact.
 * @param damage Gets the snapshots that are not. @throws {CorruptDataError} If none is.
 */
export async function tryBackups<T>(
  backups: readonly [Backup, ...Backup[]],
  open: (backup: Backup) => Promise<T>,
  damage: Map<string, string>,
) {
  const warnings: Finding[] = [];
  for (let [backup, ...others] = backups; ;) {
    try {
      return { backup, result: await open(backup), warnings };
    } catch (error) {
      const next = others.shift();
      if (!(error instanceof CorruptDataError) || next === undefined) throw error;
      if (!(error instanceof VanishedError)) damage.set(backup.record.object, error.problem);
      warnings.push(
        finding('repository-damaged', 'warn', `${error.file} ${error.problem}, so an earlier snapshot is used`),
      );
      backup = next;
    }
  }
}

/** Yields a snapshot as it is stored. @throws {CorruptDataError} At its end, if it is not the recorded one. */
export async function* readStoredSnapshot(
  store: ObjectStore,
  record: SnapshotRecord,
  { progress }: Pick<ReadOptions, 'progress'>,
) {
  const { object, bytes, sha256 } = record;
  const damaged = (problem: string, Kind = DamagedObjectError): CorruptDataError =>
    new Kind(
      store,
      object,
      problem,
      `To restore an earlier state, choose one from snapshot list --repo, and give it with --until`,
    );
  const chunks = await store.get(object);
  if (chunks === null) throw damaged('is missing', VanishedError);
  const hash = crypto.createHash('sha256');
  let done = 0;
  for await (const chunk of chunks) {
    hash.update(chunk);
    if ((done += chunk.length) > bytes) break;
    progress?.(done, bytes, object);
    yield chunk;
  }
  // A record that was rebuilt has no checksum. The snapshot has its own, which is checked when it is opened.
  if (sha256 !== '' && hash.digest('hex') !== sha256) throw damaged('does not have its recorded checksum');
}

export async function fetchSnapshot(
  store: ObjectStore,
  { record, fromMs }: Backup,
  decrypt: Transform,
  directory: string,
  options: Pick<ReadOptions, 'keys' | 'progress'>,
): Promise<SnapshotSource> {
  const file = path.join(directory, 'snapshot');
  const stored = record.recipients.length === 0 ? file : `${file}.age`;
  // The encrypted copy stays until the plain one is complete.
  new Room(directory, 'the snapshot').require(record.bytes * (stored === file ? 1 : 2));
  await fs.promises.writeFile(stored, readStoredSnapshot(store, record, options), { mode: 0o600 });
  if (stored !== file) {
    await fs.promises.writeFile(file, await decrypt(fs.createReadStream(stored)), { mode: 0o600 });
    fs.rmSync(stored);
  }
  const source = await openSnapshotSource(file, options);
  const shown = `${store.location}/${record.object}`;
  if (source.report.index !== record.index)
    throw new CorruptDataError(
      shown,
      0,
      `ends at entry ${source.report.index}, and its record says ${record.index}`,
      'Restore the file itself',
    );
  return { ...source, report: { ...source.report, path: shown, takenAt: new Date(fromMs).toISOString() } };
}

async function fetchLog(
  store: ObjectStore,
  backup: Backup,
  decrypt: Transform,
  directory: string,
  options: FetchOptions,
  damage: Damage,
): Promise<LogSource> {
  const log = new LogFile(directory);
  for await (const { segment, content } of readLog(store, backup, decrypt, options, damage)) {
    log.append(segment, content);
    options.progress?.(0, 0, `the log up to entry ${segment.tip.index} of ${backup.lastIndex}`);
  }
  return log.toSource({
    label: store.location,
    commitFloor: backup.shippedTo,
    marks: [...log.marks()],
    doubts: backup.doubts,
  });
}
