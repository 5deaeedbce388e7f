import fs from 'node:fs';
import path from 'node:path';
import { RefusedError } from '../../../errors.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import type { PlaceFiles } from '../../../places/open.ts';
import { findDataDir } from '../../../products/etcd/disk/data-dir.ts';
import { isDirectory } from '../../../system/file-source.ts';
import { findLayout } from '../../../products/hashicorp/disk/layout.ts';
import { findNativeDir } from '../../../products/embedded/disk/data-dir.ts';

const MOUNT_BOTH =
  'mkdir -p both/data both/wal && mount --bind <data directory> both/data && mount --bind <WAL directory> both/wal';

/**
 * The directory a server is started with, absolute and free of links: all a recovery touches lies below it. A place may
 * name a part of it (`member/`, `raft/`); of a server with a WAL directory of its own it is the directory that holds
 * both.
 * @throws {RefusedError} `no-data-directory` when only a part of a member is there.
 */
export function dataDirectoryOf(report: Pick<MemberReport, 'store' | 'path' | 'label'>, place: PlaceFiles): string {
  const root = rootOf(report, place.directory);
  if (root === null || !isDirectory(root)) {
    throw new RefusedError(
      'no-data-directory',
      `${report.path} is a part of a member's data, not a data directory`,
      'Name the directory the server is started with. If its WAL is elsewhere, name one directory that has both, as ' +
        `data/ and wal/. Copies work; to recover the originals in place, use bind mounts:\n${MOUNT_BOTH}`,
    );
  }
  return fs.realpathSync(root);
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
    'If the log is lost, move the data away by hand. Otherwise fence one directory that has both parts:\n' + MOUNT_BOTH,
  );
}

function rootOf({ store }: Pick<MemberReport, 'store'>, place: string): string | null {
  if (store === 'etcd') return etcdRoot(place);
  if (store === 'native') {
    const found = findNativeDir(place);
    return found === null || found.state === null ? null : found.root;
  }
  const layout = findLayout(place);
  // Snapshots beside the directory cannot be exchanged together with it.
  if (layout === null || layout.snapshots.directory.startsWith('..')) return null;
  // Of an unknown program, only the raft directory is surely the member's: what else lies beside it may be
  // anybody's.
  return layout.program === 'hashicorp/raft' && layout.log.startsWith('raft/')
    ? path.join(layout.root, 'raft')
    : layout.root;
}

function etcdRoot(place: string): string | null {
  const found = findDataDir(place);
  if (found === null || found.shape !== 'member' || found.segments.length === 0) return null;
  return path.basename(path.resolve(place)) === 'member' ? path.dirname(path.resolve(place)) : found.root;
}
