import fs from 'node:fs';
import path from 'node:path';
import { blankReport, CheckList, concluded, type Verified } from '../../disk/snapshots/check-list.ts';
import type { SnapshotOrigin } from '../../disk/snapshots/origin.ts';
import type { SnapshotLocation, VerifyOptions } from '../../disk/snapshots/reader.ts';
import { CorruptDataError, UnknownStoreError, UnreadableError, UsageError } from '../../errors.ts';
import { type Packing, unpack, type UnpackDirectory } from '../../formats/archives/unpack.ts';
import type { Finding } from '../../model/finding.ts';
import { describeIncrements, sumIncrements, warnOfIncrements } from '../../model/increments.ts';
import type { SnapshotFileReport } from '../../model/snapshot-file.ts';
import { openInsideArchive } from '../../sites/paths/archive.ts';
import { FileSource, isDirectory, isFile } from '../../system/file-source.ts';
import { orElse } from '../../system/or-else.ts';
import { permissionError, readPermitted } from '../../system/permission.ts';
import { recordedAge } from './age.ts';
import { skippedFiles, SnapshotFinder } from './find.ts';
import { describeUnrecognised } from './stranger.ts';

/** Backups are often compressed twice, by different programs. More layers than this suggest a decompression bomb. */
export const MAX_LAYERS = 3;

/** A file with such a name is meant to be in a format that is known, so any other content is damage. */
const SNAPSHOT_NAME = /\.(?:snap|db)(?:\.(?:gz|gzip|zip|tgz|tar))*$/i;

export interface Verification {
  reports: SnapshotFileReport[];
  findings: Finding[];
  /** By the path of the report. Complete only with `readsOrigin`. */
  origins?: ReadonlyMap<string, SnapshotOrigin>;
}

type Context = VerifyOptions & {
  readonly finder: SnapshotFinder;
  /** The number of archives around the file. */
  readonly layer: number;
  /** Set for a file beside others that is not named like a backup. If it is an archive of other things, it is skipped. */
  readonly mayBeOther?: boolean;
};

/**
 * Verifies a snapshot file, a snapshot directory, or all snapshots in a directory (a data directory, its `snapshots`,
 * or a folder of backups). The format of a file is told from its content. Nothing is written, except with `makeRoom`.
 * @throws {UnreadableError} When the path does not exist or cannot be opened.
 * @throws {UnknownStoreError} When a directory holds no snapshot.
 */
export async function verifySnapshotPath(target: string, options: VerifyOptions = {}): Promise<Verification> {
  using unpacked = options.makeRoom === undefined ? null : await openInsideArchive(target);
  if (unpacked !== null) return withPaths(await verifySnapshotPath(unpacked.path, options), unpacked.path, target);
  const finder = await SnapshotFinder.load(options);
  const findings: Finding[] = [];
  checkReadable(target);
  const locations = isDirectory(target)
    ? readPermitted(() => finder.findInDirectory(target, findings))
    : [{ path: target, name: path.basename(target) }];
  if (locations.length === 0 && findings.length === 0) throw noSnapshot(target);
  const reports: SnapshotFileReport[] = [];
  const others: string[] = [];
  const origins = new Map<string, SnapshotOrigin>();
  for (const location of locations) {
    const mayBeOther = locations.length > 1 && !finder.isNamedAsBackup(path.basename(location.name));
    const found = await verifyLocation(location, locations.length > 1, { ...options, finder, layer: 0, mayBeOther });
    if (found.length === 0) others.push(location.name);
    for (const snapshot of found) {
      const { increment } = snapshot.report;
      if (increment !== undefined && options.listsIncrements !== true) {
        if (locations.length > 1) continue;
        throw new UsageError(
          `${target} is no snapshot. It holds only ${describeIncrements(increment)}`,
          `Name the full snapshot before it. To apply the later changes too, use ${increment.restoreWith}`,
        );
      }
      reports.push(withFileTime(snapshot.report, location.path));
      origins.set(snapshot.report.path, snapshot.origin ?? {});
      findings.push(...snapshot.findings);
    }
  }
  if (others.length > 0 && reports.length === 0) throw noSnapshot(target);
  if (others.length > 0) findings.push(skippedFiles(others));
  return { reports, findings, origins };
}

/** One note for a listing: on the incremental backups in it, or else on those after its newest snapshot. */
export function noteIncrements(reports: readonly SnapshotFileReport[]): Finding[] {
  const listed = sumIncrements(reports.flatMap(({ increment }) => increment ?? []));
  const [newest] = reports.toSorted((a, b) => (b.state?.revision ?? 0) - (a.state?.revision ?? 0));
  return warnOfIncrements(listed ?? newest?.leftOut, 'a restore by this tool does not apply');
}

function noSnapshot(target: string): UnknownStoreError {
  return new UnknownStoreError(
    `${target}: holds no snapshot`,
    'Name a snapshot file, a snapshots directory, or a data directory; etcd takes one with `etcdctl snapshot save`',
  );
}

/** Replaces the path of a temporary copy with the path that the operator gave. */
function withPaths(verification: Verification, copy: string, given: string): Verification {
  const { reports, findings, origins = new Map<string, SnapshotOrigin>() } = verification;
  const shown = (file: string): string => path.join(given, path.relative(copy, file));
  return {
    reports: reports.map((report) => ({ ...report, path: shown(report.path) })),
    findings,
    origins: new Map([...origins].map(([file, origin]) => [shown(file), origin])),
  };
}

function withFileTime(report: SnapshotFileReport, file: string): SnapshotFileReport {
  if (recordedAge(report, Date.now()) !== null) return report;
  const fileTime = orElse(() => fs.statSync(file).mtime.toISOString(), undefined);
  return fileTime === undefined ? report : { ...report, fileTime };
}

/** An unreadable directory must not pass for an empty one. */
function checkReadable(target: string): void {
  if (!isDirectory(target)) return;
  try {
    fs.accessSync(target, fs.constants.R_OK | fs.constants.X_OK);
  } catch (cause) {
    throw permissionError(target, cause);
  }
}

async function verifyLocation(location: SnapshotLocation, isOneOfMany: boolean, context: Context): Promise<Verified[]> {
  const { path: file, name, verifyDirectory } = location;
  if (verifyDirectory !== undefined) return [verifyDirectory(file, name, context)];
  try {
    using source = FileSource.open(file, name);
    const found = await verifyFile(source, file, context);
    return found.map((verified) => withLeftOut(verified, file, context));
  } catch (error) {
    // One unreadable file in a directory must not hide the others.
    if (!(error instanceof UnreadableError) || !(isOneOfMany || isFile(file))) throw error;
    const list = new CheckList(name);
    list.fail('readable', error.problem, null, { fix: error.hint });
    return [concluded(blankReport(file, context.finder.formatByName(name), 0), list)];
  }
}

function withLeftOut(verified: Verified, file: string, { finder }: Context): Verified {
  const { report } = verified;
  const [leftOut] = finder.readers.flatMap(({ findIncrements }) => findIncrements?.(file, report) ?? []);
  return leftOut === undefined ? verified : { ...verified, report: { ...report, leftOut } };
}

async function verifyFile(source: FileSource, file: string, context: Context): Promise<Verified[]> {
  const { signature, type, packed } = context.finder.identify(source);
  if (type !== null) return [await type.verify(source, file, context)];
  if (packed === null) return [await verifyUnrecognised(source, file, signature === 'bolt', context)];
  const { packing } = packed;
  const inside = packing === 'raft-archive' ? [] : await verifyPacked(source, file, packing, context);
  if (packing !== 'raft-archive' && inside.length === 0) return [];
  // A tar.gz without a snapshot in it may be a snapshot archive that was tampered with. Its checks say what is wrong.
  const isSnapshotItself =
    packing === 'raft-archive' ||
    (packing === 'tar.gz' && (context.makeRoom === undefined || inside.every(({ report }) => isNoSnapshot(report))));
  const [verifyArchive] = context.finder.readers.flatMap((reader) => reader.verifyArchive ?? []);
  return isSnapshotItself && verifyArchive !== undefined ? [await verifyArchive(source, file, context)] : inside;
}

function isNoSnapshot({ checks }: SnapshotFileReport): boolean {
  return checks.some(({ name, ok }) => ok === false && ['packed', 'format'].includes(name));
}

async function verifyUnrecognised(
  source: FileSource,
  file: string,
  isBolt: boolean,
  context: Context,
): Promise<Verified> {
  const list = new CheckList(source.name);
  if (isBolt) {
    list.unknown('format', 'is a bbolt database of another program', 'Name the file that the backup wrote');
    return concluded(blankReport(file, 'unknown', source.size), list);
  }
  const named = context.finder.matchName(source.name);
  const other = source.size === 0 ? null : describeUnrecognised(source);
  if (source.size === 0) list.fail('format', 'is empty, 0 bytes: the backup wrote nothing', 0);
  else if (other?.isWrong === true) list.fail('format', other.detail, 0, { fix: other.fix });
  else if (other !== null) list.unknown('format', other.detail, other.fix);
  else if (named?.match === 'certain') return named.type.verify(source, file, context);
  else if (SNAPSHOT_NAME.test(source.name)) list.fail('format', 'begins like no snapshot this tool knows', 0);
  else list.unknown('format', 'is in no format that this tool knows', 'Check it with the program that wrote it');
  return concluded(blankReport(file, named?.type.format ?? 'unknown', source.size), list);
}

/** Unpacks a file and verifies each snapshot in it. */
async function verifyPacked(source: FileSource, file: string, packing: Packing, context: Context): Promise<Verified[]> {
  const { finder, layer, makeRoom } = context;
  const list = new CheckList(source.name);
  const conclude = (format = 'unknown'): Verified[] => [concluded(blankReport(file, format, source.size), list)];
  if (makeRoom === undefined) {
    list.unknown('packed', `is packed (${packing})`, 'Unpack it first');
    return conclude();
  }
  if (layer >= MAX_LAYERS) {
    list.fail('packed', `is packed more than ${MAX_LAYERS} times`, 0);
    return conclude();
  }
  let room: UnpackDirectory;
  try {
    room = await unpack(source, packing, makeRoom);
  } catch (error) {
    if (error instanceof CorruptDataError) list.fail('packed', error.problem, error.byteOffset);
    else if (error instanceof UnreadableError) list.unknown('packed', error.problem, error.hint);
    else throw error;
    return conclude(finder.formatByName(source.name.replace(/\.(?:gz|gzip|zip)$/i, '')));
  }
  using unpacked = room;
  if (context.mayBeOther === true && ['zip', 'tar', 'tar.gz'].includes(packing) && !finder.holdsSnapshot(unpacked))
    return [];
  const findings: Finding[] = [];
  const locations = finder.findInArchive(unpacked, findings);
  if (locations.length === 0) {
    const names = unpacked.files.slice(0, 5).map((name) => JSON.stringify(name.slice(0, 80)));
    list.fail('packed', names.length === 0 ? 'holds no file' : `holds no snapshot, but ${names.join(', ')}`, 0);
    return conclude();
  }
  const isOnly = unpacked.files.length === 1;
  const detail = `${packing}: ${source.size} bytes, ${unpacked.bytes} unpacked`;
  const all: Verified[] = [];
  for (const location of locations) {
    const name = isOnly ? source.name : `${source.name}/${location.name}`;
    const shown = isOnly ? { path: file, bytes: source.size } : { path: path.join(file, location.name) };
    for (const verified of await verifyLocation({ ...location, name }, true, {
      ...context,
      layer: layer + 1,
      mayBeOther: false,
    }))
      all.push(markAsPacked(verified, shown, detail));
  }
  all[0]?.findings.push(...findings.map((finding) => ({ ...finding, file: source.name })));
  return all;
}

/** Makes a result refer to the archive that the operator named, and not to the unpacked copy. */
function markAsPacked(
  { report, findings, ...rest }: Verified,
  shown: Partial<SnapshotFileReport>,
  detail: string,
): Verified {
  return {
    ...rest,
    report: { ...report, ...shown, checks: [{ name: 'packed', ok: true, detail }, ...report.checks] },
    findings: findings.map((finding) =>
      finding.byteOffset === null
        ? finding
        : { ...finding, message: `${finding.message} (byte ${finding.byteOffset} of what it unpacks to)` },
    ),
  };
}
