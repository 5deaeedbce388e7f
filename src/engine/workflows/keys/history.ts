import type { Key } from '../../disk/keys.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { LogIndex } from '../../raft/core/types.ts';
import { describeRange } from '../replay/plan.ts';
import { otherHistory } from '../replay/proof.ts';
import { alignVersions } from './align.ts';
import { readRequests, refuseTooMany, type Request, toVersion, type Version } from './facts.ts';
import { type KeySources, type KeyState, type Selection, skipState } from './key-sources.ts';
import { type KeyChange, Ledger } from './ledger.ts';
import { ValueStore } from './values.ts';

export interface History {
  /** In the order in which they happened. */
  readonly changes: readonly KeyChange[];
  readonly findings: readonly Finding[];
}

/** The selected part of a state. */
export interface ReadState {
  readonly state: KeyState;
  readonly versions: readonly Version[];
  readonly live: ReadonlyMap<Key, Version>;
}

/**
 * Combines all that the sources hold about the selected keys.
 * @throws {RefusedError} `other-history` if two sources hold different content at one revision.
 */
export async function readHistory(sources: KeySources, selection: Selection): Promise<History> {
  const values = new ValueStore();
  const findings: Finding[] = [];
  const states: ReadState[] = [];
  for (const state of sources.states) {
    const [versions, live] = [[] as Version[], new Map<Key, Version>()];
    try {
      await state.read(selection.prefix, (row) => {
        if (!selection.has(row.key)) return;
        const version = toVersion(row, state.label, state.index, values);
        refuseTooMany(versions.push(version));
        if (row.isLive) live.set(row.key, version);
      });
      states.push({ state, versions, live });
    } catch (error) {
      findings.push(skipState(state, error));
    }
  }
  const requests = readRequests(sources, selection, 1, values);
  const { changes } = followKeys(sources, { selection, states, requests, values });
  return { changes, findings: [...findings, ...warnOfGaps(sources, states[0]?.state.index)] };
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
  return findGaps(sources, after).map((gap) =>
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
  const written = new Map(requests.map(({ index }) => [index, [] as Version[]]));
  const steps: { position: number; take: () => void }[] = requests.map((request) => {
    const { index } = request;
    const source = `log of ${sources.stream.pieceAt(index)?.source.label}`;
    const isAllStored = fullyStored.some(({ from, to }) => from <= index && index <= to);
    return { position: index, take: () => ledger.addRequest(request, source, written.get(index) ?? [], isAllStored) };
  });
  for (const version of mergeVersions(states)) {
    const ofRequest = written.get(version.index ?? 0);
    if (ofRequest === undefined) steps.push({ position: version.position, take: () => ledger.addVersion(version) });
    else ofRequest.push(version);
  }
  for (const { to } of findGaps(sources, 0)) steps.push({ position: to, take: () => ledger.noteGap() });
  for (const { state, live } of states)
    steps.push({ position: state.index, take: () => ledger.settle(live, state.label, state.index) });
  // Steps at the same position keep the order in which they were added.
  for (const { take } of steps.sort((a, b) => a.position - b.position)) take();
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
  const { historyAfter } = state;
  const oldest = versions.find(({ revision }) => revision >= (historyAfter ?? Infinity));
  if (historyAfter === 0) return [{ from: first, to: state.index }];
  return oldest === undefined ? [] : [{ from: Math.max(first, oldest.position + 1), to: state.index }];
}

/** Keeps each version once, from the state that places it best. */
function mergeVersions(states: readonly ReadState[]): Version[] {
  const merged = new Map<string, Version>();
  for (const version of states.flatMap(({ versions }) => versions)) {
    const id = `${version.revision} ${version.key}`;
    const other = merged.get(id);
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
