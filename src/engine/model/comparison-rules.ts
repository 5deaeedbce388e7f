import type { LogIndex } from '../raft/core/types.ts';
import type { MemberReport } from './member-report.ts';

/** What may be expected when the data of two sound members of one cluster is compared. */
export interface ComparisonRules {
  /** The entries before this index are not replicated: each member writes its own, so they are never compared. */
  firstSharedIndex: LogIndex;
  /** Whether `state.revision` is a counter that never falls and that one entry raises by one at most. */
  countsRevisions: boolean;
  /** Whether a report shows that the file with the state is there, and that its content was not read. */
  isStateUnread(report: MemberReport): boolean;
}

const USUAL: ComparisonRules = { firstSharedIndex: 1, countsRevisions: false, isStateUnread: () => false };

/**
 * By `software.name`, which the evidence files of every version contain.
 */
const BY_SOFTWARE: ReadonlyMap<string, Partial<ComparisonRules>> = new Map([
  // A node that joins bootstraps its own log with the members of that moment, and the leader never replaces the entry.
  [
    'vault',
    { firstSharedIndex: 2, isStateUnread: ({ state, appliedIndex }) => state === null && appliedIndex !== null },
  ],
]);

const BY_STORE: Readonly<Partial<Record<MemberReport['store'], Partial<ComparisonRules>>>> = {
  etcd: { countsRevisions: true, isStateUnread: ({ state }) => state !== null && state.hash === null },
  // Its revision is that of its newest live key, so it falls when that key is deleted.
  native: { isStateUnread: ({ state }) => state !== null && state.keys === null },
};

export function comparisonRules({ store, software }: Pick<MemberReport, 'store' | 'software'>): ComparisonRules {
  return { ...USUAL, ...BY_STORE[store], ...BY_SOFTWARE.get(software?.name ?? '') };
}

/** The first index at which the logs of these members may be compared. */
export function firstComparedIndex(...reports: readonly Pick<MemberReport, 'store' | 'software'>[]): LogIndex {
  return Math.max(1, ...reports.map((report) => comparisonRules(report).firstSharedIndex));
}
