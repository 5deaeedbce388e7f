import path from 'node:path';
import { isDirectory, isFile, listDirectory } from '../../../system/file-source.ts';
import { parseSnapName } from './snap-file.ts';
import { listSegments, loneSegment, parseSegmentName, type WalSegment } from './wal-segments.ts';

/** The locations of a member's parts. A missing part is null or empty. */
export interface DataDir {
  root: string;
  /** `wal` is only a log, and `db` only a backend. `member` is the usual directory, even if parts are missing. */
  shape: 'member' | 'wal' | 'db';
  segments: WalSegment[];
  snapDir: string | null;
  /** The prefix with which the files of the snap directory are shown. */
  snapPrefix: string;
  db: { path: string; name: string } | null;
}

/** Finds the parts of a member by their names. Null if `place` does not look like etcd's. */
export function findDataDir(place: string, walDir?: string): DataDir | null {
  if (isFile(place)) return loneFile(place);
  const data = path.join(place, 'data');
  const candidates: [string, string][] = [
    [place, ''],
    [path.join(place, 'member'), 'member/'],
    [path.join(data, 'member'), 'data/member/'],
    [data, 'data/'],
  ];
  // A separate WAL directory also contains `wal`, so candidates with a snap directory come first.
  const found = candidates
    .map(([member, prefix]) => memberDir(place, member, prefix, walDir))
    .filter((value) => value !== null);
  const best = found.find(({ snapDir }) => snapDir !== null) ?? found[0];
  if (best) return best;
  const segments = listSegments(walDir ?? place, '');
  return segments.length > 0 ? { root: place, shape: 'wal', segments, snapDir: null, snapPrefix: '', db: null } : null;
}

function loneFile(file: string): DataDir | null {
  const name = path.basename(file);
  const none = { root: path.dirname(file), snapDir: null, snapPrefix: '', segments: [], db: null };
  if (parseSegmentName(name) || /\.wal(?:\.broken)?$/.test(name))
    return { ...none, shape: 'wal', segments: [loneSegment(file)] };
  if (name === 'db' || name.endsWith('.snap.db')) return { ...none, shape: 'db', db: { path: file, name } };
  return null;
}

/** `member` contains `wal/` and `snap/`. The log may also be in `<root>/wal`, or where `--wal-dir` says. */
function memberDir(root: string, member: string, prefix: string, walDir?: string): DataDir | null {
  const snapDir = path.join(member, 'snap');
  const hasSnap = isDirectory(snapDir) && looksLikeSnapDir(snapDir);
  const places: [string, string][] =
    walDir === undefined
      ? [
          [path.join(member, 'wal'), `${prefix}wal/`],
          [path.join(root, 'wal'), 'wal/'],
        ]
      : [[walDir, 'wal/']];
  const segments =
    places.map(([directory, name]) => listSegments(directory, name)).find((list) => list.length > 0) ?? [];
  if (!hasSnap && (segments.length === 0 || (walDir !== undefined && !isDirectory(member)))) return null;
  const db = path.join(snapDir, 'db');
  return {
    root,
    shape: 'member',
    segments,
    snapDir: isDirectory(snapDir) ? snapDir : null,
    snapPrefix: `${prefix}snap/`,
    db: isFile(db) ? { path: db, name: `${prefix}snap/db` } : null,
  };
}

function looksLikeSnapDir(directory: string): boolean {
  return listDirectory(directory).some(
    (name) => name === 'db' || parseSnapName(name) !== null || name.endsWith('.snap.db'),
  );
}
