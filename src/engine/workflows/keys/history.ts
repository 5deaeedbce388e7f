import type { Key, KeyRow } from '../../disk/keys.ts';
import { addToGroup } from '../../model/collections.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { LogIndex } from '../../model/raft.ts';
import { describeRange } from '../../operations/replay/plan.ts';
import { otherHistory } from '../../operations/replay/proof.ts';
import type { SnapshotSource } from '../../operations/replay/sources.ts';
import type { Piece } from '../../operations/replay/stream.ts';
import type { StoredSnapshot } from '../repository/fetch-timeline.ts';
import { alignVersions } from './align.ts';
import {
  MAX_FACTS,
  readRequests,
  refuseTooMany,
  type Request,
  toVersion,
  UNCOUNTED_FACTS,
  type Version,
} from './facts.ts';
import { type KeySources, type KeyState, openSnapshotState, type Selection, skipState } from './key-sources.ts';
import { type KeyChange, Ledger } from './ledger.ts';
import { dropRepeats } from './repeats.ts';
import { TailFilter, Touched } from './touched.ts';
import { ValueStore } from '../../sites/paths/value-store.ts';

/** With so few rows, holding them costs less than reading their state again. */
const UNFILTERED_ROWS = 20_000;

export interface History {
  /** In the order in which they happened. */
  readonly changes: readonly KeyChange[];
  /** With `tail`, the number of earlier changes that `changes` lacks. */
  readonly omitted: number;
  readonly findings: readonly Finding[];
}

/** The selected part of a state. */
export interface ReadState {
  readonly state: KeyState;
  readonly versions: readonly Version[];
  readonly live: ReadonlyMap<Key, Version>;
}

export interface HistoryOptions {
  /** Only so many of the last changes are wanted. No state may be added later. */
  readonly tail?: number | undefined;
  /** A state with more selected rows is read again after they have been counted. */
  readonly uncounted?: number;
}

/** Collects all that the sources hold about the selected keys. Further states can be added later. */
export class HistoryReader {
  private readonly values = new ValueStore();
  private readonly states: ReadState[] = [];
  private readonly findings: Finding[] = [];
  private readonly taken = new Set<StoredSnapshot>();
  private requests: readonly Request[] = [];
  private omitted = 0;

  private constructor(
    readonly sources: KeySources,
    private readonly selection: Selection,
    private readonly uncounted: number,
  ) {}

  /** Of the later snapshots in a repository, it reads only those to which no log leads. */
  static async open(sources: KeySources, selection: Selection, options: HistoryOptions = {}): Promise<HistoryReader> {
    const { states, stream, repository } = sources;
    const { tail, uncounted = tail === undefined ? UNCOUNTED_FACTS : UNFILTERED_ROWS } = options;
    const reader = new HistoryReader(sources, selection, uncounted);
    const later = repository?.later ?? [];
    const leadsTo = (state: KeyState, { index }: StoredSnapshot): boolean =>
      state.index <= index && stream.reachFrom(state.index) >= index;
    const isSole = (state: KeyState): boolean =>
      states.length === 1 && !('salvage' in state) && later.every((stored) => leadsTo(state, stored));
    for (const state of states)
      if (tail !== undefined && isSole(state)) {
        reader.requests = readRequests(sources, selection, { from: 1 }, reader.values);
        await reader.addState(state, new TailFilter(new Touched(reader.requests), tail));
        if (reader.states.length > 0) return reader;
      } else await reader.addState(state);
    for (const stored of later) {
      const { index } = stored;
      if (reader.states.some(({ state }) => leadsTo(state, stored))) continue;
      await reader.addStored(stored);
      // No replay can begin with a snapshot that no log follows.
      if (stream.pieceAt(index + 1) === undefined) stored.discard();
    }
    const read = { ...sources, states: reader.states.map(({ state }) => state) };
    reader.requests = readRequests(read, selection, { from: 1 }, reader.values);
    return reader;
  }

  async addState(state: KeyState, filter?: TailFilter): Promise<void> {
    const { selection, values, uncounted } = this;
    const [versions, live] = [[] as Version[], new Map<Key, Version>()];
    const read = async (visit: (row: KeyRow) => unknown): Promise<void> =>
      state.read(selection.prefix, (row) => void (selection.has(row.key) && visit(row)));
    function keep(row: KeyRow): void {
      const version = toVersion(row, state.label, state.index, values);
      refuseTooMany(versions.push(version));
      if (row.isLive) live.set(row.key, version);
    }
    try {
      let count = 0;
      await read((row) => {
        if (++count <= uncounted) keep(row);
        if (filter === undefined) refuseTooMany(count);
        else filter.note(row);
      });
      if (count > uncounted) {
        versions.length = 0;
        live.clear();
        const isNeeded = (row: KeyRow): boolean => filter?.needs(row) ?? true;
        let needed = 0;
        if (count > MAX_FACTS) await read((row) => isNeeded(row) && refuseTooMany(++needed));
        await read((row) => (isNeeded(row) ? keep(row) : this.omitted++));
      }
      this.states.push({ state, versions, live });
    } catch (error) {
      this.omitted = 0;
      this.findings.push(skipState(state, error));
    }
  }

  /** Downloads a snapshot of the repository, and reads it once. Returns null if it cannot be used. */
  async addStored(stored: StoredSnapshot): Promise<SnapshotSource | null> {
    const fetched = await stored.fetch();
    if (!this.taken.has(stored)) {
      this.taken.add(stored);
      if ('warning' in fetched) this.findings.push(fetched.warning);
      else await this.addState(openSnapshotState(fetched.snapshot, this.sources));
    }
    return 'warning' in fetched ? null : fetched.snapshot;
  }

  hasTaken(stored: StoredSnapshot): boolean {
    return this.taken.has(stored);
  }

  /** @throws {RefusedError} `other-history` if two sources hold different content at one revision. */
  combine(): History {
    const { sources, selection, requests, values } = this;
    // A replayed state holds every version, so it places them better than a compacted one does.
    const isCovered = ({ index, completeFrom }: KeyState): boolean =>
      completeFrom === undefined &&
      this.states.some(({ state }) => (state.completeFrom ?? Infinity) <= index && index < state.index);
    const rank = ({ state }: ReadState): number => Number(state.completeFrom === undefined);
    const states = this.states
      .filter(({ state }) => !isCovered(state))
      .sort((a, b) => a.state.index - b.state.index || rank(a) - rank(b));
    for (const { state, versions } of states)
      for (const version of versions) [version.index, version.position] = [null, state.index];
    const { changes } = followKeys(sources, { selection, states, requests, values });
    return {
      changes: dropRepeats(changes),
      omitted: this.omitted,
      findings: [...this.findings, ...warnOfGaps(sources, states[0]?.state.index)],
    };
  }
}

/** Whether the log alone does not show what came of a change, or is the only source of its value. */
export function isInDoubt({ outcome, content }: KeyChange): boolean {
  return outcome === 'unproven' || (outcome === 'applied' && content !== null);
}

/** Whether the log begins with the first entry of a cluster that was empty then. */
export function beginsEmpty({ stream, members }: KeySources): boolean {
  return stream.pieceAt(1) !== undefined && members.every(({ reading }) => reading.report.restored !== true);
}

/** The ranges after `index` that the log lacks. */
function findGaps({ stream }: KeySources, index: LogIndex): { from: LogIndex; to: LogIndex }[] {
  const ends = [...stream.pieces, { first: stream.lastKnown + 1, last: Infinity }];
  return ends
    .map(({ first }, at) => ({ from: Math.max(index, ends[at - 1]?.last ?? 0) + 1, to: first - 1 }))
    .filter(({ from, to }) => from <= to);
}

/** @param after The entry of the oldest state that is used. */
export function warnOfGaps(sources: KeySources, after = 0): Finding[] {
  const { target } = sources;
  const gaps = findGaps(sources, target?.after ?? after).filter(({ from }) => from <= (target?.until ?? Infinity));
  return gaps.map((gap) =>
    finding('history-gap', 'warn', `no log holds ${describeRange(gap)}, so changes in that range may be missing`, {
      fix: 'Add a snapshot, or the data of another member',
    }),
  );
}

/** Passes the facts to a ledger, in the order of the log. */
export function followKeys(
  sources: KeySources,
  facts: { selection: Selection; states: readonly ReadState[]; requests: readonly Request[]; values: ValueStore },
): Ledger {
  const { selection, states, requests, values } = facts;
  const ledger = new Ledger(sources.rules, selection, values, beginsEmpty(sources));
  const fullyStored = states.flatMap((state) => placeVersions(state, requests, sources));
  const [logged, written] = [new Set(requests.map(({ index }) => index)), new Map<LogIndex, Version[]>()];
  const unlogged: Version[] = [];
  for (const version of mergeVersions(states))
    if (version.index !== null && logged.has(version.index)) addToGroup(written, version.index, version);
    else unlogged.push(version);
  const labels = new Map(sources.stream.pieces.map((piece) => [piece, `log of ${piece.source.label}`]));
  function addRequest(request: Request): void {
    const { index } = request;
    const source = labels.get(sources.stream.pieceAt(index) as Piece) ?? 'log';
    const isAllStored = fullyStored.some(({ from, to }) => from <= index && index <= to);
    ledger.addRequest(request, source, written.get(index) ?? [], isAllStored);
  }
  const steps = [
    ...findGaps(sources, 0).map(({ to }) => ({ position: to, take: () => ledger.noteGap() })),
    ...states.map(({ state: { index, label }, live }) => ({
      position: index,
      take: () => ledger.settle(live, label, index),
    })),
  ];
  const positionOf = (fact: Request | Version | (typeof steps)[number]): number =>
    'position' in fact ? fact.position : fact.index;
  // Facts at the same position keep this order.
  for (const fact of [...requests, ...unlogged, ...steps].sort((a, b) => positionOf(a) - positionOf(b)))
    if ('take' in fact) fact.take();
    else if ('operations' in fact) addRequest(fact);
    else ledger.addVersion(fact);
  return ledger;
}

/** Links the versions of a state to their entries. Returns the range of entries of which it holds every result. */
function placeVersions({ state, versions }: ReadState, requests: readonly Request[], { rules, stream }: KeySources) {
  if (rules.isRevisionIndex) {
    for (const version of versions) version.index = version.position = version.revision;
    return [];
  }
  const first = stream.reachBack(state.index);
  alignVersions(
    versions,
    requests.filter(({ index }) => first <= index && index <= state.index),
    first,
  );
  const { historyAfter, completeFrom } = state;
  if (completeFrom !== undefined && historyAfter !== 0) return [{ from: completeFrom, to: state.index }];
  const oldest = versions.find(({ revision }) => revision >= (historyAfter ?? Infinity));
  if (historyAfter === 0) return [{ from: first, to: state.index }];
  return oldest === undefined ? [] : [{ from: Math.max(first, oldest.position + 1), to: state.index }];
}

/** Keeps each version once, from the state that places it best. */
function mergeVersions(states: readonly ReadState[]): Version[] {
  const merged = new Map<string, Version>();
  for (const version of states.flatMap(({ versions }) => versions)) {
    const id = `${version.revision} ${version.key}`;
    const known = merged.get(id);
    if (known !== undefined && version.isDoubtful === true) continue;
    const other = known?.isDoubtful === true ? undefined : known;
    if (
      other !== undefined &&
      other.source !== version.source &&
      other.content?.value?.digest !== version.content?.value?.digest
    )
      throw otherHistory(`revision ${version.revision} differs between the ${other.source} and the ${version.source}`);
    if (other === undefined || (other.index === null && version.position <= other.position && version.index !== null))
      merged.set(id, version);
  }
  const versions = [...merged.values()].sort((a, b) => a.revision - b.revision);
  versions.reduceRight((later, version) => (version.position = Math.min(later, version.position)), Infinity);
  return versions;
}
