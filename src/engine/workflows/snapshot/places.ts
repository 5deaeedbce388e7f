import path from 'node:path';
import { UnreadableError } from '../../errors.ts';
import { finding, type Finding } from '../../model/finding.ts';
import { FileSource, isDirectory, isFile, listDirectory } from '../../system/file-source.ts';
import { findLayout } from '../../products/hashicorp/disk/layout.ts';
import { packingOf } from '../../formats/archives/packing.ts';
import { isRqliteSnapshot } from '../../products/hashicorp/snapshot/rqlite.ts';
import { detectFormat, formatByName } from '../../formats/archives/signature.ts';
import { isText } from './stranger.ts';

/**
 * Where a snapshot lies: one file, or a directory as hashicorp/raft or rqlite keeps it. `name` is its path below what
 * was asked for.
 */
export interface Place {
  kind: 'file' | 'directory' | 'rqlite';
  path: string;
  name: string;
}

const MAX_PLACES = 1000;
const SNAPSHOT_NAME = /^\d{1,15}-\d{1,15}-\d{1,15}$/;
/**
 * Where programs keep snapshots below their data directory: Sider and others, Consul, Nomad, rqlite from 8 on; k3s and
 * RKE2 keep etcd's there, as loose files.
 */
const SNAPSHOT_FOLDERS = [
  'snapshots',
  'raft/snapshots',
  'server/raft/snapshots',
  'wsnapshots',
  'rsnapshots',
  'db/snapshots',
  'server/db/snapshots',
];
/** Where etcd keeps its .snap files, below the data directory or inside it. */
const ETCD_FOLDERS = ['member/snap', 'data/member/snap', 'snap', '.'];

/** All snapshots of a directory, newest first where raft has an order. Unfinished ones become findings. */
export function findSnapshots(directory: string, findings: Finding[]): Place[] {
  const own = findServerSnapshots(directory, findings);
  if (own.length > 0) return own;
  for (const folder of ['.', ...SNAPSHOT_FOLDERS]) {
    const names = listDirectory(path.join(directory, folder));
    const files = looseFiles(
      directory,
      names.map((name) => below(folder, name)),
      findings,
    );
    if (files.length > 0) return files;
  }
  return [];
}

/** Those that lie where a server put them. */
export function findServerSnapshots(directory: string, findings: Finding[]): Place[] {
  if (isFile(path.join(directory, 'meta.json')))
    return [directoryPlace(directory, path.basename(path.resolve(directory)))];
  const vault = vaultPlace(directory, findings);
  if (vault !== null) return [vault];
  for (const folder of ['.', ...SNAPSHOT_FOLDERS]) {
    const places = snapshotDirectories(directory, folder, findings);
    if (places.length > 0) return places;
  }
  for (const etcd of ETCD_FOLDERS) {
    const snaps = etcdSnaps(directory, etcd);
    if (snaps.length > 0) return snaps;
  }
  return [];
}

function directoryPlace(directory: string, name: string): Place {
  return { kind: isRqliteSnapshot(directory) ? 'rqlite' : 'directory', path: directory, name };
}

/**
 * Vault has one state file instead of snapshots; what lies in raft/snapshots it has taken in already (vault
 * physical/raft/snapshot.go).
 */
function vaultPlace(directory: string, findings: Finding[]): Place | null {
  const layout = findLayout(directory);
  if (layout?.vault == null) return null;
  for (const id of listDirectory(path.join(layout.root, layout.snapshots.directory)))
    findings.push(leftByVault(`${layout.snapshots.directory}/${id}`));
  return { kind: 'file', path: path.join(layout.root, layout.vault), name: layout.vault };
}

function leftByVault(name: string): Finding {
  const message = `${name} was received from the leader and moved into vault.db; Vault removes the rest at its next start`;
  return finding('snapshot-taken-in', 'info', message, { file: name });
}

function below(folder: string, name: string): string {
  return folder === '.' ? name : `${folder}/${name}`;
}

function snapshotDirectories(directory: string, folder: string, findings: Finding[]): Place[] {
  const places: Place[] = [];
  const others: Finding[] = [];
  for (const id of listDirectory(path.join(directory, folder)).slice(0, MAX_PLACES)) {
    const [at, name] = [path.join(directory, folder, id), below(folder, id)];
    if (formatByName(id) === 'native' && isFile(at)) places.push({ kind: 'file', path: at, name });
    if (!isDirectory(at)) continue;
    const hasName = SNAPSHOT_NAME.test(id);
    if (id.endsWith('.tmp') && SNAPSHOT_NAME.test(id.slice(0, -4))) others.push(unfinished(name));
    else if (hasName || isFile(path.join(at, 'meta.json'))) places.push(directoryPlace(at, name));
    else if (isSnapshotFolder(directory, folder)) others.push(stray(name));
  }
  // Elsewhere a directory of any name means nothing.
  if (places.length > 0 || isSnapshotFolder(directory, folder)) findings.push(...others);
  return places.sort((a, b) => orderOf(b.path) - orderOf(a.path));
}

function isSnapshotFolder(directory: string, folder: string): boolean {
  return path.basename(path.resolve(directory, folder)) === 'snapshots';
}

function unfinished(name: string): Finding {
  return finding('snapshot-unfinished', 'info', `${name} was being written when the process stopped; raft skips it`, {
    file: name,
  });
}

function stray(name: string): Finding {
  return finding('snapshot-without-meta', 'info', `${name} has no meta.json and no snapshot's name; raft skips it`, {
    file: name,
  });
}

/** Index in the name `<term>-<index>-<ms>`: a later snapshot never covers less. */
function orderOf(place: string): number {
  return Number(/^\d+-(\d{1,15})-/.exec(path.basename(place))?.[1] ?? -1);
}

/** etcd names them `<term>-<index>.snap` in hexadecimal, so the newest sorts last. */
function etcdSnaps(directory: string, folder: string): Place[] {
  return listDirectory(path.join(directory, folder))
    .filter((name) => formatByName(name) === 'etcd-snap')
    .map((name): Place => ({ kind: 'file', path: path.join(directory, folder, name), name: below(folder, name) }))
    .filter((place) => isFile(place.path))
    .reverse()
    .slice(0, MAX_PLACES);
}

/** Of files below a directory, those that are snapshots or are named like one; the others are told. */
export function looseFiles(directory: string, names: readonly string[], findings: Finding[]): Place[] {
  const places: Place[] = [];
  const others: string[] = [];
  for (const name of names) {
    const place: Place = { kind: 'file', path: path.join(directory, name), name };
    if (isDirectory(place.path)) continue;
    if (looksLikeSnapshot(place)) places.push(place);
    else others.push(place.name);
    if (places.length === MAX_PLACES) break;
  }
  if (places.length > 0 && others.length > 0) findings.push(passedOver(others));
  return places;
}

function passedOver(names: readonly string[]): Finding {
  const shown = names.slice(0, 5).map((name) => JSON.stringify(name.slice(0, 80)));
  const rest = names.length > shown.length ? ` and ${names.length - shown.length} more` : '';
  return finding('snapshot-other-files', 'info', `no snapshots, and passed over: ${shown.join(', ')}${rest}`);
}

/** Backups without an ending, as k3s and cron jobs name them: `etcd-snapshot-cp1-1643147887`, `backup-2026-12-18`. */
const BACKUP_NAME = /^[^.]*(?:snapshot|backup|[-_]\d{8,})[^.]*$/i;
const PACKED_ENDING = /\.(?:gz|zip|tgz|tar)$/i;

/**
 * By content; a file that has none of a snapshot counts when its name says that it should: it is the one that went
 * wrong.
 */
function looksLikeSnapshot(place: Place): boolean {
  const name = path.basename(place.name);
  if (/\.(?:snap|db)$/.test(name)) return true;
  const isNamed = BACKUP_NAME.test(name.replace(PACKED_ENDING, ''));
  try {
    using source = FileSource.open(place.path, place.name);
    const format = detectFormat(source);
    if (format === 'unknown' || format === 'empty') return isNamed;
    const packed = packingOf(source, format);
    // Text that was packed is a log file more often than a backup.
    return isNamed || packed?.packing !== 'gzip' || !isText(packed.head);
  } catch (error) {
    if (error instanceof UnreadableError) return false; // a socket, a FIFO, a file of another user
    throw error;
  }
}
