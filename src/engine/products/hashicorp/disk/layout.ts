import path from 'node:path';
import { readBolt } from '../../../formats/bbolt/file.ts';
import { isDirectory, isFile, listDirectory } from '../../../system/file-source.ts';
import { orElse } from '../../../system/or-else.ts';
import { META_FILE, parseSegmentFileName } from './raft-wal/meta.ts';
import type { SnapshotStyle } from './file-snapshots.ts';
import { isRqlite, isVault, markedProgram, rqliteSnapshots, holdsVaultLog, type Program } from './program.ts';
import { SNAPSHOT_NAME } from '../snapshot/name.ts';
import type { Fork } from '../../product.ts';

/** The locations of a member's parts. All other paths are relative to `root`, with forward slashes. */
export interface RaftLayout {
  program: Program;
  /** Set by the reader of a member, if the data shows that a fork of that program has written it. */
  fork?: Fork;
  /** The member's directory: findings name files below it. */
  root: string;
  store: 'raft-boltdb' | 'raft-wal';
  /**
   * The directory that the program passes to raft and searches for peers.json, or '' for `root` itself. For rqlite it
   * is `raft`, next to the log.
   */
  raft: string;
  /** The Bolt file with the log, or the segment directory of raft-wal. For a known program, the file may be missing. */
  log: string;
  /** Bolt file with term and vote. */
  stable: string;
  snapshots: { directory: string; style: SnapshotStyle };
  /** File with the server's own id, where the program keeps one. */
  nodeId: string | null;
  /** vault.db: the state machine that stands in for snapshots. */
  vault: string | null;
  /** A second store next to the current one, which is never read. With `refuses`, the program does not start. */
  other: { file: string; kind: 'stale' | 'ignored' | 'refuses' } | null;
}

/** The path of `name` in a directory of a layout, which is '' or '.' for the root. */
export function inDirectory(directory: string, name: string): string {
  return directory === '' || directory === '.' ? name : `${directory}/${name}`;
}

const SPLIT_LOG = 'raft-log.db';
const SPLIT_STABLE = 'raft-stable.db';
const SINGLE = 'raft.db';
const MIGRATION_MARKER = '.migration-in-progress';
const MAX_PROBED_FILES = 16;
const MAX_CLIMB = 3;

/**
 * Finds the layout that `place` belongs to, or returns null. `place` may be the data directory, the raft or wal
 * directory, or a file of the store. The outermost directory that fits is chosen.
 */
export function findLayout(place: string): RaftLayout | null {
  const file = isFile(place) ? place : null;
  const directory = file === null ? place : path.dirname(place);
  if (file !== null && !isStoreFile(file)) return null;
  if (!isDirectory(directory)) return null;
  for (const root of enclosing(directory)) {
    const layout = layoutAt(root);
    if (layout !== null && contains(layout, directory) && explains(layout, directory)) return layout;
  }
  return null;
}

/**
 * A parent directory belongs to a member only if a known program created it. Otherwise a service in /var/lib/raft would
 * own all of /var/lib. Only a wal directory is always a part of its parent.
 */
function explains({ program, root }: RaftLayout, directory: string): boolean {
  return (
    program !== 'hashicorp/raft' || ['', 'wal'].includes(path.relative(path.resolve(root), path.resolve(directory)))
  );
}

/** `directory` and those above it that belong to the same program, outermost first. */
function enclosing(directory: string): string[] {
  const roots = [directory];
  for (
    let at = directory;
    roots.length <= MAX_CLIMB && ['wal', 'raft', 'server'].includes(path.basename(path.resolve(at)));
  ) {
    at =
      path.isAbsolute(at) || path.basename(at) === path.basename(path.resolve(at))
        ? path.dirname(at)
        : path.join(at, '..');
    roots.unshift(at);
  }
  return roots;
}

function contains(layout: RaftLayout, directory: string): boolean {
  const log = path.resolve(layout.root, layout.store === 'raft-wal' ? `${layout.log}/x` : layout.log);
  return log.startsWith(path.resolve(directory) + path.sep);
}

function isStoreFile(file: string): boolean {
  const name = path.basename(file);
  return (
    [SINGLE, SPLIT_LOG, SPLIT_STABLE, META_FILE].includes(name) ||
    parseSegmentFileName(name) !== null ||
    holdsRaftBuckets(file)
  );
}

/** The layout of a member whose data directory is `root` itself; null when it is none. */
export function layoutAt(root: string): RaftLayout | null {
  const has = (name: string): boolean => isFile(path.join(root, name));
  if (isVault(root)) {
    const snapshots = { directory: 'raft/snapshots', style: 'passing' } as const;
    return withStore(root, 'raft', 'vault', { nodeId: 'node-id', vault: 'vault.db', snapshots });
  }
  if (has(SPLIT_LOG) || has(SPLIT_STABLE)) return splitLayout(root);
  if (isRqlite(root)) return rqliteLayout(root);
  return (
    raftBelow(root, 'server', 'nomad') ??
    raftBelow(root, '', has('node-id') || isDirectory(path.join(root, 'serf')) ? 'consul' : 'hashicorp/raft') ??
    bareStore(root) ??
    unnamedBolt(root)
  );
}

/**
 * The layout for a raft directory of Consul (`<data>/raft`), Nomad (`<data>/server/raft`) or another service. Its files
 * identify the program, or else its location does. A directory called raft may also be a data directory itself.
 */
function raftBelow(root: string, above: '' | 'server', byPlace: Program): RaftLayout | null {
  const beside = path.join(root, above);
  const raft = path.join(beside, 'raft');
  if (!isDirectory(raft) || isVault(beside) || isRqlite(beside) || isVault(raft) || isRqlite(raft)) return null;
  const program = markedProgram(raft, beside) ?? byPlace;
  // Consul's data directory may itself be called server, and is then the root.
  if (above === 'server' && program !== 'nomad') return null;
  return withStore(root, above === '' ? 'raft' : 'server/raft', program, {
    nodeId: above === '' ? 'node-id' : 'server/node-id',
  });
}

/** A raft directory by itself, or a copy of one under another name. */
function bareStore(root: string): RaftLayout | null {
  const program = markedProgram(root, root);
  if (program === null && holdsVaultLog(root))
    return withStore(root, '', 'vault', { vault: 'vault.db', snapshots: { directory: 'snapshots', style: 'passing' } });
  return withStore(root, '', program ?? 'hashicorp/raft', {});
}

/** rqlite keeps raft.db in its data directory, and peers.json alone below raft/. */
function rqliteLayout(root: string): RaftLayout | null {
  const directory = rqliteSnapshots(root);
  const snapshots = {
    directory: directory ?? 'snapshots',
    style: directory === null ? 'checked' : directory === 'rsnapshots' ? 'rqlite-8' : 'rqlite-10',
  } as const;
  const layout = withStore(root, '', 'rqlite', { snapshots });
  return layout && { ...layout, raft: 'raft' };
}

type Extras = Partial<Pick<RaftLayout, 'nodeId' | 'vault' | 'snapshots'>>;

function withStore(root: string, below: string, program: Program, extras: Extras): RaftLayout | null {
  const at = (name: string): string => inDirectory(below, name);
  const bolt = isFile(path.join(root, at(SINGLE)));
  const wal = [at('wal'), ...(below === '' ? ['.'] : [])].find((directory) =>
    isWalDirectory(path.join(root, directory)),
  );
  const base = {
    program,
    root,
    raft: below,
    snapshots: extras.snapshots ?? { directory: snapshotsBeside(root, wal === '.' ? '.' : below), style: 'checked' },
    nodeId: extras.nodeId ?? null,
    vault: extras.vault ?? null,
  } as const;
  if (!bolt && wal === undefined && !isRemainderOfKnownProgram(base)) return null;
  if (!bolt && wal !== undefined)
    return { ...base, store: 'raft-wal', log: wal, stable: inDirectory(wal, META_FILE), other: null };
  // Nomad opens raft.db by default and never looks at wal/, except in the middle of a change from one to the other.
  const isChanging = program === 'nomad' && isFile(path.join(root, at(MIGRATION_MARKER)));
  const other = wal === undefined ? null : ({ file: wal, kind: isChanging ? 'refuses' : 'ignored' } as const);
  return { ...base, store: 'raft-boltdb', log: at(SINGLE), stable: at(SINGLE), other };
}

/** Whether this is a known program's directory without its log, going by snapshots or the files of its first start. */
function isRemainderOfKnownProgram(layout: Pick<RaftLayout, 'program' | 'root' | 'raft' | 'snapshots'>): boolean {
  const { program, root, raft, snapshots } = layout;
  if (program === 'hashicorp/raft') return false; // other services may give their log any name
  if (program === 'vault' || isFile(path.join(root, raft, 'peers.info'))) return true;
  return listDirectory(path.join(root, snapshots.directory)).some((name) => SNAPSHOT_NAME.test(name));
}

/** A bare wal directory has its snapshots beside or in it. */
function snapshotsBeside(root: string, below: string): string {
  if (below === '.' && !isDirectory(path.join(root, 'snapshots')) && isDirectory(path.join(root, '..', 'snapshots')))
    return '../snapshots';
  return inDirectory(below, 'snapshots');
}

function splitLayout(root: string): RaftLayout {
  const other = isFile(path.join(root, SINGLE)) ? ({ file: SINGLE, kind: 'stale' } as const) : null;
  const nodeId = isFile(path.join(root, 'node-id')) ? 'node-id' : null;
  return { ...serviceLayout(root, SPLIT_LOG, SPLIT_STABLE), nodeId, other };
}

/** Accepts any Bolt file with both buckets, because other services choose their own file names. */
function unnamedBolt(root: string): RaftLayout | null {
  const names = listDirectory(root)
    .filter((name) => name.endsWith('.db'))
    .slice(0, MAX_PROBED_FILES);
  const name = names.find((candidate) => holdsRaftBuckets(path.join(root, candidate)));
  return name === undefined ? null : serviceLayout(root, name, name);
}

/** The layout of an unknown service that keeps its Bolt files and its snapshots directly in `root`. */
function serviceLayout(root: string, log: string, stable: string): RaftLayout {
  const snapshots = { directory: 'snapshots', style: 'checked' } as const;
  const files = { log, stable, snapshots, nodeId: null, vault: null, other: null };
  return { program: 'hashicorp/raft', root, raft: '', store: 'raft-boltdb', ...files };
}

function isWalDirectory(directory: string): boolean {
  if (!isDirectory(directory)) return false;
  return listDirectory(directory).some((name) => name === META_FILE || parseSegmentFileName(name) !== null);
}

function holdsRaftBuckets(file: string): boolean {
  const names = orElse(() => readBolt(file, file, (bolt) => bolt.bucketNames()), null);
  return names !== null && names.includes('logs') && names.includes('conf');
}
