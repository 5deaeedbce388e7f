import type { CheckLine } from './check-line.ts';
import { formatCommand, type ShellCommand, type ToolCommand } from './command.ts';
import type { Cause } from './troubles.ts';

/**
 * One check of `doctor`. Scripts rely on its `name`. If `ok` is null, the check is a warning when it has a `fix`.
 * Without one, the answer is unknown or there is nothing to judge.
 */
export interface DoctorCheck extends CheckLine {
  /** What is wrong in a few words, if `detail` comes to that only at its end. */
  readonly brief?: string;
  /** Advice, as a sentence or as a command. */
  readonly fix?: string;
  /** Set if `fix` is a command, or describes one. A command of this tool still lacks the connection flags. */
  readonly fixCommand?: FixCommand;
  /** Set if `fix` names steps that `fixCommand` does not take. */
  readonly hasFurtherSteps?: true;
  /** Set if the check could not find its answer, as opposed to having nothing to judge. */
  readonly isUnknown?: true;
  /** Set if it has seen that the cluster has added this server, which has never run. */
  readonly isAwaited?: true;
  /** Set if the files are in order, and the running server has not loaded them. */
  readonly isUnloaded?: true;
  /** Set if what the check has found explains a server that does not serve. */
  readonly cause?: Cause;
}

/** A fix that the operator can type as it is. */
export type FixCommand = ShellCommand | ToolCommand<'member promote' | 'member replace' | 'snapshot save'>;

export function shellFix(line: string): FixCommand {
  return { line };
}

function fixFields(fix: string | FixCommand): Pick<DoctorCheck, 'fix' | 'fixCommand'> {
  return typeof fix === 'string' ? { fix } : { fix: formatCommand(fix), fixCommand: fix };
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

export function causedBy(cause: Cause, check: DoctorCheck): DoctorCheck {
  return { ...check, cause };
}

export function notKnown(name: string, why: string): DoctorCheck {
  return { name, ok: null, detail: `not known: ${why}`, isUnknown: true };
}

/** A required check that could not be made, so that the overall state is `unverified`. */
export function unread(name: string, why: string): DoctorCheck {
  return { ...notKnown(name, why), isUnread: true };
}

export function overallState(checks: readonly DoctorCheck[]): 'well' | 'ill' | 'unverified' {
  if (checks.some(({ ok }) => ok === false)) return 'ill';
  return checks.some(({ isUnread }) => isUnread === true) ? 'unverified' : 'well';
}

export function checkStatus({ ok, fix }: DoctorCheck): 'wrong' | 'warning' | 'unknown' | 'good' {
  if (ok !== null) return ok ? 'good' : 'wrong';
  return fix === undefined ? 'unknown' : 'warning';
}

const ORDER = ['wrong', 'warning', 'unknown', 'good'] as const;

/** Sorts the checks from the worst to the best, and otherwise keeps their order. */
export function worstFirst(checks: readonly DoctorCheck[]): DoctorCheck[] {
  return ORDER.flatMap((status) => checks.filter((check) => checkStatus(check) === status));
}
