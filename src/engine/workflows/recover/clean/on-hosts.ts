// Says what each entry on a host or a volume is, and whether it belongs to this cluster.
import path from 'node:path';
import { isPartOf } from '../../../operations/change/removals.ts';
import type { HostLeftover } from '../../../sites/data/leftovers.ts';
import { isKeyFile } from '../../../sites/data/shape.ts';
import { isBelow } from '../../../system/scope.ts';
import { type Found, IS_LINK, type LeftoverKind, NOT_OWN, REMOVING } from './leftover.ts';

/** What shows that something in the directory of a whole machine is this cluster's. A machine may run several. */
export interface Ownership {
  readonly product: string;
  /** The ids of its runs, and of the changes that have a journal in its data directories. */
  readonly changes: readonly string[];
  readonly upgrades: readonly string[];
  /** The directories of its records, each ending with a slash. */
  readonly records: readonly string[];
  /** The directories of the running member, without symbolic links. */
  readonly liveDirectories: readonly string[];
}

/** What `recover apply`, `undo` and `fence` keep when they run on the host itself. */
const OF_SINGLE_STEPS = /^(?:[\da-f]{6}(?:\.earlier)?|set-aside-[\da-f]{6}|fenced(?:-[\da-f]{6})?|new)(?:-\d+)?$/;
const FENCED = /\.fenced(?:-[\da-f]{6})?(?:-\d+)?$/;
const SNAPSHOT = /^([a-z]+)-.+-([\da-f]{8})-\d{17}\.snap$/;

type Sorted = Pick<Found, 'kind'> & Partial<Pick<Found, 'changes' | 'obstacle' | 'isDataDir'>>;

export function sortLeftovers(host: string, entries: readonly HostLeftover[], own: Ownership): Found[] {
  const clusters = entries.filter(
    ({ area, path: file }) => area === 'changes' && path.posix.basename(file).startsWith(`${own.product}-`),
  );
  const isOwnRecord = ({ path: file }: HostLeftover): boolean =>
    own.records.some((place) => place.endsWith(`/${path.posix.basename(file)}/`));
  const isOnlyCluster = clusters.length > 0 && clusters.every(isOwnRecord);
  return entries.map((entry) => {
    const { path: file, bytes, ageMs, use } = entry;
    const sorted = sortEntry(entry, own, isOnlyCluster);
    const isUsed = use === 'used' || own.liveDirectories.some((directory) => isBelow(directory, file));
    const inUse = isUsed ? 'A process uses it, or a file system is mounted in it.' : undefined;
    const obstacle = use === 'link' ? IS_LINK : (inUse ?? sorted.obstacle);
    return { host, path: file, bytes, ageMs, changes: [], ...sorted, obstacle };
  });
}

function sortEntry({ area, path: file }: HostLeftover, own: Ownership, isOnlyCluster: boolean): Sorted {
  const name = path.posix.basename(file);
  if (name.endsWith(REMOVING)) return { kind: 'scratch' };
  const sorters: Record<HostLeftover['area'], () => Sorted> = {
    change: () => sortPartOfChange(name, path.posix.basename(path.posix.dirname(file))),
    work: () => ({ kind: sortInWork(name) }),
    fenced: () => (FENCED.test(name) ? { kind: 'set-aside' } : { kind: 'unknown' }),
    'volume-snapshots': () => ({ kind: SNAPSHOT.test(name) ? 'snapshot' : 'unknown' }),
    snapshots: () => sortSnapshot(name, own, isOnlyCluster),
    settings: () => sortSettings(name, own),
    state: () => ({ kind: sortInState(name) }),
    scratch: () => ({ kind: 'scratch' }),
    journal: () => ({ kind: 'journal' }),
    changes: () => ({ kind: 'record' }),
    setting: () => ({ kind: 'server-file' }),
    block: () => ({ kind: 'block' }),
    other: () => ({ kind: 'unknown' }),
  };
  return sorters[area]();
}

function sortPartOfChange(name: string, directory: string): Sorted {
  const changes = [directory.replace(/^[a-z]+-/, '')];
  if (name === 'data') return { kind: 'set-aside', changes, isDataDir: true };
  // A swap keeps a file that was in its way.
  if (name.startsWith('found.')) return { kind: 'set-aside', changes };
  return { kind: /^(?:new|steps|unfinished)\./.test(name) ? 'scratch' : 'unknown' };
}

function sortInWork(name: string): LeftoverKind {
  if (name === 'journal.ndjson') return 'journal';
  if (isKeyFile(name)) return 'server-file';
  return OF_SINGLE_STEPS.test(name) ? 'set-aside' : 'unknown';
}

function sortInState(name: string): LeftoverKind {
  if (name === 'generation') return 'generation';
  if (name.startsWith('block_')) return 'block';
  if (isKeyFile(name)) return 'server-file';
  return /\.(?:json|log|exit)$/.test(name) ? 'server-note' : 'unknown';
}

/** Release 0.5.0 has recorded only the last upgrade, so a snapshot also counts if no other cluster could own it. */
function sortSnapshot(name: string, own: Ownership, isOnlyCluster: boolean): Sorted {
  const [, product, plan] = SNAPSHOT.exec(name) ?? [];
  if (plan === undefined) return { kind: 'unknown' };
  const isOwn = own.upgrades.some((id) => id.startsWith(plan)) || (isOnlyCluster && product === own.product);
  return { kind: 'snapshot', obstacle: isOwn ? undefined : NOT_OWN };
}

function sortSettings(name: string, own: Ownership): Sorted {
  const changeId = name.replace(/\.undone-.*$/, '');
  const isOwn = own.changes.some((id) => isPartOf(changeId, id));
  return { kind: 'settings', changes: [changeId], obstacle: isOwn ? undefined : NOT_OWN };
}
