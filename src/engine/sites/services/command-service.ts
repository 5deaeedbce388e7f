import { randomBytes } from 'node:crypto';
import { UsageError } from '../../errors.ts';
import { shellScript } from '../../system/shell-script.ts';
import { sleep, waitUntil } from '../../system/wait.ts';
import type { Host } from '../host.ts';
import { type FindProcesses, killablePids, killProcesses } from '../processes.ts';
import { runTask } from '../task.ts';
import { reasonInLog } from './server-log.ts';
import { POLLING, SERVICE_LIMITS, serviceFailure, watchSettling } from './service-waits.ts';
import { EndedAtStartError } from './start-failure.ts';
import type { Service } from './service.ts';
import { readAboveTraces, tailArguments } from './log-tail.ts';

/** The service of a server that nothing known supervises. It can only be watched. */
export function unknownService(host: Host, program: string, findProcesses: FindProcesses): Service {
  const isRunning = async (): Promise<boolean> => (await findProcesses()).length > 0;
  return {
    kind: 'unknown',
    title: program,
    isRunning,
    async stop() {
      if (await isRunning()) throw unknownServiceError(host, program);
    },
    kill() {
      return this.stop();
    },
    async start() {
      if (!(await isRunning())) throw unknownServiceError(host, program);
    },
    readLog: (lines) => readTail(host, 'sites/shell/usual-log.sh', [program], lines),
  };
}

function readTail(host: Host, script: string, args: readonly string[], lines: number): Promise<string | null> {
  return readAboveTraces(
    lines,
    async (depth) => (await host.run(shellScript(script), [...args, ...tailArguments(lines, depth)])).stdout || null,
  );
}

export function unknownServiceError(host: Host, program: string): UnknownServiceError {
  return new UnknownServiceError(
    `no systemd unit or static pod runs ${program} on ${host.name}, so it is not known how to stop and start it`,
    'Give the commands that do this on a host with --service-stop and --service-start',
  );
}

export class UnknownServiceError extends UsageError {}

export interface ServiceCommands {
  readonly program: string;
  readonly stop: string | undefined;
  readonly start: string | undefined;
  /** The service that was found on the host. It stands in for a command that is not given. */
  readonly detected: Service;
}

/** Runs the operator's commands, and judges them by the server's process. */
export function commandService(
  host: Host,
  { program, stop, start, detected }: ServiceCommands,
  findProcesses: FindProcesses,
  limits = SERVICE_LIMITS,
): Service {
  const readOutput = async (verb: string, lines: number): Promise<string | null> =>
    (await readTail(host, 'sites/shell/command-output.sh', [`${program}-${verb}`], lines))?.trim() || null;

  /** Runs a command until `isDone`. Returns null then, and otherwise what became of the command. */
  const runUntil = async (
    verb: 'start' | 'stop',
    command: string,
    isDone: (hasEnded: boolean) => Promise<boolean | 'failed'>,
  ): Promise<string | null> => {
    const names = [`${program}-${verb}`, randomBytes(6).toString('hex')];
    await runTask(host, `run --service-${verb}`, shellScript('sites/shell/command-launch.sh'), [...names, command], {
      mayLeaveProcesses: true,
    });
    const timeoutMs = verb === 'stop' ? limits.stopMs : limits.startMs;
    let code = '';
    let givesUpAt = Infinity;
    const outcome = await waitUntil(
      async () => {
        if (code === '') {
          code = (
            await runTask(host, `run --service-${verb}`, shellScript('sites/shell/command-exit-code.sh'), names)
          ).trim();
          if (code !== '') givesUpAt = performance.now() + (code === '0' ? limits.afterCommandMs : 3 * limits.settleMs);
        }
        const isLate = performance.now() > givesUpAt;
        return (await isDone(code !== '')) || (isLate && 'failed');
      },
      { ...POLLING, timeoutMs },
    );
    if (outcome === true) return null;
    return code === ''
      ? `--service-${verb} has not ended in ${timeoutMs / 1000} s`
      : `--service-${verb} exited ${code}`;
  };

  /** Returns whether there was a process. */
  const killServer = async (): Promise<boolean> => {
    const pids = killablePids(await findProcesses());
    await killProcesses(host, pids);
    return pids.length > 0;
  };

  const stopByCommand = async (command: string, isCrash: boolean, onKill?: (notice: string) => void): Promise<void> => {
    if (!(await detected.isRunning())) return;
    if (isCrash) await killServer();
    const graceEndsAt = performance.now() + limits.graceMs;
    let wasKilled = false;
    let goneAt: number | null = null;
    const failure = await runUntil('stop', command, async (hasEnded) => {
      // A server can hang in its shutdown, and its data survives a crash. If the command has ended, however, it may be
      // the wrong one, and a supervisor would start a killed server again.
      if (!hasEnded && !wasKilled && performance.now() > graceEndsAt && (await killServer())) {
        wasKilled = true;
        onKill?.(`${program} on ${host.name} had not stopped after ${limits.graceMs / 1000} s, and was killed`);
      }
      goneAt = (await detected.isRunning()) ? null : (goneAt ?? performance.now());
      // The command may still have to clean up, which must not overlap with the next start. After a kill, only its end
      // shows that it was waiting for the server.
      return goneAt !== null && (hasEnded || (!wasKilled && performance.now() - goneAt > limits.afterCommandMs));
    });
    if (failure === null) {
      await sleep(limits.settleMs);
      if (!(await detected.isRunning())) return;
    }
    const [left] = await findProcesses();
    const withoutProcess = wasKilled ? 'the server was killed' : `${detected.title} is still active`;
    const state = left === undefined ? withoutProcess : `it runs as process ${left.pid}`;
    const said = reasonInLog(await readOutput('stop', 50));
    const reason = `${failure ?? 'something started it again'}, and ${state}${said === null ? '' : `: ${said}`}`;
    throw serviceFailure(host, program, 'stop', reason);
  };

  const startByCommand = async (command: string): Promise<void> => {
    if ((await findProcesses()).length > 0) return;
    const logBefore = new Set((await detected.readLog(400))?.split('\n'));
    const hasSettled = watchSettling(limits.settleMs);
    let wasSeen = false;
    const failure = await runUntil('start', command, async (hasEnded) => {
      const processes = await findProcesses();
      wasSeen ||= processes.length > 0;
      return hasSettled(processes) || (wasSeen && hasEnded && processes.length === 0 && 'failed');
    });
    if (failure === null) return;
    const logged = ((await detected.readLog(400)) ?? '').split('\n').filter((line) => !logBefore.has(line));
    const log = logged.some((line) => line.trim() !== '') ? logged.join('\n') : await readOutput('start', 400);
    throw new EndedAtStartError((isKnownEnd) => {
      const said = reasonInLog(log, isKnownEnd);
      const reason = `${failure}, and the server does not run${said === null ? '' : `: ${said}`}`;
      return serviceFailure(host, program, 'start', reason);
    });
  };

  return {
    kind: detected.kind === 'unknown' && (stop === undefined || start === undefined) ? 'unknown' : 'commands',
    title: program,
    isRunning: () => detected.isRunning(),
    stop: (onKill) => (stop === undefined ? detected.stop(onKill) : stopByCommand(stop, false, onKill)),
    kill: () => (stop === undefined ? detected.kill() : stopByCommand(stop, true)),
    start: () => (start === undefined ? detected.start() : startByCommand(start)),
    // The operator's command may start the server outside the unit that has this record.
    readEnd: async () => (start === undefined ? ((await detected.readEnd?.()) ?? null) : null),
    readLog: async (lines) => (await detected.readLog(lines)) ?? readOutput('start', lines),
  };
}
