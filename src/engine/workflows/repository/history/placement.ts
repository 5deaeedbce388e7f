// Decides where a new snapshot belongs. The answer is stored with it, so that no reader has to guess from a clock.
import type { LogIndex, Term } from '../../../model/raft.ts';
import { parseHistory, type SnapshotRecord } from '../record.ts';
import { haveOtherIds, type Identity } from './kinship.ts';
import type { Catalog, Timeline } from './types.ts';

/** etcd does not store its index and its revision at the same instant. */
const REVISION_SLACK = 2;
/** The index of some snapshots leaves out the last entries if they changed nothing, such as that of an election. */
const UNCOUNTED_ENTRIES = 64;
const ADOPTED_HISTORIES = 100;

type State = Pick<SnapshotRecord, 'clusterId' | 'index' | 'term' | 'revision'>;

/** What is known about a snapshot that was taken after the catalog had been read. */
export interface Observed extends State, Identity {
  /** Whether a majority has confirmed it. */
  readonly isCurrent: boolean;
  /** What the cluster had applied after the snapshot was taken, if it shows that. */
  readonly applied: { readonly index: LogIndex; readonly term: Term | null } | null;
  /** Set if the cluster has committed another entry at the end of the stored log. */
  readonly hasDiverged: boolean;
  /** Set if its log holds one of the last commands of the stored log. Only a shipper can see that. */
  readonly sharesEntries: boolean;
  readonly beginsHistory: boolean;
  /** Whether a shipper is running, which would have noticed a restore. */
  readonly isShipping: boolean;
}

export interface Placement extends Pick<SnapshotRecord, 'adopts' | 'unplacedAt'> {
  readonly relation: 'first' | 'continues' | 'replaces' | 'unplaced';
  readonly timeline: number;
}

/** @param differs Set if more than its position shows that the cluster does not continue the backups. */
export function placeSnapshot(catalog: Catalog, observed: Observed, differs = false): Placement {
  const [newest] = catalog.timelines;
  // Each record that is lost may have begun a timeline, and may be put back.
  const lost = catalog.strays.length;
  const timeline = Math.max(newest?.number ?? 0, catalog.refusal?.timeline ?? 0) + lost + 1;
  if (newest === undefined) return { relation: 'first', timeline };
  const relation = relate(catalog, newest, observed, differs);
  if (relation === 'replaces') return { relation, timeline };
  const adopts = listUnnumbered(newest);
  return {
    relation,
    timeline: newest.number,
    ...(adopts.length > 0 && { adopts }),
    ...(relation === 'unplaced' && { unplacedAt: newest.end.index }),
  };
}

function relate({ contents }: Catalog, newest: Timeline, observed: Observed, differs: boolean): Placement['relation'] {
  const last = findLastRecord(newest);
  const isOther = differs || observed.hasDiverged || (last !== undefined && contradicts(observed, last, contents));
  // A member without a majority can be left over from before a restore, so it never begins a timeline.
  if (!observed.isCurrent)
    return !isOther && reachesEnd(observed, newest) && newest.number === 1 ? 'continues' : 'unplaced';
  return isOther ? 'replaces' : relateByPosition(observed, newest, last?.index ?? 0);
}

function reachesEnd({ index, term }: Observed, { end }: Timeline): boolean {
  return index >= end.index && (term ?? Infinity) >= (end.term ?? 0);
}

/** Places a snapshot that a majority has confirmed, and that contradicts nothing in the repository. */
function relateByPosition(observed: Observed, newest: Timeline, lastSnapshotIndex: number): Placement['relation'] {
  const { index, applied } = observed;
  const { end } = newest;
  if (applied !== null) {
    const hasGoneBack = Math.max(index, applied.index) < end.index || (applied.term ?? Infinity) < (end.term ?? 0);
    if (hasGoneBack) return 'replaces';
    if (applied.term !== null) return 'continues';
  }
  if (reachesEnd(observed, newest)) return 'continues';
  if (index >= end.index || index < lastSnapshotIndex || index + UNCOUNTED_ENTRIES < end.index) return 'replaces';
  if (applied !== null || observed.isShipping) return 'continues';
  // A log has to be in some timeline, and a needless one costs only a warning.
  return observed.beginsHistory ? 'replaces' : 'unplaced';
}

function findLastRecord({ backups }: Timeline): SnapshotRecord | undefined {
  return backups.find(({ isUnplaced, defect }) => !isUnplaced && defect !== 'no-record')?.record;
}

/** Whether two states cannot be of one log. Along a log, an entry raises the revision by at most one. */
export function contradicts(a: State, b: State, { hasRevisions }: { hasRevisions: boolean }): boolean {
  if (haveOtherIds(a, b)) return true;
  const [low, high] = a.index <= b.index ? [a, b] : [b, a];
  const entries = high.index - low.index;
  if (low.term !== null && high.term !== null && (entries === 0 ? low.term !== high.term : low.term > high.term))
    return true;
  if (!hasRevisions || low.revision === null || high.revision === null) return false;
  return high.revision < low.revision || high.revision - low.revision > entries + REVISION_SLACK;
}

/** Format 1 does not name timelines, so a later record says which of its objects it continues. */
function listUnnumbered({ histories, backups }: Timeline): string[] {
  const logs = histories.map(({ history }) => history).filter((name) => parseHistory(name).timeline === undefined);
  const snapshot = backups.find(({ record }) => record.timeline === undefined)?.record.object;
  return [...logs.slice(0, ADOPTED_HISTORIES), ...(snapshot === undefined ? [] : [snapshot])];
}
