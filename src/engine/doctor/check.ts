import type { CheckLine } from '../model/check-line.ts';

/**
 * One check of `doctor`; `name` is its id, which scripts rely on. `ok` null with a `fix` is a warning; without one it
 * could not be known, or there is nothing to judge.
 */
export interface DoctorCheck extends CheckLine {
  /** What helps: a sentence, or a command to type. */
  readonly fix?: string;
}

export function good(name: string, detail: string): DoctorCheck {
  return { name, ok: true, detail };
}

export function wrong(name: string, detail: string, fix: string): DoctorCheck {
  return { name, ok: false, detail, fix };
}

export function warning(name: string, detail: string, fix: string): DoctorCheck {
  return { name, ok: null, detail, fix };
}

export function notKnown(name: string, why: string): DoctorCheck {
  return { name, ok: null, detail: `not known: ${why}` };
}

/** A check that is required and could not be made: the answer is then neither well nor ill. */
export function unread(name: string, why: string): DoctorCheck {
  return { ...notKnown(name, why), isUnread: true };
}

/** What a list of checks amounts to. */
export function stateOf(checks: readonly DoctorCheck[]): 'well' | 'ill' | 'unverified' {
  if (checks.some(({ ok }) => ok === false)) return 'ill';
  return checks.some(({ isUnread }) => isUnread === true) ? 'unverified' : 'well';
}

/** How a check counts: `warning` where nothing failed and something should be done, `unknown` where `ok` is null. */
export function standingOf({ ok, fix }: DoctorCheck): 'wrong' | 'warning' | 'unknown' | 'good' {
  if (ok !== null) return ok ? 'good' : 'wrong';
  return fix === undefined ? 'unknown' : 'warning';
}

const ORDER = ['wrong', 'warning', 'unknown', 'good'] as const;

/** The worst first, else in their order. */
export function byWeight(checks: readonly DoctorCheck[]): DoctorCheck[] {
  return ORDER.flatMap((standing) => checks.filter((check) => standingOf(check) === standing));
}
