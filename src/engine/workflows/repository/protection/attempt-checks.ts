// The checks of `doctor --repo` that judge the history of rehearsals and verifications.
import { commandText, placeholder } from '../../../model/command.ts';
import { type DoctorCheck, good, warning, wrong } from '../../../model/doctor-check.ts';
import { showDuration, showTime } from '../../../model/measure-words.ts';
import { type Attempt, describeOutcome, OWN_CHECK, startOf } from '../attempts/attempt.ts';
import { USUAL_PERIOD_MS } from '../attempts/due.ts';
import type { Standing } from '../attempts/standing.ts';
import { timeInName } from '../record.ts';
import type { Proofs } from './proofs.ts';
import { GRACE_MS } from './tasks.ts';

export const READ_THE_LOG = 'Read the log of snapshot follow';
const REHEARSE = 'Run snapshot rehearse --repo';

interface Context {
  /** How often a shipper rehearses, if one does. */
  readonly everyMs: number | undefined;
  /** Whether the newest restore lacks something now. */
  readonly isWeak: boolean;
  readonly nowMs: number;
  readonly repo: string;
  readonly isEncrypted: boolean;
}

export function checkProof(proofs: Proofs, context: Context): DoctorCheck {
  const { failedDrill } = proofs;
  const check = addFailedChecks(judgeProofs(proofs, context), proofs, context);
  const drills = failedDrill
    ? [`The restore drill, ${describeStart(failedDrill)}, ${describeOutcome(failedDrill)}`]
    : [];
  const detail = [check.detail, ...listAsides(proofs), ...drills].join('. ');
  if (failedDrill === null || check.ok !== true) return { ...check, detail };
  return warning(check.name, detail, 'Remove the cause, and run the drill again');
}

/** A scheduled check states what the backup has to do. One that was typed may only have a mistake, so it is a warning. */
function addFailedChecks(check: DoctorCheck, { failedChecks }: Proofs, { repo, isEncrypted }: Context): DoctorCheck {
  if (failedChecks.length === 0) return check;
  const failures = failedChecks.map(
    ({ id, label, attempt }) =>
      `The check ${id} (${label}) failed at ${showTime(timeInName(attempt))}, and has not passed since`,
  );
  const retire = commandText('snapshot rehearse', [], {
    repo,
    identity: isEncrypted ? placeholder('file') : undefined,
    'retire-check': [...new Set(failedChecks.map(({ id }) => id))],
  });
  const isScheduled = failedChecks.some(({ mode }) => mode === 'scheduled');
  const first = check.ok === false ? check.fix : isScheduled ? READ_THE_LOG : 'Check the command';
  const fix = `${first}. Only a pass of the same --check ends this. If that check no longer applies, run: ${retire}`;
  return (check.ok === false || isScheduled ? wrong : warning)(check.name, [check.detail, ...failures].join('. '), fix);
}

function judgeProofs(proofs: Proofs, { everyMs, isWeak, nowMs }: Context): DoctorCheck {
  const { last, verdict, provenMs, change } = proofs;
  const proven = describeProof(proofs, nowMs);
  if (verdict !== null && verdict.outcome !== 'passed') return judgeFailure(verdict, proven, isWeak);
  if (last !== null && last !== verdict) {
    const fix = last.mode === 'scheduled' ? READ_THE_LOG : REHEARSE;
    const advice = last.outcome === 'incomplete' ? fix : `Check that its machine has enough memory. ${fix}`;
    return warning(
      'restore',
      `${proven}. The last rehearsal, ${describeStart(last)}, ${describeOutcome(last)}`,
      advice,
    );
  }
  if (change !== null) return warning('restore', proven, REHEARSE);
  if (provenMs === 0) return warning('restore', proven, 'Add --rehearse-every 7d to snapshot follow');
  if (nowMs - provenMs <= (everyMs ?? USUAL_PERIOD_MS) + GRACE_MS) return good('restore', proven);
  return warning('restore', `${proven}, and the next is overdue`, everyMs === undefined ? REHEARSE : READ_THE_LOG);
}

function judgeFailure(failure: Attempt, proven: string, isWeak: boolean): DoctorCheck {
  const detail = `the last ${failure.kind} ${describeBriefly(failure)}; ${proven}`;
  if (failure.outcome === 'check-failed')
    return warning('restore', detail, `Check the command and the keys that it was given. ${REHEARSE}`);
  // The log has the output of the shipper's own checks, which a rehearsal without them would only hide.
  const isOwn =
    failure.mode === 'scheduled' && failure.content?.checks?.some(({ name, ok }) => name === OWN_CHECK && !ok);
  if (failure.outcome !== 'damaged') return wrong('restore', detail, isOwn === true ? READ_THE_LOG : REHEARSE);
  return isWeak
    ? wrong('restore', detail, 'When there is a new snapshot, run snapshot rehearse --repo')
    : warning('restore', `${detail}. The newest state no longer depends on that damage`, REHEARSE);
}

function describeProof({ passed, change, provenMs }: Proofs, nowMs: number): string {
  if (passed === null) return 'no proven restore is recorded';
  if (change !== null) return `the proof of ${showTime(startOf(passed))} does not count, because ${change}`;
  return `a restore was last proven at ${describeTime(provenMs, nowMs)}`;
}

/** The attempts that are shown, and change no verdict. */
function listAsides({ running, newest, last, verdict }: Standing): string[] {
  const isHidden = last !== verdict && verdict !== null && verdict.outcome !== 'passed';
  const later = newest !== last || isHidden ? newest : null;
  return [
    ...(later === null ? [] : [`An attempt, ${describeStart(later)}, ${describeOutcome(later)}`]),
    ...(running === null ? [] : [`An attempt on ${running.content?.host}, ${describeStart(running)}, has not ended`]),
  ];
}

/** The damage that a verification has found is judged by its own records, for as long as it matters. */
export function checkVerification(standing: Standing, nowMs: number): DoctorCheck[] {
  const { newest, running, last } = standing;
  if (newest === null && running === null) return [];
  const asides = listAsides({ ...standing, verdict: null });
  const check = (ok: true | null, ...parts: string[]): DoctorCheck => ({
    name: 'verification',
    ok,
    detail: [...parts, ...asides].join('. '),
  });
  if (last === null) return [check(null, 'none has read all objects yet')];
  if (last.outcome === 'passed')
    return [check(true, `all objects were intact at ${describeTime(startOf(last), nowMs)}`)];
  const ended = check(null, `the last one, ${describeStart(last)}, ${describeBriefly(last)}`);
  return [last.outcome === 'damaged' ? ended : warning(ended.name, ended.detail, 'Run snapshot verify --repo')];
}

/** Other checks name the damaged objects. */
function describeBriefly(attempt: Attempt): string {
  return attempt.outcome === 'damaged' ? 'found damage' : describeOutcome(attempt);
}

function describeStart(attempt: Attempt): string {
  return `begun at ${showTime(startOf(attempt))}`;
}

export function describeTime(atMs: number, nowMs: number): string {
  return `${showTime(atMs)} (${showDuration(Math.max(0, nowMs - atMs))} ago)`;
}
