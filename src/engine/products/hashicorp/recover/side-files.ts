import fs from 'node:fs';
import path from 'node:path';
import { z } from 'zod';
import { RefusedError } from '../../../errors.ts';
import type { FileChange } from '../../../model/plan.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import { isFile, listDirectory } from '../../../system/file-source.ts';
import { gossipFiles } from '../disk/gossip-files.ts';
import { keystoreFiles } from '../disk/keystore-files.ts';
import type { RaftLayout } from '../disk/layout.ts';
import { writeSynced } from '../write/snapshot-files.ts';
import { baseSnapshot } from './kept-log.ts';
import { change } from './log-edit.ts';
import { insidePath } from './log-edit-parameters.ts';

/** The program's `node-id` file where it is written; null: it stays as it is. */
export const nodeIdSchema = z
  .strictObject({ file: insidePath, id: z.string().min(1) })
  .nullable()
  .default(null);
export type NodeIdFile = z.output<typeof nodeIdSchema>;

export function nodeIdFile({ nodeId }: RaftLayout, id: string | null): NodeIdFile {
  return nodeId === null || id === null ? null : { file: nodeId, id };
}

/**
 * What lies beside the log and would keep the server from starting as planned: a `node-id` that is missing or another
 * one, and damaged snapshots that are newer than the one it starts from. A server looks at the newest few only
 * (hashicorp/raft file_snapshot.go `List`). They take their places before the log does: none of them changes what the
 * server holds.
 */
export function sideChanges(dataDir: string, layout: RaftLayout, report: MemberReport, node: NodeIdFile): FileChange[] {
  const id = node === null ? [] : [change(dataDir, node.file, [`+ ${node.id}`])];
  return [...id, ...hidingSnapshots(layout, report).flatMap((name) => removals(dataDir, name))];
}

export function buildNodeId(into: string, node: NodeIdFile): void {
  if (node === null) return;
  const file = path.join(into, node.file);
  fs.mkdirSync(path.dirname(file), { recursive: true });
  writeSynced(file, node.id, 0o600);
}

/** A directory without meta.json hides nothing: no server lists it. */
function hidingSnapshots(layout: RaftLayout, report: MemberReport): string[] {
  const base = baseSnapshot(report);
  const { directory, style } = layout.snapshots;
  if (base === null || style !== 'checked' || directory.startsWith('..')) return [];
  return report.snapshots
    .slice(0, report.snapshots.indexOf(base))
    .map(({ file }) => `${directory}/${path.posix.basename(file)}`)
    .filter((name) => isFile(path.join(layout.root, name, 'meta.json')));
}

/** meta.json first: without it a server no longer lists the snapshot. */
function removals(dataDir: string, snapshot: string): FileChange[] {
  return listDirectory(path.join(dataDir, snapshot))
    .filter((name) => isFile(path.join(dataDir, snapshot, name)))
    .sort((a, b) => Number(b === 'meta.json') - Number(a === 'meta.json'))
    .map((name) => ({
      ...change(dataDir, `${snapshot}/${name}`, ['- damaged, and in the way of an older snapshot that is whole']),
      kind: 'remove' as const,
    }));
}

/**
 * What lies beside the log, stays as it is, and would keep the result from starting. A `peers.json` is read before
 * anything else, by whichever program reads one at all.
 * @throws {RefusedError} `peers-json-present`; `gossip-files-refused`; `keystore-refused`.
 */
export function refuseObstacles(dataDir: string, layout: RaftLayout): void {
  const [gossip] = gossipFiles({ ...layout, root: dataDir }).findings;
  if (gossip !== undefined) throw new RefusedError('gossip-files-refused', gossip.message, gossip.fix);
  const [key] = keystoreFiles({ ...layout, root: dataDir }).findings;
  if (key !== undefined) throw new RefusedError('keystore-refused', key.message, key.fix);
  const { raft } = layout;
  const names = [raft === '' ? 'peers.json' : `${raft}/peers.json`, 'raft/peers.json'];
  const found = names.find((name) => isFile(path.join(dataDir, name)));
  if (found === undefined) return;
  throw new RefusedError(
    'peers-json-present',
    `${found} exists already: another recovery was begun, and the server would read it first`,
    'Find out who put it there. To continue, move it away',
  );
}
