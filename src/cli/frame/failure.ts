import {
  EXIT,
  type ExitCode,
  InspectorError,
  UsageError,
  CorruptDataError,
  DriftError,
  exitName,
  OvertakenError,
  RefusedError,
  UnreadableError,
} from '../../engine/errors.ts';
import { isRecord } from '../../engine/model/is-record.ts';
import {
  type Command,
  type CommandId,
  formatCommand,
  helpCommand,
  withGivenFlags,
} from '../../engine/model/command.ts';
import type { Finding } from '../../engine/model/finding.ts';
import { escapeControl, escapeLine } from './escape.ts';
import { toJson, toYaml } from './serialize.ts';
import { type OutputOptions } from './output-options.ts';
import { ClosedPipe, writeAll, writeError } from './output.ts';
import { wrapAfter } from '../render/style.ts';
import { explainDenial, findDenial } from '../../engine/system/denial.ts';
import { explainFullDisk, findFullDisk, isDiskFull } from '../../engine/system/full-disk.ts';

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

export function withMoreData(error: InspectorError, more: object): InspectorError {
  const { data, next } = PARTIAL_RESULTS.get(error) ?? { data: null, next: error.next };
  return withPartialResult(error, { data: { ...(isRecord(data) && data), ...more }, next });
}

/**
 * Classifies an error. Our own errors are used as they are, a missing right or a full disk is explained, oclif's parse
 * errors become usage errors, and anything else is a bug.
 */
export function toFailure(thrown: unknown, command: string): Failure {
  const explained = explainFullDisk(explainDenial(thrown));
  if (explained instanceof InspectorError) return ownFailure(explained, PARTIAL_RESULTS.get(thrown as Error));
  if (isParseError(thrown)) {
    const usage = new UsageError(describeParseError(thrown), 'See its help', {
      next: [helpCommand(command as CommandId)],
    });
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

/** An error that was caused by a missing right or a full disk keeps its exit code and its advice, and names that too. */
function ownFailure(error: InspectorError, partial: PartialResult | undefined): Failure {
  // The way on of a command that was overtaken may no longer be right.
  const { data, next } = (error instanceof OvertakenError ? null : partial) ?? { data: null, next: error.next };
  const full = findFullDisk(error);
  const cause = findDenial(error) ?? full;
  const body = plainBody(errorBody(error));
  if (cause !== null && cause !== error) {
    const said = full?.reason ?? cause.message;
    body.hint = `${body.hint}\n${said === error.message ? '' : `${said}. `}${cause.hint}`.trimStart();
  }
  return { exit: error.exitCode, body, lines: error.lines, data, next: formatNext([...(cause?.next ?? []), ...next]) };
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
}

function isParseError(thrown: unknown): thrown is ParseError {
  return thrown instanceof Error && (thrown as { oclif?: { exit?: number } }).oclif?.exit === EXIT.usage;
}

/** The flags and words that the parser could not place, and its own account of the error. */
export interface Rejected {
  readonly flags: readonly string[];
  readonly words: readonly string[];
  readonly problem: string;
}

/** Null unless this is an error of the parser. */
export function findRejected(thrown: unknown): Rejected | null {
  if (!isParseError(thrown)) return null;
  const { flags = [], args = [] } = thrown;
  return { flags, words: args.filter((arg) => typeof arg === 'string'), problem: describeParseError(thrown) };
}

function describeParseError({ message, args = [] }: ParseError): string {
  const missing = args.find((arg) => typeof arg !== 'string');
  return missing === undefined ? tidy(message) : `no ${missing.name} given`;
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

/** The fields before the answer. */
export function envelopeHead(run: Run): Pick<Envelope<never>, 'schema' | 'command' | 'version' | 'startedAt'> {
  return {
    schema: `raft-inspector/${run.command === '' ? 'root' : run.command.replaceAll(' ', '-')}/v1`,
    command: run.command,
    version: run.version,
    startedAt: run.startedAt.toISOString(),
  };
}

/** The fields that are known only at the end. */
export function envelopeEnd(run: Run, exit: ExitCode): Pick<Envelope<never>, 'durationMs' | 'exit'> {
  return { durationMs: Date.now() - run.startedAt.getTime(), exit: { code: exit, name: exitName(exit) } };
}

/** An error as it appears in JSON. It never includes a stack trace. */
function errorBody(error: InspectorError): ErrorBody {
  const body: ErrorBody = { code: error.code, message: error.message, hint: error.hint };
  if (error instanceof RefusedError || error instanceof DriftError) body.rule = error.rule;
  if (error instanceof CorruptDataError) Object.assign(body, { file: error.file, byteOffset: error.byteOffset });
  if (error instanceof UnreadableError) body.file = error.file;
  return body;
}

/** The next commands as screens and JSON print them, without duplicates. */
export function formatNext(next: readonly Command[] = []): string[] {
  return [...new Set(next.map((each) => formatCommand('line' in each ? each : withGivenFlags(each, 'next'))))];
}

const SHOWN_NEXT = 3;
/** Refusals that can never be overridden, because two programs would use the same files. */
const NEVER_LIFTED: readonly string[] = ['process-running', 'apply-running', 'others-alive'];

/** The last lines of the output: the next commands, each alone on its line so that it can be copied, and the exit code unless it is 0. */
export function closing(
  next: readonly string[],
  exit: ExitCode,
  manner: Pick<OutputOptions, 'errorStyle' | 'errorColour'>,
  rule?: string,
): string {
  const isFinal = rule !== undefined && NEVER_LIFTED.includes(rule);
  const code = exit === EXIT.ok ? '' : `exit ${exit}, ${exitName(exit)}${isFinal ? ', cannot be overridden' : ''}`;
  const lines = next
    .slice(0, SHOWN_NEXT)
    .map((command, at) => `${at === 0 ? 'Next: ' : '      '}${manner.errorStyle.command(escapeControl(command))}`);
  if (code !== '') lines.push(code);
  return lines.map((line) => `${escapeLine(line, manner.errorColour)}\n`).join('');
}

/** Prints an error and its hint on stderr. Lines are wrapped only on a terminal. */
export function showFailure(failure: Failure, { errorStyle, errorColour, verbose }: OutputOptions): void {
  const { body, exit, stack } = failure;
  const { terminal, width, bad, dim } = errorStyle;
  const fit = (head: string, text: string): string[] =>
    wrapAfter(head, escapeControl(text), terminal ? width : Number.POSITIVE_INFINITY);
  const [message = body.message, ...listed] = failure.lines ?? [];
  const lines = [
    ...fit(`${bad(exit === EXIT.refused ? 'REFUSED' : 'ERROR')}  `, message),
    ...listed.flatMap((line) => fit(' '.repeat(4 + line.length - line.trimStart().length), line.trimStart())),
    ...(body.hint === '' ? [] : body.hint.split('\n').flatMap((line) => fit('  ', line).map(dim))),
    ...(verbose ? (stack?.split('\n') ?? []) : []),
  ];
  writeError(lines.map((line) => `${escapeLine(line, errorColour)}\n`).join(''));
}

/**
 * Prints a failure on stderr, and also its envelope on stdout if the format has one. Returns the exit code.
 */
export async function presentFailure(failure: Failure, run: Run, manner: OutputOptions): Promise<ExitCode> {
  if (manner.format === 'json' || manner.format === 'ndjson' || manner.format === 'yaml') {
    const { exit, body: error, data = null, next } = failure;
    const envelope = { ...envelopeHead(run), ...envelopeEnd(run, exit), data, findings: [], next, error };
    const indent = manner.format === 'json' ? 2 : undefined;
    try {
      writeAll(1, manner.format === 'yaml' ? await toYaml(envelope) : `${toJson(envelope, indent)}\n`);
    } catch (error) {
      if (!(error instanceof ClosedPipe) && !isDiskFull(error)) throw error;
    }
  }
  showFailure(failure, manner);
  if (!manner.quiet) writeError(closing(failure.next, failure.exit, manner, failure.body.rule));
  return failure.exit;
}
