import fs from 'node:fs';
import { isMainThread } from 'node:worker_threads';
import { Command, type Interfaces } from '@oclif/core';
import {
  UsageError,
  DeclinedError,
  type ExitCode,
  exitName,
  type InspectorError,
  UnreachableError,
} from '../../engine/errors.ts';
import { hideSecretsIn } from '../../engine/model/secrets.ts';
import { toJson } from './serialize.ts';
import type { Answer } from './answer.ts';
import { type Run, toFailure } from './failure.ts';
import { type Format, globalFlags } from '../flags/common.ts';
import { manner } from './output-options.ts';
import { showDuration } from '../flags/measure.ts';
import { present, presentFailure } from './present.ts';
import { createProgressDisplay, type ProgressDisplay } from './progress.ts';
import type { Redaction } from './escape.ts';

/** Appends what a run did to a file, one JSON document per line, for `--log-file`. */
class RunLog {
  private constructor(private readonly fd: number | undefined) {}

  static none(): RunLog {
    return new RunLog(undefined);
  }

  /** @throws {UsageError} When the file cannot be appended to. */
  static open(file: string): RunLog {
    try {
      return new RunLog(
        fs.openSync(
          file,
          fs.constants.O_WRONLY | fs.constants.O_APPEND | fs.constants.O_CREAT | fs.constants.O_NONBLOCK,
          0o600,
        ),
      );
    } catch (error) {
      throw new UsageError(
        `--log-file ${file} cannot be written: ${(error as NodeJS.ErrnoException).code ?? 'failed'}`,
        'Choose a file in a directory that you can write to',
        { cause: error },
      );
    }
  }

  add(level: 'info' | 'warn' | 'error', event: string, fields: Record<string, unknown> = {}): void {
    if (this.fd === undefined) return;
    fs.writeSync(this.fd, `${toJson({ time: new Date().toISOString(), level, event, ...hideSecretsIn(fields) })}\n`);
  }
}

/** The global flags as parsed. */
export interface Globals {
  json: boolean;
  format: Format | undefined;
  quiet: boolean;
  verbose: boolean;
  yes: boolean;
  override: string[];
  'no-wait': boolean;
  timeout: number | undefined;
  redact: Redaction;
}

/** Why a run was ended before it had an answer. */
export type EarlyEnd = 'interrupt' | 'timeout';

/**
 * The base class of all commands. It turns answers and errors into screens, envelopes and exit codes. In `execute`, a
 * subclass parses its flags, calls the engine and returns an answer. It does not print the answer itself.
 */
export abstract class BaseCommand<T> extends Command {
  static override baseFlags = globalFlags;

  /** Set by `parse`. */
  protected globals: Globals = {
    json: false,
    format: undefined,
    quiet: false,
    verbose: false,
    yes: false,
    override: [],
    'no-wait': false,
    timeout: undefined,
    redact: 'values',
  };
  private display: ProgressDisplay | undefined;
  private runLog = RunLog.none();
  private readonly startedAt = new Date();
  private liftTimeout: (() => void) | undefined;
  /** False for a command that must not be ended from outside, and so handles `--timeout` itself. */
  protected readonly isEndedByTimeout: boolean = true;

  protected abstract execute(): Promise<Answer<T>>;

  override async run(): Promise<void> {
    const stop = this.answerInterrupts();
    try {
      const answer = await this.execute();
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

  /** Reports the progress of a slow read, and throws when `--timeout` has passed. */
  protected get progress(): ProgressDisplay['report'] {
    const { quiet, timeout } = this.globals;
    this.display ??= createProgressDisplay(timeout === undefined ? { quiet } : { quiet, timeoutMs: timeout });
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

  // This is oclif's signature, whose constraints use `any`.
  protected override async parse<
    F extends Interfaces.OutputFlags<any>,
    B extends Interfaces.OutputFlags<any>,
    A extends Interfaces.OutputArgs<any>,
  >(options?: Interfaces.Input<F, B, A>, argv?: string[]): Promise<Interfaces.ParserOutput<F, B, A>> {
    const parsed = await super.parse<F, B, A>(options, argv ?? this.argv);
    const flags = parsed.flags as unknown as Partial<Globals> & { 'log-file'?: string };
    this.globals = { ...this.globals, ...flags };
    if (flags.json && flags.format !== undefined && flags.format !== 'json') {
      throw new UsageError(`--json and --format ${flags.format} contradict each other`, 'Use one of them');
    }
    if (this.argv.some((word) => word.includes(':'))) {
      const { refuseHostPaths } = await import('../flags/host-paths.ts');
      refuseHostPaths({ ...parsed, declared: { ...globalFlags, ...(options ?? this.ctor).flags } });
    }
    if (flags['log-file'] !== undefined) {
      this.runLog = RunLog.open(flags['log-file']);
      const { withoutSecrets } = await import('./hide-secrets.ts');
      const values = flags.redact === 'none' ? [] : [parsed.args['value'], parsed.flags['value-is']];
      this.runLog.add('info', 'started', { command: this.id, argv: withoutSecrets(this.argv, values) });
    }
    // The thread of a command that only reads is timed by its supervisor.
    if (flags.timeout !== undefined && this.isEndedByTimeout && isMainThread) {
      const { enforceTimeout } = await import('./time-limit.ts');
      this.liftTimeout ??= enforceTimeout(flags.timeout, () => this.answerTimeout());
    }
    return parsed;
  }

  /** Reached only by errors outside `run`, such as a hook's. */
  protected override async catch(error: Error): Promise<void> {
    await this.fail(error);
  }

  private async fail(error: unknown): Promise<void> {
    const run = this.thisRun;
    this.display?.clear();
    const failure = toFailure(error, run.command);
    this.runLog.add('error', 'failed', { ...failure.body, stack: failure.stack });
    this.end(await presentFailure(failure, run, manner()));
  }

  private end(exit: ExitCode, answer?: Answer<unknown>): void {
    for (const finding of answer?.findings ?? []) this.runLog.add(finding.severity, 'finding', { ...finding });
    this.runLog.add('info', 'ended', { exit, name: exitName(exit) });
    process.exitCode = exit;
  }

  /** Installs the handler for Ctrl-C, and returns the function that removes it. */
  protected answerInterrupts(): () => void {
    const onInterrupt = (): void => this.endEarly('interrupt');
    process.on('SIGINT', onInterrupt);
    return () => process.off('SIGINT', onInterrupt);
  }

  /** Called when the command is still running shortly after `--timeout`. */
  protected answerTimeout(): void {
    this.endEarly('timeout');
  }

  /** The error for a run that is ended from outside. Commands that change something report their progress. */
  protected earlyError(reason: EarlyEnd): InspectorError {
    return reason === 'interrupt'
      ? new DeclinedError('interrupted; nothing was changed', '')
      : new UnreachableError(
          `not done within ${showDuration(this.globals.timeout ?? 0)} (--timeout)`,
          'Run it again with a longer --timeout',
        );
  }

  private endEarly(reason: EarlyEnd): void {
    void this.fail(this.earlyError(reason)).finally(() => process.exit());
  }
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

  /** Lets the stream run until `--timeout`, if that was given. */
  protected stopAtTimeout(): void {
    const { timeout } = this.globals;
    if (timeout !== undefined) setTimeout(() => this.stop(), timeout).unref();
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
