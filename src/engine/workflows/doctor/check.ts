import type { CheckLine } from '../../model/check-line.ts';

/**
 * One check of `doctor`; `name` is its id, which scripts rely on. `ok` null with a `fix` is a warning; without one it
 * could not be known, or there is nothing to judge.
 */
export interface DoctorCheck extends CheckLine {
  /** What helps: a sentence, or a command to type. */
  readonly fix?: string;
  /** Set where `fix` is a command: one of this tool, which takes the connection flags, or any other. */
  readonly fixCommand?: FixCommand['program'];
  /** Set where the check could not find its answer, as opposed to having nothing to judge. */
  readonly isUnknown?: true;
}

/** A fix that the operator can type as it is. */
export interface FixCommand {
  readonly program: 'tool' | 'other';
  readonly line: string;
}

export function toolFix(line: string): FixCommand {
  return { program: 'tool', line };
}

export function shellFix(line: string): FixCommand {
  return { program: 'other', line };
}

function fixFields(fix: string | FixCommand): Pick<DoctorCheck, 'fix' | 'fixCommand'> {
  return typeof fix === 'string' ? { fix } : { fix: fix.line, fixCommand: fix.program };
}

export function good(name: string, detail: string): DoctorCheck {
  return { name, ok: true, detail };
}

export function wrong(name: string, detail: string, fix: string | FixCommand): DoctorCheck {
  return { name, ok: false, detail, ...fixFields(fix) };
}

export function warning(name: string, detail: string, fix: string | FixCommand): DoctorCheck {
  return { name, ok: null, detail, ...fixFields(fix) };
}

export function notKnown(name: string, why: string): DoctorCheck {
  return { name, ok: null, detail: `not known: ${why}`, isUnknown: true };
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
