import fs from 'node:fs';
import path from 'node:path';
import { InspectorError, UnknownStoreError, UnreadableError } from '../../errors.ts';
import type { Finding } from '../../model/finding.ts';
import type { SnapshotFileReport } from '../../model/snapshot-file.ts';
import { FileSource, isDirectory, isFile } from '../../system/file-source.ts';
import { openInsideArchive } from '../../places/archive.ts';
import { permissionError } from '../../system/permission.ts';
import { readPermitted } from '../../disk/permission.ts';
import type { VerifyOptions } from '../../disk/snapshots/options.ts';
import { verifyArchive } from '../../products/hashicorp/snapshot/archive.ts';
import { blankReport, CheckList, concluded, type Verified } from '../../disk/snapshots/check-list.ts';
import { verifyEtcdDbFile } from '../../products/etcd/snapshot/db-file.ts';
import { verifyEtcdSnap } from '../../products/etcd/snapshot/snap.ts';
import { verifyFileSnapshot } from '../../products/hashicorp/snapshot/file-snapshot.ts';
import { verifyNativeSnapshot } from '../../products/embedded/snapshot.ts';
import { findSnapshots, type Place } from './places.ts';
import { boltOwner } from './bolt-owner.ts';
import type { SnapshotOrigin } from '../../disk/snapshots/origin.ts';
import { verifyPacked } from './packed.ts';
import { packingOf } from '../../formats/archives/packing.ts';
import { verifyRqliteSnapshot } from '../../products/hashicorp/snapshot/rqlite.ts';
import { detectFormat, formatByName, type Signature } from '../../formats/archives/signature.ts';
import { describeStranger } from './stranger.ts';
import { verifyVaultState } from '../../products/hashicorp/snapshot/vault-state.ts';
import { commandText } from '../../model/command.ts';

export type { VerifyOptions } from '../../disk/snapshots/options.ts';

export interface Verification {
  reports: SnapshotFileReport[];
  findings: Finding[];
  /** By the path of the report; complete only with `readsOrigin`. */
  origins?: ReadonlyMap<string, SnapshotOrigin>;
}

/**
 * Verifies a snapshot file, a snapshot directory, or all snapshots a directory holds (a data directory, its
 * `snapshots`, a folder of files). What a file is, its content says, not its name. Nothing is written or unpacked.
 * @throws {UnreadableError} When the path does not exist or cannot be opened.
 * @throws {UnknownStoreError} When a directory holds no snapshot.
 */
export async function verifySnapshotPath(target: string, options: VerifyOptions = {}): Promise<Verification> {
  using unpacked = options.makeRoom === undefined ? null : await openInsideArchive(target);
  if (unpacked !== null) return withPaths(await verifySnapshotPath(unpacked.path, options), unpacked.path, target);
  const findings: Finding[] = [];
  checkReadable(target);
  const places = isDirectory(target)
    ? readPermitted(() => findSnapshots(target, findings))
    : [{ kind: 'file', path: target, name: path.basename(target) } as Place];
  if (places.length === 0 && findings.length === 0) {
    throw new UnknownStoreError(
      `${target}: holds no snapshot`,
      'Name a snapshot file, a snapshots directory, or a data directory; etcd takes one with `etcdctl snapshot save`',
    );
  }
  const reports: SnapshotFileReport[] = [];
  const origins = new Map<string, SnapshotOrigin>();
  for (const place of places) {
    const verified = await verifyPlace(place, places.length > 1, options);
    for (const snapshot of verified) {
      reports.push(withFileTime(snapshot.report, place));
      origins.set(snapshot.report.path, snapshot.origin ?? {});
      findings.push(...snapshot.findings);
    }
  }
  return { reports, findings, origins };
}

/** Replaces the path of a temporary copy with the path that the operator gave. */
function withPaths(
  { reports, findings, origins = new Map() }: Verification,
  copy: string,
  given: string,
): Verification {
  const shown = (file: string): string => path.join(given, path.relative(copy, file));
  return {
    reports: reports.map((report) => ({ ...report, path: shown(report.path) })),
    findings,
    origins: new Map([...origins].map(([file, origin]) => [shown(file), origin])),
  };
}

function withFileTime(report: SnapshotFileReport, place: Place): SnapshotFileReport {
  if (report.takenAt !== null || report.verdict === 'bad') return report;
  const fileTime = fs.statSync(place.path, { throwIfNoEntry: false })?.mtime.toISOString();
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

async function verifyPlace(place: Place, isOneOfMany: boolean, options: VerifyOptions, layer = 0): Promise<Verified[]> {
  if (place.kind === 'directory') return [verifyFileSnapshot(place.path, place.name, options)];
  if (place.kind === 'rqlite') return [verifyRqliteSnapshot(place.path, place.name)];
  try {
    using source = FileSource.open(place.path, place.name);
    const format = detectFormat(source);
    const packing = packingOf(source, format)?.packing ?? null;
    if (packing === null) return [await verifyFile(source, place.path, format, options)];
    if (packing === 'raft-archive' || (packing === 'tar.gz' && options.makeRoom === undefined))
      return [await verifyArchive(source, place.path, options)];
    const inside = await verifyPacked(source, place.path, packing, layer, options.makeRoom, (place, next) =>
      verifyPlace(place, true, options, next),
    );
    // An archive of files that are not snapshots may be a snapshot's own that was tampered with: its rules say what
    // is wrong.
    const isOwn = packing === 'tar.gz' && inside.every((verified) => isNoSnapshot(verified.report));
    return isOwn ? [await verifyArchive(source, place.path, options)] : inside;
  } catch (error) {
    // One unreadable file of a directory must not hide the others.
    if (!(error instanceof UnreadableError) || !(isOneOfMany || isFile(place.path))) throw error;
    return [unreadable(place, error)];
  }
}

function isNoSnapshot({ checks }: SnapshotFileReport): boolean {
  return checks.some(({ name, ok }) => ok === false && ['packed', 'format'].includes(name));
}

async function verifyFile(
  source: FileSource,
  target: string,
  format: Signature,
  options: VerifyOptions,
): Promise<Verified> {
  switch (format) {
    case 'bolt':
      return verifyBolt(source, target, options);
    case 'etcd-snap':
      return verifyEtcdSnap(source, target, options);
    case 'native':
      return verifyNativeSnapshot(source, target, options);
    default:
      return unknownFile(source, target, options);
  }
}

function verifyBolt(source: FileSource, target: string, options: VerifyOptions): Verified {
  const owner = boltOwner(source);
  if (owner === 'etcd') return verifyEtcdDbFile(source, target, options);
  if (owner === 'vault') return verifyVaultState(source, target);
  const list = new CheckList(source.name);
  if (owner === 'raft-log')
    list.unknown('format', "is a server's Raft log, not a snapshot", `Read it with: ${commandText('inspect member')}`);
  else list.unknown('format', 'is a bbolt database of another program', 'Name the file that the backup wrote');
  return concluded(blankReport(target, 'unknown', source.size), list);
}

function unknownFile(source: FileSource, target: string, options: VerifyOptions): Verified | Promise<Verified> {
  const byName = formatByName(source.name);
  const list = new CheckList(source.name);
  if (source.size === 0) {
    list.fail('format', 'is empty, 0 bytes: the backup wrote nothing', 0);
    return concluded(blankReport(target, byName, 0), list);
  }
  const stranger = describeStranger(source);
  if (stranger === null && byName === 'native') return verifyNativeSnapshot(source, target, options);
  if (stranger === null && byName === 'etcd-snap') return verifyEtcdSnap(source, target, options);
  if (stranger === null) list.fail('format', 'begins like no snapshot this tool knows', 0);
  else if (stranger.isWrong) list.fail('format', stranger.detail, 0, { fix: stranger.fix });
  else list.unknown('format', stranger.detail, stranger.fix);
  return concluded(blankReport(target, byName, source.size), list);
}

function unreadable(place: Place, error: InspectorError): Verified {
  const list = new CheckList(place.name);
  list.fail('readable', error instanceof UnreadableError ? error.problem : error.message, null, { fix: error.hint });
  return concluded(blankReport(place.path, formatByName(place.name), 0), list);
}
