// Finds the few attempts from which a repository is judged, however long its history is.
import { type AttemptKind, FAILURES, type Outcome } from '../../../model/proof.ts';
import { isFuture } from '../history/types.ts';
import type { ObjectStore } from '../object-store.ts';
import { type Attempt, ATTEMPT_LIMIT_MS, type AttemptName, mayBeRunning, startOf } from './attempt.ts';
import { listAttempts, readAttempt } from './objects.ts';

const VERDICTS: readonly Outcome[] = ['passed', ...FAILURES];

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
  /** The newest restore drill that has failed since `passed`, for a reason that need not lie in the backup. */
  failedDrill: Attempt | null;
}

/**
 * The standing of the rehearsals includes the real restores, and the drills that say something about the backup.
 * @param older Attempts that are not in the history, the newest first.
 * @param mode If given, the attempts of other modes are left out.
 */
export async function readStanding(
  store: ObjectStore,
  kind: AttemptKind,
  nowMs: number,
  older: readonly Attempt[] = [],
  mode?: Attempt['mode'],
): Promise<Standing> {
  const standing: Standing = {
    running: null,
    newest: null,
    last: null,
    verdict: null,
    passed: null,
    kills: 0,
    failedDrill: null,
  };
  const others =
    kind === 'rehearsal' ? merge(listAttempts(store, 'drill'), merge(listAttempts(store, 'restore'), older)) : older;
  for await (const name of merge(listAttempts(store, kind), others)) {
    if (name.mode === 'point' || name.mode !== (mode ?? name.mode) || isFuture(startOf(name), nowMs)) continue;
    let attempt = older.find((each) => each === name);
    const read = async (): Promise<Attempt> => (attempt ??= await readAttempt(store, name));
    const isRecent = name.outcome === 'begun' && nowMs - startOf(name) <= ATTEMPT_LIMIT_MS;
    if (name.kind === 'drill') await noteDrill(standing, name, read);
    else if (!isRecent || !mayBeRunning(await read(), nowMs)) await note(standing, name, read);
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

/** A drill can also fail on its spares, so only a pass and damage are verdicts on the backup. */
async function noteDrill(standing: Standing, name: AttemptName, read: () => Promise<Attempt>): Promise<void> {
  if (name.outcome === 'passed' || name.outcome === 'damaged') await note(standing, name, read);
  else if (VERDICTS.includes(name.outcome)) standing.failedDrill ??= await read();
}

/** Joins two lists that begin with the newest attempt. One that is in both is taken from the first. */
async function* merge(
  first: AsyncIterable<AttemptName>,
  second: AsyncGenerator<AttemptName> | readonly AttemptName[],
): AsyncGenerator<AttemptName> {
  const others = Symbol.asyncIterator in second ? second : second.values();
  try {
    let other = await others.next();
    for await (const name of first) {
      for (; !other.done && other.value.id >= name.id; other = await others.next())
        if (other.value.id !== name.id) yield other.value;
      yield name;
    }
    for (; !other.done; other = await others.next()) yield other.value;
  } finally {
    await others.return?.(undefined);
  }
}
