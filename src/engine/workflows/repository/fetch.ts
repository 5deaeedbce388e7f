import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import { CorruptDataError, RefusedError } from '../../errors.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { showTime } from '../../model/measure-words.ts';
import type { ReadOptions } from '../../model/reading.ts';
import { scratchDirectory } from '../../places/unpack-room.ts';
import { FileSource } from '../../system/file-source.ts';
import { inParallel } from '../../system/parallel.ts';
import type { ReplayTarget } from '../replay/plan.ts';
import { openSnapshotSource, type SnapshotSource } from '../replay/sources.ts';
import type { LogSource, TimeMark } from '../replay/stream.ts';
import { type Backup, listSegments, readExistingCatalog, REQUESTS_AT_ONCE, type SnapshotRecord } from './catalog.ts';
import { decryptWith, type Transform, transformBytes } from './encryption.ts';
import { type ObjectStore, readObject } from './object-store.ts';
import { decodeEntries, MAX_SEGMENT_BYTES, nameSegment, type Segment } from './segment.ts';

export interface FetchOptions extends ReplayTarget, Pick<ReadOptions, 'keys' | 'progress'> {
  /** The file with the private key. */
  readonly identity: string | undefined;
  readonly scratch?: string | undefined;
  /** A damaged segment then counts as a gap, which those logs may fill. */
  readonly hasOtherLogs?: boolean;
}

/** Local copies, which exist until this process ends. */
export interface FetchedBackup {
  readonly snapshot: SnapshotSource;
  readonly shipped: LogSource;
  readonly findings: readonly Finding[];
}

/**
 * Downloads the newest snapshot that leads to the target, and the log after it.
 * @throws {CorruptDataError} If a needed object is damaged. @throws {RefusedError} `wrong-key`, `snapshot-too-late`.
 */
export async function fetchBackup(store: ObjectStore, options: FetchOptions): Promise<FetchedBackup> {
  const catalog = await readExistingCatalog(store);
  const [best, ...older] = chooseBackups(catalog.backups, options);
  if (best === undefined) {
    const oldest = catalog.backups.at(-1)?.record;
    throw new RefusedError(
      'snapshot-too-late',
      `the oldest snapshot in ${store.location} is from ${showTime(oldest?.takenAt ?? 0, 'up')}, at entry ${oldest?.index}`,
      'snapshot list --repo shows what can be restored',
    );
  }
  const directory = scratchDirectory(options.scratch);
  const findings = catalog.findings.map((each): Finding => ({ ...each, severity: 'warn' }));
  const [newest = best] = chooseBackups(catalog.backups, {});
  if (options.until !== undefined && newest.lastIndex < best.lastIndex) {
    const message = `entry ${options.until} is taken from a history that ended at ${showTime(best.lastMs)}, before the cluster was restored`;
    findings.push(finding('earlier-history', 'warn', message, { fix: 'snapshot list --repo shows the ranges' }));
  }
  // An earlier snapshot of the same history leads to the same state.
  const equals = older.filter(
    ({ history, lastIndex }) => history !== null && history === best.history && lastIndex >= best.lastIndex,
  );
  for (let backup = best; ;) {
    const decrypt = await decryptWith(options.identity, backup.record.recipients);
    const snapshot = await fetchSnapshot(store, backup.record, decrypt, directory, options).catch((error: unknown) => {
      if (!(error instanceof CorruptDataError) || equals.length === 0) throw error;
      findings.push(
        finding('repository-damaged', 'warn', `${error.file} ${error.problem}, so an earlier snapshot is used`),
      );
      return null;
    });
    if (snapshot !== null)
      return { snapshot, findings, shipped: await fetchLog(store, backup, decrypt, directory, options) };
    backup = equals.shift() as Backup;
  }
}

/** The best first. An index can occur in several histories, of which the newest counts. */
export function chooseBackups(backups: readonly Backup[], { until, beforeMs = Infinity }: ReplayTarget): Backup[] {
  const early = backups.filter(
    ({ record }) => record.index <= (until ?? Infinity) && Date.parse(record.takenAt) < beforeMs,
  );
  const [newest] = early;
  // The log of an older snapshot may go on beyond a newer one that is not known to belong to it.
  const goesFurther = ({ lastMs, shippedTo }: Backup): boolean =>
    newest?.history === null && lastMs > newest.lastMs && shippedTo > newest.lastIndex;
  const best = early.find(until === undefined ? goesFurther : ({ shippedTo }) => shippedTo >= until) ?? newest;
  return best === undefined ? [] : [best, ...early.filter((backup) => backup !== best)];
}

/** Yields a snapshot as it is stored. @throws {CorruptDataError} At its end, if it is not the recorded one. */
export async function* readStoredSnapshot(
  store: ObjectStore,
  record: SnapshotRecord,
  { progress }: Pick<ReadOptions, 'progress'>,
) {
  const { object, bytes, sha256, takenAt } = record;
  const damaged = (problem: string): CorruptDataError =>
    new CorruptDataError(
      `${store.location}/${object}`,
      0,
      problem,
      `To restore an earlier state, give --before ${takenAt}`,
    );
  const chunks = await store.get(object);
  if (chunks === null) throw damaged('is missing');
  const hash = crypto.createHash('sha256');
  let done = 0;
  for await (const chunk of chunks) {
    hash.update(chunk);
    if ((done += chunk.length) > bytes) break;
    progress?.(done, bytes, object);
    yield chunk;
  }
  if (hash.digest('hex') !== sha256) throw damaged('does not have its recorded checksum');
}

export async function fetchSnapshot(
  store: ObjectStore,
  record: SnapshotRecord,
  decrypt: Transform,
  directory: string,
  options: Pick<ReadOptions, 'keys' | 'progress'>,
): Promise<SnapshotSource> {
  const file = path.join(directory, 'snapshot');
  const stored = record.recipients.length === 0 ? file : `${file}.age`;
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
  return { ...source, report: { ...source.report, path: shown, takenAt: record.takenAt } };
}

/**
 * Returns the encoded entries, or without `decrypt` only checks the object.
 * @throws {CorruptDataError}
 */
export async function readSegment(store: ObjectStore, segment: Segment, decrypt: Transform | null): Promise<Buffer> {
  const stored = await readObject(store, segment.name, MAX_SEGMENT_BYTES);
  const damaged = (problem: string): CorruptDataError =>
    new CorruptDataError(
      `${store.location}/${segment.name}`,
      0,
      problem,
      `To restore what comes before it, give --until ${segment.first - 1}`,
    );
  if (stored === null) throw damaged('is missing');
  if (!segment.name.startsWith(nameSegment(segment, stored))) throw damaged('does not have the checksum in its name');
  if (decrypt === null) return stored;
  const packed = await transformBytes(decrypt, stored);
  try {
    const content = zlib.gunzipSync(packed, { maxOutputLength: MAX_SEGMENT_BYTES });
    const indexes = Array.from(decodeEntries(content), ({ index }) => index);
    if (indexes.at(-1) === segment.tip.index && indexes.every((index, at) => index === segment.first + at))
      return content;
  } catch {
    throw damaged('cannot be decoded');
  }
  throw damaged('does not hold the entries in its name');
}

async function fetchLog(
  store: ObjectStore,
  backup: Backup,
  decrypt: Transform,
  directory: string,
  options: FetchOptions,
): Promise<LogSource> {
  const { until = Infinity, beforeMs = Infinity, progress } = options;
  async function* needed(): AsyncGenerator<Segment> {
    if (backup.history === null) return;
    // After an outage, all segments of the backlog have the same time, and their entries may be much older.
    let lateMs = Infinity;
    for await (const segment of listSegments(store, backup.history, backup.listAfter)) {
      if (segment.atMs > lateMs) return;
      if (segment.atMs >= beforeMs) lateMs = segment.atMs;
      if (segment.tip.index > backup.record.index) yield segment;
      if (segment.tip.index > until || segment.tip.index >= backup.shippedTo) return;
    }
  }
  const read = async (segment: Segment) => ({
    segment,
    content: await readSegment(store, segment, decrypt).catch((error: unknown) => {
      // The entries after the target are only shown.
      if (error instanceof CorruptDataError && (segment.first > until || options.hasOtherLogs === true))
        return Buffer.alloc(0);
      throw error;
    }),
  });
  const file = path.join(directory, 'log');
  fs.writeFileSync(file, '', { mode: 0o600 });
  const parts: (TimeMark & { offset: number; bytes: number })[] = [];
  let offset = 0;
  for await (const { segment, content } of inParallel(needed(), REQUESTS_AT_ONCE, read)) {
    fs.appendFileSync(file, content);
    parts.push({ index: segment.tip.index, atMs: segment.atMs, isExact: true, offset, bytes: content.length });
    offset += content.length;
    progress?.(0, 0, `the log up to entry ${segment.tip.index} of ${backup.lastIndex}`);
  }
  return {
    label: store.location,
    commitFloor: backup.shippedTo,
    isAllCommitted: true,
    snapshots: [],
    ballot: null,
    marks: parts.filter(({ atMs }, at) => parts[at + 1]?.atMs !== atMs),
    *entries({ from = 0, to = Infinity }) {
      using source = FileSource.open(file);
      // Segments overlap if a shipper has repeated an upload whose answer was lost.
      let next = from;
      for (const part of parts)
        for (const entry of part.index < next ? [] : decodeEntries(source.read(part.offset, part.bytes))) {
          if (entry.index > to) return;
          if (entry.index < next) continue;
          next = entry.index + 1;
          yield entry;
        }
    },
  };
}
