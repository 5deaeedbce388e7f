// Pure functions that say whether a cluster continues the log in a repository.
import type { EndpointState } from '../../../live/endpoint-state.ts';
import type { Backup, Catalog } from '../history/types.ts';
import { tagCluster } from '../record.ts';
import type { Tip } from '../segment.ts';
import type { HistoryStart, OpenHistory } from './states.ts';

/** A server does not read its index and its revision at the same instant. */
const REVISION_SLACK = 1000;

export type CommitState = EndpointState & { readonly index: number };

/** The stored log that reaches furthest. */
export interface StoredEnd {
  readonly backup: Backup;
  readonly history: OpenHistory;
  /** The ends of its last segments. */
  readonly tips: readonly Tip[];
}

/** What the member has in the place of one of those tips. */
export interface OwnEntry {
  readonly isSame: boolean;
  readonly endsHistory: boolean;
}

export function findStoredEnd({ timelines: [newest], reports }: Catalog): StoredEnd | null {
  const [backup] = (newest?.backups ?? [])
    .filter(({ history }) => history !== null)
    .sort(
      (a, b) =>
        b.shippedTo - a.shippedTo || b.lastIndex - a.lastIndex || Number(a.defect !== null) - Number(b.defect !== null),
    );
  const log = newest?.histories.find(({ history }) => history === backup?.history);
  if (backup === undefined || log === undefined) return null;
  const base = backup.record;
  const shipped = reports.get(log.history) ?? null;
  const history = {
    name: log.history,
    base,
    cursor: log.tips.at(-1) ?? { index: base.index, term: base.term, digest: null },
    atMs: log.spans.at(-1)?.atMs ?? backup.fromMs,
    appendedAtMs: null,
    // The lag goes on from the last proof of the shipper before.
    complete: shipped && {
      at: -Infinity,
      atMs: shipped.completeAtMs,
      index: shipped.index,
      revision: shipped.revision ?? null,
      member: shipped.member,
      clockAheadMs: shipped.clockAheadMs,
    },
    probedAt: null,
    clockNotes: log.clockNotes ?? [],
    joinedFrom: log.joinedFrom,
  };
  return { backup, history, tips: log.tips };
}

interface ResumeFacts {
  readonly state: CommitState;
  readonly own: readonly OwnEntry[];
  readonly recipients: string[];
  readonly hasRevisions: boolean;
}

/** Returns why the stored log cannot be continued, or null if it can. */
export function findBreak(
  { backup, history, tips }: StoredEnd,
  { state, own, recipients, hasRevisions }: ResumeFacts,
): HistoryStart | null {
  if (backup.lastIndex < backup.shippedTo || backup.defect !== null) return 'gap';
  const tags = [history.base.clusterId, null].map((clusterId) => tagCluster({ clusterId, recipients }));
  if (!tags.some((tag) => history.name.endsWith(tag))) return 'new-keys';
  if (own.some(({ isSame }) => !isSame) || contradicts(state, history, hasRevisions)) return 'restored';
  if (own.some(({ endsHistory }) => endsHistory)) return 'upgraded-or-recovered';
  // Without a segment, nothing shows that this member's log continues the snapshot.
  if (tips.length === 0) return 'first';
  // The cluster has no later entry that could show it either.
  return own.length === 0 && state.index <= history.cursor.index ? 'gap' : null;
}

/** Whether the cluster cannot have come from this history by applying entries. */
export function contradicts(state: CommitState, { base, cursor }: OpenHistory, hasRevisions: boolean): boolean {
  const { clusterId, term, index, revision, isLeader } = state;
  if (clusterId !== null && base.clusterId !== null && clusterId !== base.clusterId) return true;
  if ((term ?? Infinity) < (cursor.term ?? 0) || (isLeader && index < cursor.index)) return true;
  if (!hasRevisions || revision === null || base.revision === null) return false;
  const entries = index - base.index;
  const grown = revision - base.revision;
  // The slack is for a busy server. One that stays at the entry of the snapshot has to have its revision.
  return entries < 0 ? grown > REVISION_SLACK : grown < 0 || grown > entries + (entries === 0 ? 0 : REVISION_SLACK);
}
