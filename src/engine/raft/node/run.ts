import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { format } from 'node:util';
import { EXIT, type ExitCode, InspectorError } from '../../errors.ts';
import { MemoryMachine } from '../machines/memory/memory-machine.ts';
import { BALLAST_FILE } from '../native/layout.ts';
import { tuneV8 } from './v8-settings.ts';
import type { NodeConfig } from './config.ts';
import { UNDECORATED, type Decorators } from './decorators.ts';
import { fenceForGood } from './environment.ts';
import { LineLog } from './line-log.ts';
import { Member } from './member.ts';
import { configureMachine, describeNameClash, loadMachine } from './own-machine.ts';
import { explainDenial } from '../../system/denial.ts';

/** The hooks through which a practice cluster controls a member's process. A real member has none. */
export interface LabHooks {
  readonly decorators: Decorators;
  dial(id: string, address: string): string;
  ready(status: Member['status']): void;
  ended(error: Error): void;
  detach(): void;
}

export interface RunOptions {
  readonly version: string;
  /** File descriptor of the log. */
  readonly logTo: number;
  /** Written (with the process number) when the member serves, removed when it no longer does. */
  readonly readyFile?: string | undefined;
  /** The module that creates a service's own state machine, in place of the configured one. */
  readonly machineModule?: string | undefined;
  /**
   * Given for a member of a practice cluster, and only then. `orphaned` is to be called when its supervisor is gone.
   */
  readonly attachLab?: (orphaned: () => void) => Promise<LabHooks>;
}

/** How a member's process ended. */
export interface MemberEnd {
  readonly memberId: string;
  readonly reason: 'SIGTERM' | 'SIGINT' | 'failed';
  readonly exit: ExitCode;
  readonly error: Error | null;
}

/**
 * Runs a member until it gets a signal. SIGTERM or SIGINT transfers leadership and closes everything, and a second
 * signal ends it at once. A failed storage commit ends the process immediately, with one log line that gives the
 * reason.
 */
export async function runMember(config: NodeConfig, options: RunOptions): Promise<MemberEnd> {
  const log = new LineLog(options.logTo, { cluster: config.clusterId, member: config.member.id });
  // Output from libraries goes into the log too, because its reader expects one JSON object per line.
  for (const name of ['log', 'info', 'warn', 'error'] as const)
    console[name] = (...words: unknown[]) => log.write(name === 'error' ? 'error' : 'warn', format(...words));
  const asked = waitForSignal();
  const startedAt = performance.now();
  const onBug = (error: Error): never => endAtOnce(log, lab, error, config);
  process.on('uncaughtException', onBug);
  let lab: LabHooks | undefined;
  try {
    log.write('info', 'starting', {
      version: options.version,
      pid: process.pid,
      config: config.file,
      dataDir: config.dataDir,
      listen: config.listen,
    });
    if (config.isLab) lab = await options.attachLab?.(() => endOrphan(log));
    const own = options.machineModule === undefined ? null : await loadOwnMachine(options.machineModule, log);
    const member = await Member.start(own === null ? config : configureMachine(config, own), {
      ...(own !== null && { machine: () => new MemoryMachine(own) }),
      version: options.version,
      log,
      decorators: lab?.decorators ?? UNDECORATED,
      ...(lab === undefined ? {} : { dial: (id: string, address: string) => lab?.dial(id, address) ?? address }),
      fatal: (error) => endAtOnce(log, lab, error, config),
    });
    // A practice cluster rarely lives long enough to repay the compiler's work.
    if (!config.isLab) tuneV8();
    const { term, appliedIndex, lastEntry } = member.status();
    log.write('info', 'ready', {
      term,
      appliedIndex,
      lastEntry,
      advertise: config.advertise,
      startMs: Math.round(performance.now() - startedAt),
    });
    lab?.ready(() => member.status());
    notifySystemd('--ready');
    if (options.readyFile !== undefined) fs.writeFileSync(options.readyFile, `${process.pid}\n`);
    const reason = await asked.signal;
    log.write('info', 'stopping', { reason });
    notifySystemd('STOPPING=1');
    if (options.readyFile !== undefined) fs.rmSync(options.readyFile, { force: true });
    await member.drain();
    log.last('info', 'stopped', { reason });
    return { memberId: config.member.id, reason, exit: EXIT.ok, error: null };
  } catch (thrown) {
    const error = thrown instanceof Error ? thrown : new Error(String(thrown));
    log.last('fatal', explainDenial(error).message, describe(error, config));
    lab?.ended(error);
    return { memberId: config.member.id, reason: 'failed', exit: exitCodeFor(error), error };
  } finally {
    asked.forget();
    process.off('uncaughtException', onBug);
    if (options.readyFile !== undefined) fs.rmSync(options.readyFile, { force: true });
    lab?.detach();
  }
}

async function loadOwnMachine(module: string, log: LineLog): ReturnType<typeof loadMachine> {
  const own = await loadMachine(module);
  const clash = describeNameClash(own.name);
  if (clash !== null) log.write('warn', clash);
  return own;
}

/**
 * Ends the process without sending anything more, when the state of the disk is unknown or the member must not
 * continue.
 */
function endAtOnce(log: LineLog, lab: LabHooks | undefined, error: Error, config: NodeConfig): never {
  fenceForGood(config.dataDir, error);
  log.last('fatal', explainDenial(error).message, describe(error, config));
  lab?.ended(error);
  process.exit(exitCodeFor(error));
}

function endOrphan(log: LineLog): never {
  log.last('fatal', 'the supervisor of the practice cluster has ended, so this member ends too');
  process.exit(EXIT.ok);
}

function exitCodeFor(error: Error): ExitCode {
  const explained = explainDenial(error);
  return explained instanceof InspectorError ? explained.exitCode : EXIT.bug;
}

function describe(error: Error, { dataDir }: Pick<NodeConfig, 'dataDir'>): Record<string, unknown> {
  const { rule, where, reason } = error as { rule?: unknown; where?: unknown; reason?: unknown };
  const explained = explainDenial(error);
  const known =
    explained instanceof InspectorError
      ? { code: explained.code, exit: explained.exitCode, hint: explained.hint }
      : { code: 'BUG', exit: EXIT.bug, stack: error.stack };
  const ballast = path.join(dataDir, BALLAST_FILE);
  const relief =
    reason === 'full' && fs.existsSync(ballast)
      ? { relief: `Delete this file to free disk space; it is reserved for that: ${ballast}` }
      : {};
  return { ...known, ...relief, rule, where, reason };
}

function waitForSignal(): { signal: Promise<'SIGTERM' | 'SIGINT'>; forget(): void } {
  const names = ['SIGTERM', 'SIGINT'] as const;
  let settle: (name: 'SIGTERM' | 'SIGINT') => void = () => undefined;
  let isAsked = false;
  const signal = new Promise<'SIGTERM' | 'SIGINT'>((resolve) => (settle = resolve));
  const onSignal = (name: NodeJS.Signals): void => {
    // A second signal means that the operator does not want to wait. For the data, it is an ordinary crash.
    if (isAsked) process.kill(process.pid, 'SIGKILL');
    isAsked = true;
    settle(name as 'SIGTERM' | 'SIGINT');
  };
  for (const name of names) process.on(name, onSignal);
  return {
    signal,
    forget: () => {
      for (const name of names) process.off(name, onSignal);
    },
  };
}

/**
 * Notifies systemd if the unit asks for it (`Type=notify`, `NotifyAccess=all`). Node has no sockets of that kind, so
 * `systemd-notify` sends the message. Without that program, the unit's start times out.
 */
function notifySystemd(state: '--ready' | 'STOPPING=1'): void {
  if (process.env['NOTIFY_SOCKET'] === undefined) return;
  execFile('systemd-notify', [state, `--pid=${process.pid}`], { timeout: 5000 }, () => undefined);
}
