import fs from 'node:fs';
import { isMainThread } from 'node:worker_threads';
import { Command as OclifCommand, type Interfaces } from '@oclif/core';
import {
  UsageError,
  DeclinedError,
  type ExitCode,
  exitName,
  type InspectorError,
  UnreachableError,
  EXIT,
  strongestExit,
} from '../../engine/errors.ts';
import { hideSecretsIn } from '../../engine/model/secrets.ts';
import { takeOutcomeFile, writeOutcome } from '../../engine/system/outcome-file.ts';
import { toJson, holdsLazy, jsonPieces, toYaml } from './serialize.ts';
import {
  presentFailure,
  type Run,
  toFailure,
  closing,
  type Envelope,
  envelopeEnd,
  envelopeHead,
  type Failure,
  findRejected,
  formatNext,
  showFailure,
} from './failure.ts';
import { globalFlags } from '../flags/common.ts';
import { manner, type OutputOptions, showWarning } from './output-options.ts';
import { createProgressDisplay, type ProgressDisplay } from './progress.ts';
import { escapeControl, escapeLine } from './escape.ts';
import type { Finding } from '../../engine/model/finding.ts';
import type { Style } from '../render/style.ts';
import { type Command, type CommandId, type ConnectionFlags, PROGRAM } from '../../engine/model/command.ts';
import { ClosedPipe, isTerminal, Output, terminalWidth, writeAll, writeError } from './output.ts';
import { showDuration } from '../../engine/model/measure-words.ts';
import { withoutMisplacedSecrets, withoutSecrets } from './hide-secrets.ts';
import { wordsBeforeData } from './command-line.ts';
import { noteGivenFlags } from './given-flags.ts';
import type { TakenProfile } from './take-profile.ts';
import { withClusterNamed } from '../cluster/name-cluster.ts';
import { closePrompt } from '../sudo/prompt.ts';
import { chooseSudoPassword, type SudoFlagValues } from '../sudo/source.ts';

/** The result of a command. The base command turns it into a screen or a JSON envelope, and an exit code. */
export interface Answer<T> {
  data: T;
  findings?: readonly Finding[];
  /** Commands to run next. A screen shows at most three. */
  next?: readonly Command[];
  /** Instructions that a screen shows in place of `next`, where some of the next steps are manual. */
  nextSteps?: readonly string[];
  /** Exit codes in addition to the one that `error` findings cause. The one with the highest precedence is used. */
  exits?: ExitCode[];
  /** False where error findings must not change the exit code (`recover pick`). Default true. */
  findingsDecide?: boolean;
  /**
   * The lines of the screen, without newlines. It is called only if a screen is shown, and each line is written as it
   * is produced.
   */
  screen: (style: Style) => Iterable<string>;
  /** What a pipe or a file gets in place of the screen, byte for byte. */
  bytes?: Uint8Array;
  /** The answer as a Markdown document of its own; default is the screen in a code block. */
  markdown?(): Iterable<string>;
  /** The answer as a YAML document of its own; default is the envelope. */
  yaml?(): Iterable<string>;
  /** The rows of `--format ndjson`, where the command streams; default is one line holding the envelope. */
  rows?(): Iterable<unknown>;
  /**
   * An endless stream of output (`kv watch`, `member list --watch`). It replaces `screen` and the envelope.
   */
  live?: LiveAnswer;
}

/**
 * A terminal gets frames of lines. A pipe or `--json` gets rows, one JSON document per line. Nothing is buffered.
 */
export interface LiveAnswer {
  rows: () => AsyncIterable<unknown>;
  frames: (style: Style) => AsyncIterable<readonly string[]>;
  /** Whether a frame is printed after the previous one or replaces it. */
  mode: 'append' | 'redraw';
}

/** Appends what a run did to a file, one JSON document per line, for `--log-file`. */
type RunLog = (level: 'info' | 'warn' | 'error', event: string, fields: Record<string, unknown>) => void;

/** @throws {UsageError} When the file cannot be appended to. */
function openRunLog(file: string): RunLog {
  const { O_WRONLY, O_APPEND, O_CREAT, O_NONBLOCK } = fs.constants;
  try {
    const fd = fs.openSync(file, O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK, 0o600);
    return (level, event, fields) =>
      fs.writeSync(fd, `${toJson({ time: new Date().toISOString(), level, event, ...hideSecretsIn(fields) })}\n`);
  } catch (error) {
    throw new UsageError(
      `--log-file ${file} cannot be written: ${(error as NodeJS.ErrnoException).code ?? 'failed'}`,
      'Choose a file in a directory that you can write to',
      { cause: error },
    );
  }
}

/** The global flags as parsed. */
type Globals = Omit<Interfaces.InferredFlags<typeof globalFlags>, 'no-color' | 'log-file' | keyof SudoFlagValues> & {
  override: string[];
};

/** How long a whole command may take, and the flag that says so. */
interface TimeLimit {
  readonly ms: number;
  readonly flag: '--timeout' | '--time-limit';
}

/** Why a run was ended before it had an answer. */
export type EarlyEnd = 'interrupt' | 'timeout';

/**
 * The base class of all commands. It turns answers and errors into screens, envelopes and exit codes. In `execute`, a
 * subclass parses its flags, calls the engine and returns an answer. It does not print the answer itself.
 */
export abstract class BaseCommand<T> extends OclifCommand {
  static override baseFlags = globalFlags;
  /** The words after the command's name, or a whole line that names the program. Each may end in a `# comment`. */
  declare static examples: string[];
  /** The flags that `-h` shows, in addition to the required ones. */
  declare static commonFlags: readonly string[];
  /** Whether help and completion offer `--service-stop` and `--service-start`. */
  declare static controlsServices?: boolean;

  /** Set by `parse`. */
  protected globals: Globals = {
    json: false,
    format: undefined,
    quiet: false,
    verbose: false,
    override: [],
    timeout: undefined,
    redact: 'values',
  };
  /** The flags whose values `parse` has taken from a profile. */
  protected fromProfile: ReadonlySet<string> = new Set();
  /** The flags that name a cluster, if there are any. */
  private connection: ConnectionFlags = {};
  private display: ProgressDisplay | undefined;
  private runLog: RunLog = () => {};
  private readonly startedAt = new Date();
  private readonly outcomeFile = takeOutcomeFile();
  private liftTimeout: (() => void) | undefined;
  /** False for a command that must not be ended from outside, and so handles `--timeout` itself. */
  protected readonly isEndedByTimeout: boolean = true;

  /** The boolean flag with which `--timeout` limits each step of this command, and no longer the whole of it. */
  protected readonly stepwiseFlag: string | null = null;
  /** Set by `parse`. */
  protected timeLimit: TimeLimit | undefined;

  protected abstract execute(): Promise<Answer<T>>;

  override async run(): Promise<void> {
    const stop = this.answerInterrupts();
    try {
      const answer = await this.execute();
      closePrompt();
      this.display?.clear();
      this.end(await present(answer, this.thisRun, manner()), answer);
    } catch (error) {
      await this.fail(error);
    } finally {
      this.liftTimeout?.();
      stop();
    }
  }

  private get thisRun(): Run {
    return { command: (this.id ?? '').replaceAll(':', ' '), version: this.config.version, startedAt: this.startedAt };
  }

  /** Reports the progress of a slow read, and throws when the time limit has passed. */
  protected get progress(): ProgressDisplay['report'] {
    const { quiet } = this.globals;
    const limit = this.timeLimit;
    // The supervisor of a thread reports the timeout, and it must be reported only once.
    this.display ??= createProgressDisplay(
      limit === undefined || !isMainThread ? { quiet } : { quiet, timeoutMs: limit.ms, timeoutFlag: limit.flag },
    );
    return this.display.report;
  }

  /** Shows the steps of a change as rows while they run. Call the returned function for each step. */
  protected showSteps(names: readonly string[]): ReturnType<ProgressDisplay['steps']> {
    void this.progress;
    return this.display?.steps(names) ?? (() => {});
  }

  /** Takes progress off the screen before something else is printed. */
  protected clearProgress(): void {
    this.display?.clear();
  }

  /** The rules that `--override` names. @throws {UsageError} For any that this command cannot lift. */
  protected checkOverrides(liftable: readonly string[]): Set<string> {
    const rule = this.globals.override.find((rule) => !liftable.includes(rule));
    if (rule === undefined) return new Set(this.globals.override);
    throw new UsageError(
      `--override ${rule}: this command has no such rule to lift`,
      liftable.length === 0 ? 'None of its refusals can be lifted' : `It can lift ${liftable.join(', ')}`,
    );
  }

  // This is oclif's signature, whose constraints use `any`.
  protected override async parse<
    F extends Interfaces.OutputFlags<any>,
    B extends Interfaces.OutputFlags<any>,
    A extends Interfaces.OutputArgs<any>,
  >(options?: Interfaces.Input<F, B, A>, argv?: string[]): Promise<Interfaces.ParserOutput<F, B, A>> {
    const words = withoutMisplacedSecrets(argv ?? this.argv);
    const input = withoutStdin(options ?? (this.ctor as unknown as Interfaces.Input<F, B, A>));
    const mayHaveProfile = takesProfile(input.flags) && namesProfile(words);
    const rules = mayHaveProfile ? withOptionalRepo(input) : input;
    const parsed = await super.parse<F, B, A>(rules, words).catch(async (error: unknown) => {
      const rejected = findRejected(error);
      if (rejected === null) throw error;
      const { explainRejected } = await import('../hints/explain.ts');
      throw explainRejected(this.thisRun.command as CommandId, words, rejected, this.config.commands) ?? error;
    });
    const profile = mayHaveProfile ? await this.takeProfile(parsed, input.flags) : null;
    Object.assign(parsed.flags, profile?.values);
    this.fromProfile = new Set(Object.keys(profile?.values ?? {}));
    const flags = parsed.flags as unknown as Partial<Globals> & { 'log-file'?: string; 'time-limit'?: number };
    this.globals = { ...this.globals, ...flags };
    this.connection = noteGivenFlags(this.thisRun.command, parsed, this.config.commands, profile);
    const isStepwise = this.stepwiseFlag !== null && parsed.flags[this.stepwiseFlag] === true;
    this.timeLimit = chooseTimeLimit(isStepwise ? undefined : flags.timeout, flags['time-limit']);
    if (flags.json && flags.format !== undefined && flags.format !== 'json') {
      throw new UsageError(`--json and --format ${flags.format} contradict each other`, 'Use one of them');
    }
    if (this.argv.some((word) => word.includes(':'))) {
      const { refuseHostPaths } = await import('../flags/host-paths.ts');
      refuseHostPaths({ ...parsed, declared: { ...globalFlags, ...(options ?? this.ctor).flags } });
    }
    if (flags['log-file'] !== undefined) {
      this.runLog = openRunLog(flags['log-file']);
      const values = flags.redact === 'none' ? [] : [parsed.args['value'], parsed.flags['value-is']];
      this.runLog('info', 'started', { command: this.id, argv: withoutSecrets(this.argv, values) });
    }
    await chooseSudoPassword(parsed.flags as SudoFlagValues, () => this.display?.clear());
    // The thread of a command that only reads is timed by its supervisor.
    if ((flags.timeout ?? this.timeLimit) !== undefined && this.isEndedByTimeout && isMainThread) {
      const { enforceLimits } = await import('./time-limit.ts');
      this.liftTimeout ??= enforceLimits(this.timeLimit?.ms, flags.timeout, () => this.answerTimeout());
    }
    return parsed;
  }

  private async takeProfile(
    { argv: args, flags }: { argv: unknown[]; flags: Record<string, unknown> },
    declared: object = {},
  ): Promise<TakenProfile> {
    const name = (flags['profile'] ?? process.env[PROFILE_VARIABLE] ?? '') as string;
    if (name === '') throw new UsageError('--profile needs the name of a profile', 'Give one, or leave the flag out');
    // The programs that this command starts must not get another profile.
    if (process.env[PROFILE_VARIABLE] !== name) delete process.env[PROFILE_VARIABLE];
    const { takeProfile } = await import('./take-profile.ts');
    return takeProfile(name, { id: this.thisRun.command, args, flags: { ...flags } }, declared as never);
  }

  /** Reached only by errors outside `run`, such as a hook's. */
  protected override async catch(error: Error): Promise<void> {
    await this.fail(error);
  }

  /** The error to report for one that was thrown. */
  protected errorToReport(error: unknown): unknown {
    return error;
  }

  private async fail(error: unknown): Promise<void> {
    const run = this.thisRun;
    closePrompt();
    this.display?.clear();
    const failure = toFailure(withClusterNamed(this.errorToReport(error), this.connection), run.command);
    this.runLog('error', 'failed', { ...failure.body, stack: failure.stack });
    this.end(await presentFailure(failure, run, manner()), undefined, failure.body.message);
  }

  private end(exit: ExitCode, answer?: Answer<unknown>, problem?: string): void {
    for (const finding of answer?.findings ?? []) this.runLog(finding.severity, 'finding', { ...finding });
    this.runLog('info', 'ended', { exit, name: exitName(exit) });
    if (this.outcomeFile !== null) {
      const found = answer?.findings?.find(({ severity }) => severity === 'error')?.message;
      const cause = problem ?? found ?? `${this.thisRun.command} ended as ${exitName(exit)}`;
      writeOutcome(this.outcomeFile, hideSecretsIn({ exit, cause }));
    }
    process.exitCode = exit;
  }

  /** Installs the handler for Ctrl-C, and returns the function that removes it. */
  protected answerInterrupts(): () => void {
    const onInterrupt = (): void => this.endEarly('interrupt');
    process.on('SIGINT', onInterrupt);
    return () => process.off('SIGINT', onInterrupt);
  }

  /** Called when the command is still running shortly after its time limit. */
  protected answerTimeout(): void {
    this.endEarly('timeout');
  }

  /** The error for a run that is ended from outside. Commands that change something report their progress. */
  protected earlyError(reason: EarlyEnd): InspectorError {
    const { ms = 0, flag = '--timeout' } = this.timeLimit ?? {};
    const doing = this.display?.current();
    const late = `not done within ${showDuration(ms)} (${flag})${doing ? `: ${doing}` : ''}`;
    return reason === 'interrupt'
      ? new DeclinedError('interrupted; nothing was changed', '')
      : new UnreachableError(late, `Run it again with a longer ${flag}`);
  }

  protected endEarly(reason: EarlyEnd): void {
    void this.fail(this.earlyError(reason)).finally(() => process.exit());
  }
}

/** oclif would fill a missing argument from standard input, which may hold a secret or the lines of the caller's loop. */
function withoutStdin<Input extends { args?: object; flags?: object; baseFlags?: object }>(input: Input): Input {
  const { args = {}, flags, baseFlags } = input;
  const typedOnly = Object.entries(args).map(([name, arg]) => [name, { ...(arg as object), ignoreStdin: true }]);
  // The flags are named, because a copy of a class lacks its inherited fields.
  return { ...input, flags, baseFlags, args: Object.fromEntries(typedOnly) };
}

const PROFILE_VARIABLE = 'RAFT_INSPECTOR_PROFILE';

/** A command that takes several profiles reads them itself. */
function takesProfile(flags: object = {}): boolean {
  return 'profile' in flags && (flags.profile as { multiple?: boolean }).multiple !== true;
}

function namesProfile(words: readonly string[]): boolean {
  return (
    Boolean(process.env[PROFILE_VARIABLE]) || wordsBeforeData(words).some((word) => /^--profile(?:=|$)/.test(word))
  );
}

/** The repository that a flag depends on may come from the profile, which is read afterwards. */
function withOptionalRepo<Input extends { flags?: object }>(input: Input): Input {
  const flags = Object.entries(input.flags ?? {}) as [string, { dependsOn?: string[] }][];
  const relaxed = flags.map(([name, flag]) => [
    name,
    { ...flag, dependsOn: flag.dependsOn?.filter((other) => other !== 'repo') },
  ]);
  return { ...input, flags: Object.fromEntries(relaxed) };
}

function chooseTimeLimit(timeoutMs: number | undefined, limitMs: number | undefined): TimeLimit | undefined {
  if (limitMs !== undefined && limitMs <= (timeoutMs ?? Infinity)) return { ms: limitMs, flag: '--time-limit' };
  return timeoutMs === undefined ? undefined : { ms: timeoutMs, flag: '--timeout' };
}

/** A command that streams output until it is stopped. Ctrl-C is its normal end. */
export abstract class StreamCommand<T> extends BaseCommand<T> {
  private readonly stopping = new AbortController();

  /** Aborted by Ctrl-C, and by whatever else ends the stream. */
  protected get stopped(): AbortSignal {
    return this.stopping.signal;
  }

  protected stop(): void {
    this.stopping.abort();
  }

  /** Lets the stream run until the time limit, if there is one. */
  protected stopAtTimeout(): void {
    if (this.timeLimit !== undefined) setTimeout(() => this.stop(), this.timeLimit.ms).unref();
  }

  /** A stream that was told to stop may still wait for a call that hangs. */
  protected override answerTimeout(): void {
    if (this.stopped.aborted) process.exit(0);
    super.answerTimeout();
  }

  protected override answerInterrupts(): () => void {
    let times = 0;
    const onInterrupt = (): void => {
      times += 1;
      // A second Ctrl-C exits without waiting for a call that hangs.
      if (times > 1) process.exit(0);
      this.stop();
    };
    process.on('SIGINT', onInterrupt);
    process.on('SIGTERM', onInterrupt);
    return () => {
      process.off('SIGINT', onInterrupt);
      process.off('SIGTERM', onInterrupt);
    };
  }
}

/** The exit code of an answer. Call it after the lazy parts have been read, because they may add findings. */
export function exitCodeFor(answer: Answer<unknown>): ExitCode {
  const codes: ExitCode[] = [...(answer.exits ?? [])];
  if (answer.findingsDecide !== false && answer.findings?.some((finding) => finding.severity === 'error') === true)
    codes.push(EXIT.findings);
  return strongestExit(codes);
}

/** Prints an answer and returns the exit code. */
async function present<T>(answer: Answer<T>, run: Run, options: OutputOptions): Promise<ExitCode> {
  const output = new Output();
  let failure: Failure | undefined;
  try {
    failure = await print(answer, run, options, output);
    output.flush();
  } catch (error) {
    // The reader closed the pipe. Exit silently, with the code for what has been read so far.
    if (error instanceof ClosedPipe) return exitCodeFor(answer);
    throw error;
  }
  const exit = failure ? strongestExit([failure.exit, exitCodeFor(answer)]) : exitCodeFor(answer);
  if (failure) showFailure(failure, options);
  const steps = options.format === 'table' ? answer.nextSteps : undefined;
  if (!options.quiet)
    writeError(closing(steps ?? [...(failure?.next ?? []), ...formatNext(answer.next)], exit, options));
  return exit;
}

async function print<T>(
  answer: Answer<T>,
  run: Run,
  options: OutputOptions,
  output: Output,
): Promise<Failure | undefined> {
  let failure: Failure | undefined;
  const onError = (error: unknown): void => {
    if (error instanceof ClosedPipe) throw error;
    failure = toFailure(error, run.command);
  };
  const envelope = (): Envelope<T> => ({
    ...envelopeHead(run),
    ...envelopeEnd(run, exitCodeFor(answer)),
    data: answer.data,
    findings: answer.findings ?? [],
    next: formatNext(answer.next),
  });
  if (answer.live !== undefined) return printLive(answer.live, run, options);
  switch (options.format) {
    case 'json':
      for (const piece of holdsLazy(answer.data)
        ? lazyDocument(answer, run, onError, () => failure)
        : [toJson(envelope(), 2)])
        output.write(piece);
      output.write('\n');
      break;
    case 'ndjson':
      for (const row of answer.rows?.() ?? [envelope()]) output.write(`${toJson(row)}\n`);
      break;
    case 'yaml':
      if (answer.yaml === undefined) output.write(await toYaml(envelope()));
      else for (const line of answer.yaml()) output.write(`${line}\n`);
      break;
    case 'md':
      for (const line of answer.markdown?.() ?? markdown(answer, run, options)) output.write(`${line}\n`);
      break;
    default:
      printScreen(answer, options, output);
  }
  return failure;
}

function printScreen(answer: Answer<unknown>, options: OutputOptions, output: Output): void {
  if (answer.bytes !== undefined && !isTerminal(1)) {
    writeAll(1, answer.bytes);
    for (const { message } of answer.findings ?? []) showWarning(message);
  } else for (const line of answer.screen(options.style)) output.write(`${escapeLine(line, options.colour)}\n`);
}

/** Writes each row or frame immediately, because someone is waiting for it. An error becomes the last row. */
async function printLive(live: LiveAnswer, run: Run, options: OutputOptions): Promise<Failure | undefined> {
  const isScreen = options.format === 'table' && options.style.terminal;
  try {
    if (isScreen) await printFrames(live, options);
    else for await (const row of live.rows()) writeAll(1, `${toJson(row)}\n`);
    return undefined;
  } catch (error) {
    if (error instanceof ClosedPipe) throw error;
    const failure = toFailure(error, run.command);
    if (!isScreen) writeAll(1, `${toJson({ error: failure.body })}\n`);
    return failure;
  }
}

async function printFrames(live: LiveAnswer, options: OutputOptions): Promise<void> {
  let shown = 0;
  let width = terminalWidth();
  // Read for each frame: people resize their terminal while they watch.
  const style: Style = {
    ...options.style,
    get width() {
      return terminalWidth();
    },
  };
  for await (const frame of live.frames(style)) {
    // After a resize the terminal has rewrapped the last frame, so its number of lines is unknown.
    const over = width === terminalWidth() ? `\r\u001b[${shown}A\u001b[J` : '\u001b[H\u001b[2J';
    const back = live.mode === 'redraw' && shown > 0 ? over : '';
    writeAll(1, back + frame.map((line) => `${escapeLine(line, options.colour)}\n`).join(''));
    [shown, width] = [frame.length, terminalWidth()];
  }
}

/** The envelope of a streamed answer: the data first, then the fields that are known only at the end. */
function* lazyDocument(
  answer: Answer<unknown>,
  run: Run,
  onError: (error: unknown) => void,
  failed: () => Failure | undefined,
): Generator<string> {
  const opening = toJson(envelopeHead(run), 2).slice(0, -2);
  yield `${opening},\n  "data": `;
  yield* jsonPieces(answer.data, onError, 1);
  const failure = failed();
  const exit = failure ? strongestExit([failure.exit, exitCodeFor(answer)]) : exitCodeFor(answer);
  const rest: Partial<Envelope<never>> = {
    findings: answer.findings ?? [],
    next: formatNext(answer.next),
    ...envelopeEnd(run, exit),
  };
  if (failure) rest.error = failure.body;
  yield `,${toJson(rest, 2).slice(1)}`;
}

function* markdown(answer: Answer<unknown>, run: Run, options: OutputOptions): Generator<string> {
  yield `## ${PROGRAM} ${run.command}`;
  yield '';
  yield '```text';
  for (const line of answer.screen(options.style)) yield escapeLine(line, 'plain').replaceAll('```', "'''");
  yield '```';
  const { findings = [] } = answer;
  if (findings.length > 0) {
    const cell = (value: string | number | null): string =>
      value === null ? '-' : escapeControl(String(value)).replaceAll('|', '\\|');
    yield '';
    yield '| severity | rule | member | file | byte | message |';
    yield '|---|---|---|---|---|---|';
    for (const finding of findings)
      yield `| ${[finding.severity, finding.rule, finding.member, finding.file, finding.byteOffset, finding.message].map(cell).join(' | ')} |`;
  }
  yield '';
  yield `Exit ${exitCodeFor(answer)}, ${exitName(exitCodeFor(answer))}.`;
}
