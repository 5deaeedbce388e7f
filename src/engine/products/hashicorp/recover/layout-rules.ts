import path from 'node:path';
import type { Decision, SourceDirectory } from '../../../disk/recovery-target.ts';
import { plannedRemoval, plannedWrite } from '../../../disk/target-kit.ts';
import { RefusedError } from '../../../errors.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import type { FileChange } from '../../../model/plan.ts';
import { isFile, listDirectory } from '../../../system/file-source.ts';
import { gossipFiles, keystoreFiles, protocolFile } from '../disk/key-files.ts';
import { hasLastSeenFile, LAST_SEEN_FILE } from '../disk/last-seen.ts';
import { findLayout, inDirectory, type RaftLayout } from '../disk/layout.ts';
import { baseSnapshot } from './kept-log.ts';
import type { NodeIdFile } from './own-server.ts';

/** The layout of the source; null if `dataDir` is not the member's outermost directory. */
export function findSourceLayout(source: SourceDirectory): RaftLayout | null {
  const layout = findLayout(source.dataDir);
  return layout !== null && path.resolve(layout.root) === path.resolve(source.dataDir) ? layout : null;
}

/**
 * @throws {RefusedError} `no-target` if the directory is not the member's outermost one; `no-cluster-id` or
 * `no-revision` for flags that these stores do not support; `two-stores`.
 */
export function requireLayout(source: SourceDirectory, decision: Decision): RaftLayout {
  const layout = findSourceLayout(source);
  if (layout === null) {
    throw new RefusedError(
      'no-target',
      `${source.dataDir} is not the directory of a whole member`,
      'Name the data directory of the server itself',
    );
  }
  if (decision.newClusterId === 'new') {
    throw new RefusedError(
      'no-cluster-id',
      'stores of hashicorp/raft keep no cluster id, so there is none to change',
      'Leave out --new-cluster-id; keep the old members from starting, and set their data aside',
    );
  }
  if (decision.bumpRevision !== null) {
    throw new RefusedError('no-revision', 'this store has no revisions', 'Leave out --bump-revision');
  }
  if (layout.other?.kind === 'refuses') {
    throw new RefusedError(
      'two-stores',
      `${layout.program} does not start while both ${layout.log} and ${layout.other.file} are there`,
      `Find out which one it last ran with, and move the other away`,
    );
  }
  return layout;
}

/**
 * Fixes the files beside the log that would keep the server from starting as planned: a missing or wrong `node-id`, and
 * damaged snapshots that are newer than the usable one. A server tries only the newest few (hashicorp/raft
 * file_snapshot.go `List`). These changes can come before the log's, because they do not change the server's data.
 */
export function sideChanges(dataDir: string, layout: RaftLayout, report: MemberReport, node: NodeIdFile): FileChange[] {
  const id = node === null ? [] : [plannedWrite(dataDir, node.file, [`+ ${node.id}`])];
  const snapshots = blockingSnapshots(layout, report).flatMap((name) => removals(dataDir, name));
  return [...id, ...snapshots, ...lastSeenRemoval(dataDir, layout)];
}

/** The file is removed at any age, because days may pass between the plan and the start. */
export function lastSeenRemoval(dataDir: string, layout: RaftLayout): FileChange[] {
  if (!hasLastSeenFile(layout)) return [];
  const lines = ['- Consul would refuse to start after server_rejoin_age_max, and writes this file again'];
  return [plannedRemoval(dataDir, LAST_SEEN_FILE, lines)];
}

/** A server does not list a directory without meta.json, so such a directory is not in the way. */
function blockingSnapshots(layout: RaftLayout, report: MemberReport): string[] {
  const base = baseSnapshot(report);
  const { directory, style } = layout.snapshots;
  if (base === null || style !== 'checked' || directory.startsWith('..')) return [];
  return report.snapshots
    .slice(0, report.snapshots.indexOf(base))
    .map(({ file }) => `${directory}/${path.posix.basename(file)}`)
    .filter((name) => isFile(path.join(layout.root, name, 'meta.json')));
}

/** meta.json is removed first, because the server then no longer lists the snapshot. */
function removals(dataDir: string, snapshot: string): FileChange[] {
  const lines = ['- damaged, and in the way of an older snapshot that is whole'];
  return listDirectory(path.join(dataDir, snapshot))
    .filter((name) => isFile(path.join(dataDir, snapshot, name)))
    .sort((a, b) => Number(b === 'meta.json') - Number(a === 'meta.json'))
    .map((name) => plannedRemoval(dataDir, `${snapshot}/${name}`, lines));
}

/**
 * Refuses files beside the log that the plan does not change and that would keep the result from starting. A program
 * that reads `peers.json` does so before anything else.
 * @throws {RefusedError} `peers-json-present`; `gossip-files-refused`; `keystore-refused`; `not-startable`.
 */
export function refuseObstacles(dataDir: string, layout: RaftLayout): void {
  const [gossip] = gossipFiles({ ...layout, root: dataDir }).findings;
  if (gossip !== undefined) throw new RefusedError('gossip-files-refused', gossip.message, gossip.fix);
  const [key] = keystoreFiles({ ...layout, root: dataDir }).findings;
  if (key !== undefined) throw new RefusedError('keystore-refused', key.message, key.fix);
  const [protocol] = protocolFile({ ...layout, root: dataDir }).findings;
  if (protocol !== undefined) throw notStartableError(protocol.message, protocol.fix);
  const names = [inDirectory(layout.raft, 'peers.json'), 'raft/peers.json'];
  const found = names.find((name) => isFile(path.join(dataDir, name)));
  if (found === undefined) return;
  throw new RefusedError(
    'peers-json-present',
    `${found} exists already: another recovery was begun, and the server would read it first`,
    'Find out who put it there. To continue, move it away',
  );
}

/** The refusal for data from which no server would start, even after the recovery. */
export function notStartableError(message: string, hint = 'Choose another source with --source'): RefusedError {
  return new RefusedError('not-startable', message, hint);
}
