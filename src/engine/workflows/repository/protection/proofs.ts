// What the rehearsals in the history say about the present backup. Doctor, the metrics and the scheduler all ask here.
import { type Basis, FAILURES, type Outcome } from '../../../model/proof.ts';
import { type Attempt, ATTEMPT_LIMIT_MS, describeOutcome, endOf, startOf, withEnding } from '../attempts/attempt.ts';
import { findBasis, findChange, findLastHistory } from '../attempts/basis.ts';
import { type FailedCheck, readFailedChecks } from '../attempts/failed-checks.ts';
import { findAttempt, writeAttempt } from '../attempts/objects.ts';
import { readStanding, type Standing } from '../attempts/standing.ts';
import type { Catalog } from '../history/types.ts';
import { findWeakness } from '../history/weakness.ts';
import type { ObjectStore } from '../object-store.ts';
import { nameByTime, timeInName } from '../record.ts';
import { type Consultation, pauseAfter, type Task } from './scheduler.ts';
import type { TaskRecord } from './tasks.ts';

export interface Proofs extends Standing {
  /** When the last rehearsal that passed began, or 0 if it does not count for the present backup. */
  readonly provenMs: number;
  /** Why it does not count. */
  readonly change: string | null;
  /** The operator's checks that have failed, and have neither passed nor been retired since. */
  readonly failedChecks: readonly FailedCheck[];
}

/** @param mode If given, only the attempts of that mode count. */
export async function readProofs(
  store: ObjectStore,
  catalog: Catalog,
  task: TaskRecord | null,
  nowMs: number,
  mode?: Attempt['mode'],
) {
  const basis = await findBasis(catalog);
  const standing = await readStanding(store, 'rehearsal', nowMs, listOlderAttempts(task, catalog, basis), mode);
  const { passed } = standing;
  const change = passed && findChange(passed.content?.basis, basis);
  const { verdict } = standing;
  const scheduled = task === null || verdict?.mode === 'scheduled' ? verdict : await readScheduledVerdict(store, nowMs);
  const failedChecks = await readFailedChecks(store, scheduled?.mode === 'scheduled' ? scheduled : null);
  const provenMs = passed !== null && change === null ? startOf(passed) : 0;
  return { ...standing, change, provenMs, failedChecks } satisfies Proofs;
}

export async function readScheduledVerdict(store: ObjectStore, nowMs: number): Promise<Attempt | null> {
  return (await readStanding(store, 'rehearsal', nowMs, [], 'scheduled')).verdict;
}

/** The rehearsals that an earlier version has kept only in the record of its task, the newest first. */
export function listOlderAttempts(task: TaskRecord | null, catalog: Catalog, present: Basis | null): Attempt[] {
  if (task === null || task.isInHistory === true) return [];
  const { outcome, detail, endedAt, succeededAt } = task;
  // The same record has to give the same names each time.
  const begin = (time: string): Attempt => {
    const id = nameByTime(Date.parse(time)).replace(/-.*/, '-00000000');
    return { kind: 'rehearsal', id, mode: 'scheduled', outcome: 'begun', content: null };
  };
  const attempts = outcome === 'done' ? [] : [withEnding(begin(endedAt), { outcome, detail }, Date.parse(endedAt))];
  if (succeededAt === null) return attempts;
  const provenMs = Date.parse(succeededAt);
  const basis = present === null || hasChangedSince(provenMs, catalog, present) ? undefined : present;
  const ending = { outcome: 'passed', detail: 'an earlier version has recorded only its time', basis } as const;
  return [...attempts, withEnding(begin(succeededAt), ending, provenMs)];
}

/** For a proof whose basis is not recorded: whether the objects show a change after it. */
function hasChangedSince(atMs: number, catalog: Catalog, { timeline, recipients, seal }: Basis): boolean {
  if (seal !== null && timeInName(findLastHistory(catalog, timeline) ?? '') > atMs) return true;
  const same = catalog.backups.filter(
    (backup) => backup.timeline === timeline && backup.record.recipients.toSorted().join() === recipients.join(),
  );
  return same.length < catalog.backups.length && same.every(({ fromMs }) => fromMs > atMs);
}

export function toTaskOutcome(outcome: Outcome): TaskRecord['outcome'] {
  if (outcome === 'passed') return 'done';
  return FAILURES.includes(outcome) ? 'failed' : 'incomplete';
}

/** The last result, as the record of a task has it. An attempt without a verdict does not hide a failure before it. */
export function toTaskResult({ last, verdict, provenMs, failedChecks }: Proofs): Consultation['last'] {
  const shown = verdict !== null && verdict.outcome !== 'passed' ? verdict : last;
  if (shown === null) return null;
  const failed = shown.outcome === 'passed' ? failedChecks.find(({ mode }) => mode === 'scheduled') : undefined;
  const detail = shown.content?.detail ?? `it ${describeOutcome(shown)}`;
  return {
    outcome: failed === undefined ? toTaskOutcome(shown.outcome) : 'failed',
    detail: failed === undefined ? detail : `the check ${failed.id} has not passed since it failed`,
    endedAt: new Date(endOf(shown)).toISOString(),
    succeededAt: provenMs === 0 ? null : new Date(provenMs).toISOString(),
    isInHistory: true,
  };
}

/**
 * Tells the scheduler when the next rehearsal is due. With `mayWrite`, it first adds what the history lacks. With
 * `hasChecks`, no other rehearsal takes the place of a scheduled one, because it may not have run the operator's checks.
 */
export async function consultHistory(
  store: ObjectStore,
  catalog: Catalog,
  timing: Pick<Task, 'everyMs' | 'retryMs'>,
  { stored, mayWrite, hasChecks }: { stored: TaskRecord | null; mayWrite: boolean; hasChecks?: boolean },
): Promise<Consultation> {
  for (const older of mayWrite ? listOlderAttempts(stored, catalog, await findBasis(catalog)) : [])
    if ((await findAttempt(store, older)) === null) await writeAttempt(store, older);
  const read = () => readProofs(store, catalog, stored, Date.now(), hasChecks === true ? 'scheduled' : undefined);
  let proofs = await read();
  if (mayWrite && proofs.last?.outcome === 'begun') {
    // The pause counts from now, because it may have run for hours. Other machines learn of the kill in this way too.
    await writeAttempt(store, withEnding(proofs.last, { outcome: 'killed', detail: 'it was killed' }));
    proofs = await read();
  }
  return { last: toTaskResult(proofs), dueAtMs: findDueMs(proofs, catalog, timing) };
}

function findDueMs(
  { running, last, verdict, kills, provenMs }: Proofs,
  catalog: Catalog,
  timing: Pick<Task, 'everyMs' | 'retryMs'>,
): number {
  // It would only find the same damage again.
  if (verdict?.outcome === 'damaged' && findWeakness(catalog) !== null) return Infinity;
  const isKilled = last?.outcome === 'killed' || last?.outcome === 'begun';
  return Math.max(
    last?.outcome === 'passed' && provenMs > 0 ? provenMs + timing.everyMs : 0,
    isKilled ? endOf(last) + pauseAfter(kills, timing) : 0,
    running === null ? 0 : startOf(running) + Math.min(ATTEMPT_LIMIT_MS, Math.max(timing.everyMs, timing.retryMs)),
  );
}
