// Finds the few attempts from which a repository is judged, however long its history is.
import { isFuture } from '../history/types.ts';
import type { ObjectStore } from '../object-store.ts';
import {
  type Attempt,
  ATTEMPT_LIMIT_MS,
  type AttemptKind,
  type AttemptName,
  mayBeRunning,
  type Outcome,
  startOf,
} from './attempt.ts';
import { listAttempts, readAttempt } from './objects.ts';

const VERDICTS: readonly Outcome[] = ['passed', 'check-failed', 'damaged', 'failed'];

/** Rehearsals of earlier points, and attempts that are dated in the future, are no part of it. */
export interface Standing {
  /** The newest attempt since the last verdict that has not ended, and may still be running. */
  running: Attempt | null;
  /** The newest other one. */
  newest: Attempt | null;
  /** The newest that was not cut short by the operator, or by a mistake in a command that was typed. */
  last: Attempt | null;
  /** The newest that has passed or failed. */
  verdict: Attempt | null;
  passed: Attempt | null;
  /** How many were killed since the last verdict. */
  kills: number;
}

/** @param older Attempts that are not in the history, the newest first. */
export async function readStanding(
  store: ObjectStore,
  kind: AttemptKind,
  nowMs: number,
  older: readonly Attempt[] = [],
): Promise<Standing> {
  const standing: Standing = { running: null, newest: null, last: null, verdict: null, passed: null, kills: 0 };
  for await (const name of merge(listAttempts(store, kind), older)) {
    if (name.mode === 'point' || isFuture(startOf(name), nowMs)) continue;
    let attempt = older.find((each) => each === name);
    const read = async (): Promise<Attempt> => (attempt ??= await readAttempt(store, name));
    const isRecent = name.outcome === 'begun' && nowMs - startOf(name) <= ATTEMPT_LIMIT_MS;
    if (!isRecent || !mayBeRunning(await read(), nowMs)) await note(standing, name, read);
    else if (standing.verdict === null) standing.running ??= await read();
    if (standing.passed !== null) break;
  }
  return standing;
}

async function note(standing: Standing, { mode, outcome }: AttemptName, read: () => Promise<Attempt>): Promise<void> {
  standing.newest ??= await read();
  if (outcome === 'interrupted' || (outcome === 'incomplete' && mode === 'manual')) return;
  standing.last ??= await read();
  if (VERDICTS.includes(outcome)) standing.verdict ??= await read();
  if (outcome === 'passed') standing.passed = await read();
  if (standing.verdict === null && (outcome === 'begun' || outcome === 'killed')) standing.kills += 1;
}

async function* merge(listed: AsyncIterable<AttemptName>, older: readonly Attempt[]): AsyncGenerator<AttemptName> {
  let left = older;
  for await (const name of listed) {
    yield* left.filter(({ id }) => id > name.id);
    left = left.filter(({ id }) => id < name.id);
    yield name;
  }
  yield* left;
}
