import type { Command } from './model/command.ts';
import type { RuleId } from './rules/catalogue.ts';

export type { RuleId };

/** Exit codes. Scripts match on them, so a value never changes its meaning. */
export const EXIT = {
  ok: 0,
  bug: 1,
  usage: 2,
  findings: 3,
  refused: 4,
  declined: 5,
  unreachable: 6,
  drift: 7,
  partial: 8,
  'no-candidate': 9,
  'objective-missed': 10,
  unverifiable: 11,
} as const;

export type ExitName = keyof typeof EXIT;
export type ExitCode = (typeof EXIT)[ExitName];

/** When several exits hold, the first of this list counts. */
export const EXIT_PRECEDENCE: readonly ExitCode[] = [1, 2, 4, 9, 7, 8, 6, 3, 10, 11, 5, 0];

export function exitName(code: number): ExitName {
  const found = (Object.keys(EXIT) as ExitName[]).find((name) => EXIT[name] === code);
  return found ?? 'bug';
}

/** The exit code that counts when several hold. */
export function strongestExit(codes: readonly ExitCode[]): ExitCode {
  return EXIT_PRECEDENCE.find((code) => codes.includes(code)) ?? EXIT.ok;
}

/** For sorting: the exit that counts comes first. */
export function byPrecedence(a: ExitCode, b: ExitCode): number {
  return EXIT_PRECEDENCE.indexOf(a) - EXIT_PRECEDENCE.indexOf(b);
}

export interface InspectorErrorOptions extends ErrorOptions {
  /** The commands to run next. The hint need not repeat them. */
  readonly next?: readonly Command[];
  /** The message as several lines for a screen, where it holds a list. */
  readonly lines?: readonly string[];
}

/** Every error the tool raises on purpose: a stable code, an exit code, what to do in words, and the commands to type next. */
export abstract class InspectorError extends Error {
  abstract readonly code: string;
  abstract readonly exitCode: ExitCode;
  readonly next: readonly Command[];
  readonly lines: readonly string[] | undefined;

  constructor(
    message: string,
    readonly hint: string,
    { next = [], lines, ...options }: InspectorErrorOptions = {},
  ) {
    super(message, options);
    this.name = new.target.name;
    this.next = next;
    this.lines = lines;
  }
}

/** The bytes were read, and what they say cannot be true. `byteOffset` is the start of the record or page. */
export class CorruptDataError extends InspectorError {
  readonly code = 'CORRUPT_DATA';
  readonly exitCode = EXIT.findings;

  constructor(
    readonly file: string,
    readonly byteOffset: number,
    readonly problem: string,
    hint = 'Compare with the other members: inspect member lists what each still holds',
    options?: InspectorErrorOptions,
  ) {
    super(`${file}, byte ${byteOffset}: ${problem}`, hint, options);
  }
}

/** The file or directory cannot be opened or read: missing, a FIFO, a link loop, no permission, an I/O error. */
export class UnreadableError extends InspectorError {
  readonly code = 'UNREADABLE';
  readonly exitCode: ExitCode = EXIT.findings;

  constructor(
    readonly file: string,
    readonly problem: string,
    hint = 'Check the path and its permissions',
    options?: InspectorErrorOptions,
  ) {
    super(`${file}: ${problem}`, hint, options);
  }
}

/** This user may not read it: trouble of the reader, which says nothing about the data. */
export class PermissionError extends UnreadableError {
  constructor(
    file: string,
    readonly owner: string,
    problem: string,
    hint: string,
    options?: InspectorErrorOptions,
  ) {
    super(file, problem, hint, options);
  }
}

/** The place holds no store that any reader knows. */
export class UnknownStoreError extends InspectorError {
  readonly code = 'UNKNOWN_STORE';
  readonly exitCode = EXIT.findings;
}

/** The command line asks for something that cannot be. */
export class UsageError extends InspectorError {
  readonly code: string = 'USAGE';
  readonly exitCode = EXIT.usage;
}

/** Nothing says which cluster is meant. */
export class NoClusterError extends UsageError {}

/** A configuration is that of a server which keeps its data elsewhere than in Raft. */
export class NoRaftStorageError extends UsageError {}

/** A safety rule stands in the way. `rule` is its id, and `reason` is the message without that id in front. */
export class RefusedError extends InspectorError {
  readonly code = 'REFUSED';
  readonly exitCode = EXIT.refused;

  constructor(
    readonly rule: RuleId,
    readonly reason: string,
    hint: string,
    options?: InspectorErrorOptions,
  ) {
    super(`${rule}: ${reason}`, hint, options);
  }
}

/** The user of the operator has another password in the backup that is to be restored. */
export class OtherPasswordError extends RefusedError {}

export interface UnreachableOptions extends InspectorErrorOptions {
  readonly problem?: string;
  readonly isSilent?: boolean;
}

/** A host or command did not answer, or not in time. */
export class UnreachableError extends InspectorError {
  readonly code = 'UNREACHABLE';
  readonly exitCode = EXIT.unreachable;
  /** What went wrong, without the call and the endpoint that the message may begin with. */
  readonly problem: string;
  /** Whether the time ran out without any sign of life from the endpoint. */
  readonly isSilent: boolean;

  constructor(
    message: string,
    hint: string,
    { problem = message, isSilent = false, ...options }: UnreachableOptions = {},
  ) {
    super(message, hint, options);
    this.problem = problem;
    this.isSilent = isSilent;
  }
}

/** Another command has taken the lock since this one held it. Nothing may follow, not even a clean-up. */
export class OvertakenError extends InspectorError {
  readonly code = 'OVERTAKEN';
  readonly exitCode = EXIT.unreachable;

  /** @param successor Null if it is not known who that was. */
  constructor(
    readonly subject: string,
    readonly successor: string | null,
  ) {
    super(
      `this command has lost its lock on ${subject}, and was taken over by ${successor ?? 'another command'}. It takes no further step`,
      'Ask that operator, or run doctor, before you change anything. What this command has found may no longer be true',
    );
  }
}

/** The operator stopped or declined before anything was changed. */
export class DeclinedError extends InspectorError {
  readonly code = 'DECLINED';
  readonly exitCode = EXIT.declined;
}

/** The world is no longer what the plan was made for; nothing was changed. `rule` names what differs, `files` where. */
export class DriftError extends InspectorError {
  readonly code = 'DRIFT';
  readonly exitCode = EXIT.drift;

  constructor(
    readonly rule: RuleId,
    message: string,
    hint: string,
    readonly files: readonly string[] = [],
    options?: InspectorErrorOptions,
  ) {
    super(`${rule}: ${message}`, hint, options);
  }
}

/** A change of several steps ended before its last: what was done stays, and running it again goes on from there. */
export class PartialError extends InspectorError {
  readonly code = 'PARTIAL';
  readonly exitCode = EXIT.partial;
}

/** A check found that the built data or the running cluster differs from the plan. The message says how. */
export class CheckFailedError extends InspectorError {
  readonly code = 'CHECK_FAILED';
  readonly exitCode = EXIT.findings;
}

/** No member can be the source. `recover pick` gives the reason for each. */
export class NoSourceError extends InspectorError {
  readonly code = 'NO_CANDIDATE';
  readonly exitCode = EXIT['no-candidate'];
}
