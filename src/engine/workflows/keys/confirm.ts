// Settles the changes that only a log shows, with as little replay and as few snapshots as possible.
import { findFirst } from '../../model/collections.ts';
import type { Finding } from '../../model/finding.ts';
import type { LogIndex } from '../../model/raft.ts';
import { describeRange } from '../../operations/replay/plan.ts';
import type { SnapshotSource } from '../../operations/replay/sources.ts';
import { beginsEmpty, type History, type HistoryReader } from './history.ts';
import type { KeySources } from './key-sources.ts';
import type { KeyChange } from './ledger.ts';
import { type ServerOptions, warnNotReplayed, withReplayedState } from './replayed-state.ts';

/** A scratch server keeps every version, so a replay that would be longer begins again at a later snapshot. */
const RUN_ENTRIES = 200_000;

/** A state with which a replay can begin. */
interface Base {
  readonly index: LogIndex;
  /** The last entry to which the log leads from it. */
  readonly reach: LogIndex;
  /** Returns null for the empty state of a new cluster, and undefined if the snapshot cannot be used. */
  open(): Promise<SnapshotSource | null | undefined>;
}

interface Run {
  /** Undefined if no state leads to these entries. */
  readonly base: Base | undefined;
  /** The first and the last entry that is in doubt. */
  readonly from: LogIndex;
  to: LogIndex;
}

/**
 * Adds states to the reader until nothing that matters is in doubt, or nothing more can be tried. A confirmation can
 * raise a new doubt: if the last write of a key has failed, the one before it counts.
 */
export async function confirmHistory(
  reader: HistoryReader,
  findDoubts: (history: History) => readonly KeyChange[],
  options: ServerOptions,
): Promise<History> {
  const { sources } = reader;
  const bases = new Set(listBases(reader));
  const warnings = new Map<string, Finding>();
  const tried: (Pick<Run, 'from' | 'to'> & { isFinal: boolean })[] = [];
  const isOpen = ({ position, outcome }: KeyChange): boolean =>
    !tried.some(
      ({ from, to, isFinal }) =>
        position === to || (from <= position && position < to && (isFinal || outcome === 'no-effect')),
    );

  async function replay({ base, from, to }: Run): Promise<void> {
    if (base === undefined) {
      const reason = `no snapshot leads to ${describeRange({ from, to })}`;
      if (sources.repository !== null) warnings.set(reason, warnNotReplayed(reason, 'Add an earlier snapshot'));
      return void tried.push({ from, to, isFinal: true });
    }
    const snapshot = await base.open();
    if (snapshot === undefined) return void bases.delete(base);
    const run = { base: snapshot, to, keepsHistory: true };
    const replayed = await withReplayedState(sources, run, options, async (state) => {
      await reader.addState(state);
      return state.completeFrom !== undefined;
    });
    if ('warning' in replayed) warnings.set(replayed.warning.message, replayed.warning);
    // If the server had to apply a compaction, what it has discarded needs another replay that ends earlier.
    tried.push({ from, to, isFinal: 'warning' in replayed || replayed.result });
  }

  for (;;) {
    const history = reader.combine();
    const doubts = findDoubts(history);
    const runs = sources.replayRules.apply === null ? [] : planRuns(sources, [...bases], doubts.filter(isOpen));
    for (const run of runs) await replay(run);
    if (runs.length === 0 && !(await addNextSnapshot(reader, history, doubts)))
      return { ...history, findings: [...history.findings, ...warnings.values()] };
  }
}

/** The oldest first. Of two at the same entry, the one that needs no download comes last. */
function listBases(reader: HistoryReader): Base[] {
  const { sources } = reader;
  const { snapshots, repository, stream } = sources;
  const bases: Omit<Base, 'reach'>[] = [
    ...(beginsEmpty(sources) ? [{ index: 0, open: async () => null }] : []),
    ...(repository?.later ?? []).map((stored) => ({
      index: stored.index,
      open: async () => (await reader.addStored(stored)) ?? undefined,
    })),
    ...snapshots.map((snapshot) => ({ index: snapshot.report.index ?? 0, open: async () => snapshot })),
  ];
  return bases.map((base) => ({ ...base, reach: stream.reachFrom(base.index) })).sort((a, b) => a.index - b.index);
}

/**
 * A run goes from the last snapshot before a doubt to the last doubt that it can reach. It ends before a gap, and
 * before an entry that a replay may be unable to cross, such as an upgrade.
 */
function planRuns({ stream, replayRules }: KeySources, bases: readonly Base[], doubts: readonly KeyChange[]): Run[] {
  const crossesBarrier = (from: LogIndex, to: LogIndex): boolean =>
    (barriers[findFirst(barriers, (barrier) => barrier > from)] ?? Infinity) <= to;
  const positions = [...new Set(doubts.map(({ position }) => position))].sort((a, b) => a - b);
  const barriers: LogIndex[] = [];
  for (const entry of stream.entries({ from: (positions[0] ?? 0) + 1, to: positions.at(-1) ?? 0 }))
    if (replayRules.needsSnapshot(entry)) barriers.push(entry.index);

  const runs: Run[] = [];
  for (const position of positions) {
    // The log leads at least as far from a later state as from an earlier one.
    const last = bases[findFirst(bases, ({ index }) => index >= position) - 1];
    const base = last !== undefined && position <= last.reach ? last : undefined;
    const run = runs.at(-1);
    const canReach =
      run?.base === undefined ? false : position <= Math.min(run.base.reach, run.base.index + RUN_ENTRIES);
    if (run !== undefined && (run.base === base || canReach) && !crossesBarrier(run.to, position)) run.to = position;
    else runs.push({ base, from: position, to: position });
  }
  return runs;
}

/**
 * Where no server has confirmed a write, the next snapshot of the repository may: if it keeps old versions, or if the
 * key did not change before it. Returns whether there was such a snapshot.
 */
async function addNextSnapshot(reader: HistoryReader, { changes }: History, doubts: readonly KeyChange[]) {
  const later = reader.sources.repository?.later ?? [];
  const writes = new Set(doubts.filter(({ outcome, content }) => outcome === 'unproven' && content?.lease === null));
  const keepsVersions = reader.sources.states.some(({ historyAfter }) => historyAfter !== null);
  const changedAt = new Map<KeyChange['key'], LogIndex>();
  for (const change of later.length === 0 || writes.size === 0 ? [] : changes.toReversed()) {
    const { key, position, outcome } = change;
    const next = writes.has(change) ? later[findFirst(later, ({ index }) => index >= position)] : undefined;
    if (
      next !== undefined &&
      (keepsVersions || next.index < (changedAt.get(key) ?? Infinity)) &&
      !reader.hasTaken(next)
    ) {
      await reader.addStored(next);
      return true;
    }
    if (outcome === 'stored' || outcome === 'applied') changedAt.set(key, position);
  }
  return false;
}
