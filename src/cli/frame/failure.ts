import {
  EXIT,
  type ExitCode,
  InspectorError,
  UsageError,
  CorruptDataError,
  DriftError,
  exitName,
  RefusedError,
  UnreadableError,
} from '../../engine/errors.ts';
import { nearest } from './command-line.ts';
import { formatNext } from './answer.ts';
import { type Command, type CommandId, helpCommand } from '../../engine/model/command.ts';
import type { Finding } from '../../engine/model/finding.ts';

/** A thrown error, as the text to print and the exit code. */
export interface Failure {
  exit: ExitCode;
  body: ErrorBody;
  /** What a screen shows in place of the message. */
  lines?: readonly string[] | undefined;
  /** Only for failures of the tool itself, and only shown with `--verbose`. */
  stack?: string;
  /** The command's partial result, if it has one. */
  data?: unknown;
  /** Commands to type next. */
  next: readonly string[];
}

/** The partial result of a command that failed, and the commands to run next. */
export interface PartialResult {
  readonly data: unknown;
  readonly next: readonly Command[];
}

const PARTIAL_RESULTS = new WeakMap<Error, PartialResult>();

/** Attaches a partial result to an error, and returns the error. */
export function withPartialResult<E extends Error>(error: E, answer: PartialResult): E {
  PARTIAL_RESULTS.set(error, answer);
  return error;
}

/**
 * Classifies an error. Our own errors are used as they are, oclif's parse errors become usage errors, and anything else
 * is a bug.
 */
export function toFailure(thrown: unknown, command: string): Failure {
  if (thrown instanceof InspectorError) {
    const { data, next } = PARTIAL_RESULTS.get(thrown) ?? { data: null, next: thrown.next };
    return {
      exit: thrown.exitCode,
      body: plainBody(errorBody(thrown)),
      lines: thrown.lines,
      data,
      next: formatNext(next),
    };
  }
  if (isParseError(thrown)) {
    const usage = usageError(thrown, command);
    return { exit: usage.exitCode, body: errorBody(usage), next: formatNext(usage.next) };
  }
  const error = thrown instanceof Error ? thrown : new Error(String(thrown));
  const body: ErrorBody = {
    code: 'BUG',
    message: `unexpected failure: ${error.message || error.name}`,
    hint: 'This is a bug: run it again with --verbose and report the output',
  };
  return { exit: EXIT.bug, body, next: [], ...(error.stack === undefined ? {} : { stack: error.stack }) };
}

/**
 * oclif wraps the error from a flag's parser in `Parsing --timeout` and a reference to the help. This unwraps it.
 */
function plainBody(body: ErrorBody): ErrorBody {
  const wrapped = /^Parsing (--\S+)\s+([\s\S]*?)\s*See more help with --help\s*$/.exec(body.message);
  return wrapped === null ? body : { ...body, message: `${wrapped[1]}: ${wrapped[2]}` };
}

/** An error from oclif's parser. It has the exit code 2, and may name the flags or arguments concerned. */
interface ParseError extends Error {
  /** Flags that do not exist. */
  readonly flags?: readonly string[];
  /** Arguments that are missing, by name, or words that are too many. */
  readonly args?: readonly (string | { readonly name: string })[];
  readonly parse?: { readonly input?: { readonly flags?: object } };
}

function isParseError(thrown: unknown): thrown is ParseError {
  return thrown instanceof Error && (thrown as { oclif?: { exit?: number } }).oclif?.exit === EXIT.usage;
}

function usageError({ message, flags, args, parse }: ParseError, command: string): UsageError {
  const next = [helpCommand(command as CommandId)];
  const hint = 'See its help';
  const [flag] = flags ?? [];
  if (flag !== undefined) {
    const known = Object.keys(parse?.input?.flags ?? {}).map((name) => `--${name}`);
    const meant = nearest(flag, known);
    return new UsageError(`${command} has no flag ${flag}`, meant === undefined ? hint : `Did you mean ${meant}?`, {
      next,
    });
  }
  const [arg] = args ?? [];
  if (typeof arg === 'string') return new UsageError(`${command} does not take "${args?.join(' ')}"`, hint, { next });
  return new UsageError(arg === undefined ? tidy(message) : `no ${arg.name} given`, hint, { next });
}

/** Puts oclif's message on one line, without its introduction and its reference to the help. */
function tidy(message: string): string {
  return message
    .replace(/\s*See more help with --help\s*$/, '')
    .replace(/^The following errors? occurred:\s*/, '')
    .replaceAll(/Missing required flag (\S+)/g, '--$1 is missing')
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')
    .join('; ');
}

/** What every `--json` answer looks like. Field names and order are stable. */
export interface Envelope<T> {
  schema: string;
  command: string;
  version: string;
  startedAt: string;
  durationMs: number;
  exit: { code: ExitCode; name: string };
  data: T | null;
  findings: readonly Finding[];
  next: string[];
  error?: ErrorBody;
}

export interface ErrorBody {
  code: string;
  message: string;
  hint: string;
  /** The safety rule of a refusal. */
  rule?: string;
  file?: string;
  byteOffset?: number;
}

/** The command a run belongs to: its words separated by spaces (`inspect member`), empty for the root. */
export interface Run {
  command: string;
  version: string;
  startedAt: Date;
}

function schemaName(command: string): string {
  return `raft-inspector/${command === '' ? 'root' : command.replaceAll(' ', '-')}/v1`;
}

/** The fields before the answer. */
export function envelopeHead(run: Run): Pick<Envelope<never>, 'schema' | 'command' | 'version' | 'startedAt'> {
  return {
    schema: schemaName(run.command),
    command: run.command,
    version: run.version,
    startedAt: run.startedAt.toISOString(),
  };
}

/** The fields that are known only at the end. */
export function envelopeEnd(run: Run, exit: ExitCode): Pick<Envelope<never>, 'durationMs' | 'exit'> {
  return { durationMs: Date.now() - run.startedAt.getTime(), exit: { code: exit, name: exitName(exit) } };
}

export function errorEnvelope(run: Run, exit: ExitCode, error: ErrorBody): Envelope<never> {
  return { ...envelopeHead(run), ...envelopeEnd(run, exit), data: null, findings: [], next: [], error };
}

/** An error as it appears in JSON. It never includes a stack trace. */
function errorBody(error: InspectorError): ErrorBody {
  const body: ErrorBody = { code: error.code, message: error.message, hint: error.hint };
  if (error instanceof RefusedError || error instanceof DriftError) body.rule = error.rule;
  if (error instanceof CorruptDataError) Object.assign(body, { file: error.file, byteOffset: error.byteOffset });
  if (error instanceof UnreadableError) body.file = error.file;
  return body;
}
