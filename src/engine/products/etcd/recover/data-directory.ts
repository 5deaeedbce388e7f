import fs from 'node:fs';
import path from 'node:path';
import { BIND_MOUNT_DATA_AND_WAL, type RecoveredEndpoint } from '../../../disk/recovery-description.ts';
import { InspectorError, RefusedError } from '../../../errors.ts';
import { readBolt } from '../../../formats/bbolt/file.ts';
import type { RecoveryPlan } from '../../../model/plan.ts';
import { isDirectory } from '../../../system/file-source.ts';
import { parentOf } from '../../../system/scope.ts';
import { type DataDir, findDataDir } from '../disk/data-dir.ts';
import { holdsOnlyKubernetesDefaults } from '../disk/kubernetes.ts';
import { followMembership, membershipSources } from '../disk/membership.ts';
import { readParts } from '../disk/reader.ts';
import { unlessThrown } from '../../../system/or-else.ts';
import { pathExists } from '../../../system/permission.ts';

/** The port on which etcd serves clients by default. */
export const CLIENT_PORT = 2379;

/** For a server with a separate WAL directory, this is the directory that holds both the WAL and the data. */
export function findDataRoot(place: string): string | null {
  const found = findDataDir(place);
  if (found === null || found.shape !== 'member' || found.segments.length === 0) return null;
  return path.basename(path.resolve(place)) === 'member' ? path.dirname(path.resolve(place)) : found.root;
}

/**
 * etcd decides by its WAL alone whether it is a member already, so a fence that leaves the WAL behind does not hold.
 * @throws {RefusedError} `no-data-directory` for the data of an etcd member that has no WAL directory in it.
 */
export function refuseFenceWithoutLog(dataDir: string): void {
  const found = findDataDir(dataDir);
  if (found?.snapDir == null || found.segments.length > 0) return;
  if (isDirectory(path.join(found.snapDir, '..', 'wal'))) return;
  throw new RefusedError(
    'no-data-directory',
    `${dataDir} has no write-ahead log: with a separate --wal-dir, etcd would still start as the old member`,
    'If the log is lost, move the data away by hand. Otherwise fence one directory that has both parts:\n' +
      BIND_MOUNT_DATA_AND_WAL,
  );
}

/**
 * Reads the members' client addresses from the log and snapshot, and from the database, which lists them since etcd
 * 3.6. The result is empty if the directory cannot be read.
 */
export function readClientAddresses(dataDir: string): ReadonlyMap<string, readonly string[]> {
  try {
    const parts = readParts(dataDir, { depth: 'log' });
    const { members } = followMembership(membershipSources(parts)).membership;
    const listed = [...(parts.backend.db?.members ?? []), ...members.values()];
    return new Map(
      listed.filter(({ clientUrls }) => clientUrls.length > 0).map(({ id, clientUrls }) => [id, clientUrls]),
    );
  } catch (error) {
    if (!(error instanceof InspectorError) && (error as NodeJS.ErrnoException).code === undefined) throw error;
    return new Map();
  }
}

/** Whether the database is that of a Kubernetes cluster in which nobody has created anything. */
export function holdsOnlyDefaults(dataDir: string): boolean {
  const read = (): boolean => {
    const snapDir = findDataDir(dataDir)?.snapDir;
    return snapDir != null && readBolt(path.join(snapDir, 'db'), 'db', holdsOnlyKubernetesDefaults);
  };
  return unlessThrown(InspectorError, read, false);
}

/** The client URL that the recovered member advertises, or else the host of its peer URL with the default port. */
export function findEndpoint({ cluster, outcome }: RecoveryPlan, dataDir: string | null): RecoveredEndpoint | null {
  const known = dataDir === null ? undefined : readClientAddresses(dataDir).get(outcome.memberId ?? '');
  const own = known?.find((url) => /^https?:\/\/[^\s/@]+$/.test(url) && !/\/\/(?:0\.0\.0\.0|\[::\]):/.test(url));
  if (own !== undefined) return { address: own, isGuess: false, needsCertificates: false };
  const peer = cluster.members.find((member) => member.id === outcome.memberId)?.addresses[0];
  const host = /^(https?:\/\/(?:\[[0-9A-Fa-f:.%]+\]|[^\s:/@[\]]+)):\d+\/?$/.exec(peer ?? '')?.[1];
  return host === undefined ? null : { address: `${host}:${CLIENT_PORT}`, isGuess: true, needsCertificates: false };
}

/** Where a member's files are stored. Paths are relative to the data directory and use `/`. */
export interface EtcdLayout {
  walDir: string;
  snapDir: string;
  db: string;
  /** The smallest directory that holds both the log and the snapshots. It is swapped when both change. */
  common: string;
}

/**
 * @throws {RefusedError} `not-a-data-directory` for single files; `wal-apart` if the log is outside the data directory,
 * because one swap cannot replace both.
 */
export function requireLayout(directory: DataDir, hasLog: boolean): EtcdLayout {
  const { shape, segments, snapDir, snapPrefix, root } = directory;
  if (shape !== 'member' || snapDir === null) {
    throw new RefusedError(
      'not-a-data-directory',
      `${root} holds only a part of a member`,
      'Name the data directory, with member/wal and member/snap in it',
    );
  }
  if (segments.length === 0 && hasLog) {
    const hint =
      'Copy the log into member/wal of a copy of the data directory, make the plan there, ' +
      'and start etcd without --wal-dir; or name the directory that holds both';
    throw new RefusedError(
      'wal-apart',
      'the write-ahead log is outside the data directory: the two cannot be replaced together',
      hint,
    );
  }
  const snaps = snapPrefix.replace(/\/$/, '');
  const member = parentOf(snaps);
  const first = segments[0]?.name;
  const wal = first === undefined ? joinPath(member, 'wal') : parentOf(first);
  const common = wal === joinPath(member, 'wal') ? member : '';
  return { walDir: wal, snapDir: snaps, db: joinPath(snaps, 'db'), common };
}

export function joinPath(...parts: string[]): string {
  return parts.filter((part) => part !== '').join('/');
}

/** Lists the regular files in a directory below the data directory. */
export function filesIn(dataDir: string, below: string): { path: string; name: string }[] {
  const directory = path.join(dataDir, below);
  if (!pathExists(directory)) return [];
  const entries = fs.readdirSync(directory, { withFileTypes: true }).filter((entry) => entry.isFile());
  return entries.map(({ name }) => ({ path: joinPath(below, name), name })).sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function isPreallocatedSegment(name: string): boolean {
  return /^\d+\.tmp$/.test(name);
}
