import path from 'node:path';
import { decodeFormat } from '../../../raft/native/named-records.ts';
import {
  META_DATABASE,
  META_KEY,
  RAFT_DIRECTORY,
  SNAPSHOT_DIRECTORY,
  STATE_DIRECTORY,
  WAL_FILE,
} from '../../../raft/native/layout.ts';
import { DATA_FILE } from '../../../raft/native/pages/data-file.ts';
import { openLmdb } from '../../../raft/native/pages/lmdb-file.ts';
import { InspectorError } from '../../../errors.ts';
import { FileSource, isDirectory, isFile } from '../../../system/file-source.ts';

/** The locations of a member's parts, relative to `root` and with forward slashes. */
export interface NativeDir {
  readonly root: string;
  /** `raft/data.mdb`, or `data.mdb` if only the Raft directory was given. */
  readonly log: string;
  /** Null if only the Raft directory was given. */
  readonly snapshots: string | null;
  readonly state: string | null;
  readonly lock: string | null;
}

/** Accepts a data directory, its `raft` directory, or a file in that. Returns null otherwise, and never throws. */
export function findNativeDir(place: string): NativeDir | null {
  if ([DATA_FILE, WAL_FILE].includes(path.basename(place)) && isFile(place)) return findNativeDir(path.dirname(place));
  if (isMember(place)) return whole(place);
  if (!isFile(path.join(place, DATA_FILE))) return null;
  const parent = path.dirname(path.resolve(place));
  if (path.basename(path.resolve(place)) === RAFT_DIRECTORY && hasSiblings(parent)) return whole(parent);
  return isOurs(path.join(place, DATA_FILE))
    ? { root: place, log: DATA_FILE, snapshots: null, state: null, lock: null }
    : null;
}

function whole(root: string): NativeDir {
  return {
    root,
    log: `${RAFT_DIRECTORY}/${DATA_FILE}`,
    snapshots: SNAPSHOT_DIRECTORY,
    state: `${STATE_DIRECTORY}/${DATA_FILE}`,
    lock: 'LOCK',
  };
}

/** Goes by the format record of the log or, if that is destroyed or missing, by the directories next to it. */
function isMember(root: string): boolean {
  const log = path.join(root, RAFT_DIRECTORY, DATA_FILE);
  return isFile(log)
    ? hasSiblings(root) || isOurs(log)
    : hasSiblings(root) && isFile(path.join(root, STATE_DIRECTORY, DATA_FILE));
}

function hasSiblings(root: string): boolean {
  return isDirectory(path.join(root, SNAPSHOT_DIRECTORY)) && isDirectory(path.join(root, STATE_DIRECTORY));
}

/** Whether either view of an LMDB environment has a format record of the embedded engine, of any version. */
function isOurs(file: string): boolean {
  try {
    using source = FileSource.open(file);
    return openLmdb(source).views.some((view) => {
      const found = view.get(META_DATABASE, Buffer.from(META_KEY.format));
      if (found === undefined || !('value' in found))
        return view.databases().has(META_DATABASE) && view.databases().has('tail');
      const format = decodeFormat(found.value);
      return format.ok || format.rule === 'record-newer';
    });
  } catch (error) {
    if (error instanceof InspectorError) return false;
    throw error;
  }
}
