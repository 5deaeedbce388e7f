import path from 'node:path';
import { blankReport, CheckList, concluded, type Verified } from '../../../disk/snapshots/check-list.ts';
import {
  type SnapshotFileType,
  type SnapshotLocation,
  type SnapshotReader,
  type VerifyOptions,
} from '../../../disk/snapshots/reader.ts';
import { readBucketNames } from '../../../disk/snapshots/origin.ts';
import { commandText } from '../../../model/command.ts';
import { finding, type Finding } from '../../../model/finding.ts';
import { type FileSource, isDirectory, isFile, listDirectory } from '../../../system/file-source.ts';
import { findLayout } from '../disk/layout.ts';
import { unpackedFiles, verifyArchive, verifyUnpacked } from './archive.ts';
import { verifyFileSnapshot, isRqliteSnapshot, verifyRqliteSnapshot } from './file-snapshot.ts';
import { SNAPSHOT_NAME } from './name.ts';
import { CorruptDataError } from '../../../errors.ts';
import { readVaultUsage } from './usage.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import { describeServers } from './snapshot-meta.ts';
import { checkVaultPages } from '../disk/vault-pages.ts';
import { readVaultState } from '../disk/vault-state.ts';

/** Where snapshots are kept below a data directory: by Sider and others, Consul, Nomad, and rqlite from version 8. */
const FOLDERS = ['snapshots', 'raft/snapshots', 'server/raft/snapshots', 'wsnapshots', 'rsnapshots'];

export const hashicorpSnapshotReader: SnapshotReader = {
  files: [
    boltFile('vault-state', ['data', 'config'], verifyVaultState),
    boltFile('unknown', ['logs', 'conf'], reportRaftLog),
    {
      format: 'raft-archive',
      matchContent: () => null, // an archive is recognised by the names in it, and passed to `verifyArchive`
      matchName: (name) => (/\.(?:snap|tgz|gz)$/.test(name) ? 'likely' : null),
      isBackup: () => true,
      verify: verifyArchive,
    },
  ],
  folders: FOLDERS,
  find: findSnapshots,
  verifyArchive,
  stampHead: null,
  findIncrements: null,
};

/** Each program names its bbolt files as it likes, so they are told apart by their buckets. */
function boltFile(format: string, buckets: readonly string[], verify: SnapshotFileType['verify']): SnapshotFileType {
  return {
    format,
    matchContent(source, signature) {
      const names = signature === 'bolt' ? (readBucketNames(source) ?? []) : [];
      return buckets.every((bucket) => names.includes(bucket)) ? 'likely' : null;
    },
    matchName: () => null,
    isBackup: () => false,
    verify,
  };
}

function reportRaftLog(source: FileSource, target: string): Verified {
  const list = new CheckList(source.name);
  list.unknown('format', "is a server's Raft log, not a snapshot", `Read it with: ${commandText('inspect member')}`);
  return concluded(blankReport(target, 'unknown', source.size), list);
}

function findSnapshots(directory: string, findings: Finding[]): SnapshotLocation[] {
  if (isFile(path.join(directory, 'meta.json')))
    return [snapshotDirectory(directory, path.basename(path.resolve(directory)))];
  const vault = findVaultState(directory, findings);
  if (vault !== null) return [vault];
  for (const folder of ['.', ...FOLDERS]) {
    const found = listSnapshotDirectories(directory, folder, findings);
    if (found.length > 0) return found;
  }
  return [];
}

function snapshotDirectory(directory: string, name: string): SnapshotLocation {
  // Under the name of a server's snapshot, it has to pass the checks that the server makes.
  const looseFiles = SNAPSHOT_NAME.test(path.basename(name)) ? [] : unpackedFiles(directory);
  if (looseFiles.length > 0) return { path: directory, name, verifyDirectory: verifyUnpacked, looseFiles };
  const verifyDirectory = isRqliteSnapshot(directory) ? verifyRqliteSnapshot : verifyFileSnapshot;
  return { path: directory, name, verifyDirectory };
}

/**
 * Vault has one state file instead of snapshots. Anything in raft/snapshots has already been moved into that file
 * (vault physical/raft/snapshot.go).
 */
function findVaultState(directory: string, findings: Finding[]): SnapshotLocation | null {
  const layout = findLayout(directory);
  if (layout?.vault == null) return null;
  for (const id of listDirectory(path.join(layout.root, layout.snapshots.directory))) {
    const fate = 'was received from the leader and moved into vault.db; Vault removes the rest at its next start';
    findings.push(skipped('snapshot-taken-in', `${layout.snapshots.directory}/${id}`, fate));
  }
  return { path: path.join(layout.root, layout.vault), name: layout.vault };
}

function listSnapshotDirectories(directory: string, folder: string, findings: Finding[]): SnapshotLocation[] {
  // In a folder of any other name, a directory that is not a snapshot is not worth a finding.
  const isSnapshotFolder = path.basename(path.resolve(directory, folder)) === 'snapshots';
  const found: SnapshotLocation[] = [];
  const others: Finding[] = [];
  for (const id of listDirectory(path.join(directory, folder))) {
    const [at, name] = [path.join(directory, folder, id), path.join(folder, id)];
    if (!isDirectory(at)) continue;
    if (id.endsWith('.tmp') && SNAPSHOT_NAME.test(id.slice(0, -4)))
      others.push(skipped('snapshot-unfinished', name, 'was being written when the process stopped; raft skips it'));
    else if (SNAPSHOT_NAME.test(id) || isFile(path.join(at, 'meta.json'))) found.push(snapshotDirectory(at, name));
    else if (isSnapshotFolder)
      others.push(skipped('snapshot-without-meta', name, "has no meta.json and no snapshot's name; raft skips it"));
  }
  if (found.length > 0 || isSnapshotFolder) findings.push(...others);
  return found.sort((a, b) => indexInName(b.path) - indexInName(a.path));
}

function skipped(rule: string, file: string, reason: string): Finding {
  return finding(rule, 'info', `${file} ${reason}`, { file, namesPlace: true });
}

/** A later snapshot never has a lower index. */
function indexInName(directory: string): number {
  return Number(/^\d+-(\d{1,15})-/.exec(path.basename(directory))?.[1] ?? -1);
}

/**
 * Verifies Vault's `vault.db`, which takes the place of its snapshots. bbolt pages have no checksums, so a file with a
 * sound structure is still unverifiable.
 */
function verifyVaultState(source: FileSource, target: string, { countsUsage }: VerifyOptions): Verified {
  const list = new CheckList(source.name);
  const state = readVaultState(path.dirname(target), path.basename(target));
  for (const { byteOffset, problem } of findPageProblems(source)) list.fail('pages', problem, byteOffset);
  const usage = countsUsage === true && list.checks.length === 0 ? { usage: readVaultUsage(source) } : {};
  if (list.checks.length === 0) list.pass('pages', 'all pages reachable, none twice');
  if (state === null)
    list.unknown(
      'position',
      'does not say which entry it has applied',
      'Is it a new server? inspect member shows what its log holds',
    );
  list.unknown(
    'checksum',
    'is the state of a Vault server, which carries no checksum',
    'Save one that does: vault operator raft snapshot save (OpenBao: bao)',
  );
  const { term = null, index = null, servers = null } = state ?? {};
  return concluded(
    { ...blankReport(target, 'vault-state', source.size), term, index, ...describeServers(servers), ...usage },
    list,
  );
}

function findPageProblems(source: FileSource): { byteOffset: number; problem: string }[] {
  try {
    const bolt = BoltFile.open(source);
    const { problems } = checkVaultPages(bolt, source.name);
    return (problems.length > 0 ? problems : bolt.fileProblems()).slice(0, 5);
  } catch (error) {
    if (!(error instanceof CorruptDataError)) throw error;
    return [{ byteOffset: error.byteOffset, problem: error.problem }];
  }
}
