// Makes one complete database from one transaction and whatever completes it.
import type { FilledBucket, FreshBucket, TreeFiller } from '../../../formats/bbolt/write/fresh-file.ts';
import type { DoubtfulKey } from '../../../model/salvage.ts';
import type { LogIndex, LogPosition } from '../../../model/raft.ts';
import type { EtcdRequest } from '../data/requests.ts';
import { completeKeys, type CompletedKeys } from './complete-keys.ts';
import type { Doubts } from './doubts.ts';
import { type IntactLog, readRequests } from './log-facts.ts';
import type { Supply } from './patches.ts';
import { encodePosition } from './rows.ts';
import { checkBuckets, repairBuckets, type RepairedBuckets } from './small-buckets.ts';
import type { Schema, View, ViewKeys } from './view.ts';

/** The transaction that a salvage starts from. */
export interface Base {
  /** Its name in sentences. Null if no transaction can be used, and every row comes from elsewhere. */
  readonly label: string | null;
  readonly origin: View['origin'] | null;
  readonly schema: Schema;
  readonly keys: Pick<ViewKeys, 'runs' | 'gaps' | 'torn'>;
}

export interface Materials {
  readonly log: IntactLog;
  readonly supplies: Iterable<Supply>;
  readonly others: Iterable<Schema>;
}

export interface SalvagedDb extends CompletedKeys, RepairedBuckets, Pick<Base, 'label' | 'origin'> {
  readonly applied: LogIndex;
  /**
   * Set if the salvage has applied entries itself: the last entry of the base, and the last one that it has applied.
   */
  readonly advanced?: { readonly from: LogIndex; readonly to: LogPosition };
  readonly doubts: Doubts;
}

/** @param doubts What is already known to be in doubt about this base. */
export function salvageDb(base: Base, { log, supplies, others }: Materials, doubts: Doubts): SalvagedDb {
  const { applied, compaction, buckets } = base.schema;
  const schema = { applied, compaction, buckets: checkBuckets(buckets) };
  const keys = completeKeys(schema, base.keys, { supplies, log, doubts });
  const repaired = repairBuckets(schema, keys, others, doubts);
  return { ...keys, ...repaired, label: base.label, origin: base.origin, applied, doubts };
}

/** Names the keys of the entries that the server is going to apply, if they may have another outcome than before. */
export function doubtKeptEntries(db: SalvagedDb, { schema }: Base, log: IntactLog): void {
  const { applied, hasLostRights, compacted, doubts } = db;
  const isRenumbered = compacted > schema.compaction.scheduled;
  if (!doubts.isEmpty) doubtLaterEntries(log, applied, { hasLostRights, isRenumbered }, doubts);
}

/**
 * The server applies the rest of the log at its start. If one entry has another outcome than it had before, all later
 * ones get other revisions, and their comparisons may fail too.
 * @param changes.isRenumbered Set if keys may have the right value at another revision, which fails a comparison too.
 */
export function doubtLaterEntries(
  log: IntactLog,
  applied: LogIndex,
  { hasLostRights, isRenumbered }: { hasLostRights: boolean; isRenumbered: boolean },
  doubts: Doubts,
): void {
  const mayDiffer = doubts.concernsKeys || hasLostRights || isRenumbered;
  for (const { request } of readRequests(log, applied + 1, log.last)) {
    const isConditional = request.conditions.length > 0 && mayDiffer;
    if (!isConditional && !request.mayFail && !hasLostRights) continue;
    nameKeysOf(request, isConditional ? 'damaged' : 'old', doubts);
  }
}

export function nameKeysOf({ onSuccess, onFailure }: EtcdRequest, risk: DoubtfulKey['risk'], doubts: Doubts): void {
  for (const operation of [...onSuccess, ...onFailure]) {
    if (operation.kind === 'end-lease') continue;
    if (operation.kind === 'delete' && operation.end !== undefined) doubts.addKeys(operation.key, operation.end);
    else doubts.name(operation.key, risk);
  }
}

/** The content of the new file. The keys are streamed. */
export function listBuckets({ history, buckets }: SalvagedDb): (FreshBucket | FilledBucket)[] {
  const fill = (tree: TreeFiller): void => {
    for (const piece of history.rowsAndLeaves()) {
      if ('leaf' in piece) tree.putLeaf(piece.leaf);
      else tree.put(encodePosition(piece, piece.isTombstone), Buffer.from(piece.message));
    }
  };
  const small = [...buckets].map(([name, rows]) => ({
    name,
    items: [...rows]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, value]) => [Buffer.from(key, 'latin1'), value] as const),
  }));
  return [...small, { name: 'key', fill }];
}
