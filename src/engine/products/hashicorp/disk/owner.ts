import path from 'node:path';
import { isDirectory } from '../../../system/file-source.ts';
import { findLayout, layoutAt, type RaftLayout } from './layout.ts';

/** `<data>/server/raft/snapshots/<id>/<file>` is the deepest place a snapshot has. */
const LEVELS = 5;

/** Whose a path is, and which part of it. */
export interface Owned {
  layout: RaftLayout;
  /**
   * `state`: the file that stands for a snapshot (Vault). `snapshots`: the directory of all; `snapshot`: one of them,
   * or a part of it.
   */
  part: 'data' | 'state' | 'snapshots' | 'snapshot';
  /** The snapshot's id where `part` is `snapshot`. */
  snapshotId: string | null;
}

/**
 * Whose data `place` is: Consul's, Nomad's, Vault's, rqlite's or that of a service on hashicorp/raft, told by what lies
 * there and beside it, never by what a directory is called. Null when it is none of theirs: a snapshot taken out of its
 * directory no longer belongs to a server.
 */
export function ownerOf(place: string): Owned | null {
  const target = path.resolve(place);
  let root = isDirectory(target) ? target : path.dirname(target);
  for (let level = 0; level <= LEVELS && path.dirname(root) !== root; level++, root = path.dirname(root)) {
    const layout = layoutAt(root);
    const owned = layout && partIn(layout, path.relative(root, target).split(path.sep).join('/'));
    if (owned !== null) return owned;
  }
  const layout = findLayout(place);
  return layout && { layout, part: 'data', snapshotId: null };
}

function partIn(layout: RaftLayout, below: string): Owned | null {
  if (layout.vault !== null && below === layout.vault) return { layout, part: 'state', snapshotId: null };
  const { directory } = layout.snapshots;
  if (below === directory) return { layout, part: 'snapshots', snapshotId: null };
  if (!below.startsWith(`${directory}/`)) return null;
  const [name = ''] = below.slice(directory.length + 1).split('/');
  // rqlite 8 and 9 keep the state beside the snapshot's directory, as <id>.db.
  return { layout, part: 'snapshot', snapshotId: name.replace(/\.db(?:-wal|-shm)?$/, '') };
}
