// Closes the gaps in the keys of one transaction as far as that is possible, and records what stays in doubt.
import { counted, showList } from '../../../model/measure-words.ts';
import type { LogIndex } from '../../../model/raft.ts';
import type { Doubts } from './doubts.ts';
import { type Guessed, guessWindow } from './guess-window.ts';
import { addGuessedRows, addTornRows } from './guessed-rows.ts';
import { History } from './history.ts';
import { type IntactLog, type LogFacts, readLogFacts } from './log-facts.ts';
import type { Surroundings } from './machine.ts';
import { patchGaps, type Supply } from './patches.ts';
import { END, isBefore, lastRevisionOf, type Position, type Span, splitAt, START, startOf } from './positions.ts';
import { type Proven, proveWindow, type ReplayJob } from './replay-window.ts';
import { keyOfRow, readTornRows } from './rows.ts';
import { describeSurroundings } from './surroundings.ts';
import { judgeUnprovenRows } from './unproven-rows.ts';
import type { Schema, ViewKeys } from './view.ts';
import { WatchedKeys } from './watched-keys.ts';
import { findNeighbours, findWindows, listDigests, type Surrounded, type Window } from './windows.ts';

export interface CompletedKeys {
  readonly history: History;
  readonly facts: LogFacts;
  /** The revision up to which the history is compacted or incomplete, or 0. */
  readonly compacted: number;
  /** Whether the entries before its applied index were found to give exactly its last rows. */
  readonly isEndProven: boolean;
  /** Where its rows come from, besides its own leaves, as sentences. */
  readonly method: readonly string[];
}

export function completeKeys(
  schema: Schema,
  keys: Pick<ViewKeys, 'runs' | 'gaps' | 'torn'>,
  { supplies, log, doubts }: { supplies: Iterable<Supply>; log: IntactLog; doubts: Doubts },
): CompletedKeys {
  const { applied, compaction } = schema;
  const patched = patchGaps(splitAt(keys.gaps, startOf(compaction.scheduled + 1)), schema, supplies);
  const history = new History(keys.runs, patched.patches, compaction.scheduled);
  // Even an intact tree may lack its last rows, so the log is always compared with its end.
  const isEndIntact = patched.open.at(-1)?.to !== END;
  const end: Span = { from: startOf(history.lastRevision() + 1), to: END };
  // An entry makes at most one revision, so the log cannot reach further back than this.
  const logged = patched.open.filter(({ to }) => to.main >= end.from.main - (log.last - log.first + 1));
  const surrounded = findNeighbours(history, isEndIntact ? [...logged, end] : logged);
  const facts = readLogFacts(log, applied, listDigests(surrounded));
  const watched = new WatchedKeys();
  const surroundings: Surroundings = {
    ...describeSurroundings(schema, facts),
    keepsValue: (key) => watched.keepsValue(key),
  };
  const job = { history, log, applied, surroundings, states: watched.states, isEndIntact };
  judgeUnprovenRows(job, patched, doubts);

  const torn = keys.torn.flatMap(readTornRows);
  for (const row of torn) watched.addKey(keyOfRow(row));
  const windows = findWindows(surrounded, facts, job);
  const outcomes = replayWindows(windows, job, watched, end, patched.open);
  const proven = windows.filter((window) => outcomes.get(window)?.kind === 'proven');
  const open = patched.open.filter((gap) => !proven.some(({ gaps }) => gaps.includes(gap)));
  const isEndProven = proven.some(({ gaps }) => gaps.at(-1)?.to === END);

  const completion = { ...job, watched, doubts };
  const tornRows = addTornRows(torn, open, completion);
  const named = new Set<Span>();
  let provenRows = 0;
  let guessedRows = 0;
  for (const [window, outcome] of outcomes) {
    const gap = window.gaps.findLast((each) => each !== end);
    if (outcome.kind === 'proven') provenRows += outcome.rows.length;
    if (outcome.kind === 'proven' || gap === undefined) continue;
    guessedRows += addGuessedRows(window, gap, outcome, completion);
    if (window.start === null || window.lacksEntries === true) continue;
    // Before the compaction, the rows at the ends of a window do not show which keys it has left.
    for (const each of window.gaps) if (each.from.main > compaction.scheduled) named.add(each);
  }
  for (const gap of open.filter((each) => !named.has(each)))
    doubts.addRevisions(gap, lastRevisionOf(gap) > compaction.finished ? 'old' : 'missing');

  const compacted = compactIncomplete(history, open, doubts);
  if (guessedRows > 0)
    doubts.addLoss(`${counted(guessedRows, 'key')} from the log may have another revision than before.`);
  if (!isEndProven && isAhead(surrounded.at(-1), facts, applied)) doubts.addEntries(applied + 1, log.last);
  for (const caveat of new Set(patched.used.flatMap((supply) => supply.caveat ?? []))) doubts.addLoss(caveat);
  const method = describeMethod(patched.used, { tornRows, provenRows, guessedRows });
  return { history, facts, compacted, isEndProven, method };
}

/** Returns the revision up to which the result counts as compacted, so that no client reads an incomplete history. */
export function compactIncomplete(history: History, open: readonly Span[], doubts: Doubts): number {
  const lastGap = open.findLast(({ from }) => from.main > history.compacted);
  if (lastGap === undefined) return history.compacted;
  const compacted = Math.min(lastRevisionOf(lastGap), history.lastRevision());
  doubts.addLoss(`The history up to revision ${compacted} is incomplete, so it is compacted, and watchers start over.`);
  return compacted;
}

function describeMethod(
  used: readonly Supply[],
  { tornRows, provenRows, guessedRows }: Record<'tornRows' | 'provenRows' | 'guessedRows', number>,
): string[] {
  return [
    ...(used.length === 0 ? [] : [`Lost rows are taken from ${showList(used.map(({ label }) => label))}.`]),
    ...(tornRows === 0 ? [] : [`${counted(tornRows, 'row')} can still be read on torn pages.`]),
    ...(provenRows === 0
      ? []
      : [`The log gives ${counted(provenRows, 'lost row')}, in line with the rows around them.`]),
    ...(guessedRows === 0 ? [] : [`The log gives the last write of ${counted(guessedRows, 'key')}.`]),
  ];
}

/** Whether the last row is of an entry that is going to be applied again, because its page has been reused. */
function isAhead(end: Surrounded | undefined, { writers }: LogFacts, applied: LogIndex): boolean {
  return (writers.get(end?.before[0]?.digest ?? '') ?? 0) > applied;
}

/**
 * Goes through the history once, and replays each window when it has reached its start. Proven rows are added at once.
 * @param end The gap after an intact tree. It is only checked, and nothing is guessed for it.
 * @param gaps All gaps in order, also those that the log does not reach.
 */
function replayWindows(
  windows: readonly Window[],
  job: ReplayJob,
  watched: WatchedKeys,
  end: Span,
  gaps: readonly Span[],
): Map<Window, Proven | Guessed> {
  for (const window of windows) watched.addWindow(window, job);
  const outcomes = new Map<Window, Proven | Guessed>();
  const closed = new Set<Span>();
  const waiting = windows.toReversed();
  const replayUpTo = (position: Position): void => {
    for (
      let next = waiting.at(-1);
      next !== undefined && !isBefore(position, startOfWindow(next));
      next = waiting.at(-1)
    ) {
      waiting.pop();
      const hasLostRows = next.gaps.some((gap) => gap !== end);
      if (watched.isFull) continue;
      const start = startOfWindow(next);
      const lost = gaps.findLast((gap) => isBefore(gap.from, start) && !closed.has(gap));
      const proof = proveWindow(next, job, lost === undefined ? 0 : lastRevisionOf(lost));
      if (proof.kind === 'unproven' && !hasLostRows) continue;
      const outcome = proof.kind === 'proven' ? proof : guessWindow(next, job);
      if (outcome !== null) outcomes.set(next, outcome);
      if (outcome?.kind !== 'proven') continue;
      for (const gap of next.gaps) closed.add(gap);
      for (const row of outcome.rows) watched.note(row);
      if (next.end === null) job.history.limit = outcome.revision + 1;
    }
  };
  for (const row of job.history.rows(START, watched.names)) {
    replayUpTo(row);
    if (row.main < job.history.limit) watched.note(row);
  }
  replayUpTo(END);
  for (const [window, outcome] of outcomes) {
    if (outcome.kind === 'proven') job.history.add(outcome.rows);
    // A guess is compared with the newest rows, and some of those are not known.
    else if (watched.isFull) outcomes.delete(window);
  }
  return outcomes;
}

function startOfWindow({ start, gaps }: Window): Position {
  return start === null ? (gaps[0]?.from ?? END) : startOf(start.revision + 1);
}
