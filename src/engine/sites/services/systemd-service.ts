import { RefusedError } from '../../errors.ts';
import { printable } from '../../model/control-characters.ts';
import { CLEAR_FORECAST } from '../../model/forecast.ts';
import { nameSignal, type ProcessEnd, signalOfExitCode } from '../../model/process-end.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { shellScript } from '../../system/shell-script.ts';
import { waitUntil } from '../../system/wait.ts';
import type { Host } from '../host.ts';
import { type FindProcesses, type HostProcess, killablePids, killProcesses } from '../processes.ts';
import { runTask } from '../task.ts';
import { EndedAtStartError, explainEnd, throwIfKilled } from './start-failure.ts';
import { POLLING, SERVICE_LIMITS, serviceFailure, watchSettling } from './service-waits.ts';
import type { Service } from './service.ts';
import { unitProperty, withUnitNeighbours } from './unit-neighbours.ts';
import type { ShellCommand } from '../../model/command.ts';
import { commandOn } from '../transports.ts';
import { readAboveTraces, tailArguments } from './log-tail.ts';

const SHOW =
  'systemctl show -p ActiveState -p SubState -p Result -p ExecMainStatus,ExecMainCode,MemoryMax -p Job -- "$1"';

const STOP = 'systemctl stop --no-block -- "$1"';

/** Unlike `systemctl show`, this reads the links again. It fails for a unit that is not enabled. */
const IS_ENABLED = 'systemctl is-enabled -- "$1" || :';

/** The link has to outlast a power cut too. */
const SWITCH =
  'systemctl --quiet "$2" -- "$1" && { sync /etc/systemd/system /etc/systemd/system/*.wants 2>/dev/null || :; }';

/** The cluster may be down until the stop is noticed, and asking systemd costs little. */
const STOP_POLLING = { intervalMs: 25, maxIntervalMs: 100 } as const;

interface UnitState {
  /** Whether systemd runs the unit, or is going to. */
  readonly isActive: boolean;
  readonly awaitsRestart: boolean;
  readonly hasJob: boolean;
  /** Such as `failed (exit-code, status 1)`. */
  readonly summary: string;
  readonly end: ProcessEnd | null;
}

/** The values of ExecMainCode for a process that a signal has ended, without and with a core dump. */
const BY_SIGNAL = ['2', '3'];

/** Takes the output of `systemctl show`. */
export function parseUnitEnd(shown: string): ProcessEnd | null {
  const value = (name: string): string => unitProperty(shown, name);
  const [status, isOutOfMemory] = [Number(value('ExecMainStatus')), value('Result') === 'oom-kill'];
  // After a timeout, it is systemd that has sent the signal.
  if (['success', 'timeout', ''].includes(value('Result')) || (status === 0 && !isOutOfMemory)) return null;
  const isSignal = BY_SIGNAL.includes(value('ExecMainCode'));
  return {
    exitCode: isSignal || status === 0 ? null : status,
    signal: isSignal ? nameSignal(status) : signalOfExitCode(status),
    isOutOfMemory,
    memoryLimitBytes: Number.isSafeInteger(Number(value('MemoryMax'))) ? Number(value('MemoryMax')) || null : null,
  };
}

function parseUnit(shown: string): UnitState {
  const value = (name: string): string => unitProperty(shown, name);
  const hasJob = !['', '0'].includes(value('Job'));
  const result = value('Result') === 'success' ? '' : ` (${value('Result')}, status ${value('ExecMainStatus')})`;
  return {
    isActive: hasJob || !['inactive', 'failed'].includes(value('ActiveState')),
    awaitsRestart: value('SubState').startsWith('auto-restart'),
    hasJob,
    summary: `${value('ActiveState')}${result}`,
    end: parseUnitEnd(shown),
  };
}

/** Returns why systemd would refuse to stop the unit or to start it again, or null. */
function findBlock({ name: host, target }: Host, unit: string, shown: string): RefusedError | null {
  const value = (name: string): string => printable(unitProperty(shown, name));
  const refusal = (cause: string, remedy: string, ...next: ShellCommand[]): RefusedError =>
    new RefusedError('unit-blocked', `${unit} on ${host} ${cause}`, `${remedy}, then run the same command again`, {
      next,
    });
  if (value('LoadState') === 'masked' || value('UnitFileState').startsWith('masked')) {
    const options = value('UnitFileState') === 'masked-runtime' ? '--runtime ' : '';
    const line = `systemctl unmask ${options}${shellQuote(unit)}`;
    return refusal('is masked, so it cannot be started', `Run ${line} there`, commandOn(target, { line }));
  }
  if (['error', 'bad-setting'].includes(value('LoadState')))
    return refusal(`cannot be loaded by systemd: ${/"(.*)"/.exec(value('LoadError'))?.[1] ?? ''}`, 'Correct the unit');
  const manual = ['RefuseManualStop', 'RefuseManualStart'].find((name) => value(name) === 'yes');
  if (manual !== undefined)
    return refusal(`has ${manual}=yes`, 'Remove that setting, or add --service-stop and --service-start');
  if (value('Missing') === '') return null;
  return refusal(`cannot be started, because ${value('Missing')} does not exist`, 'Put that file back');
}

export function readUnitLog(host: Host, unit: string, lines: number, since = ''): Promise<string | null> {
  return readAboveTraces(lines, async (depth) => {
    const args = [unit, ...tailArguments(lines, depth), since];
    const { code, stdout } = await host.run(shellScript('sites/shell/unit-log.sh'), args, { maxBytes: 16 * 1024 ** 2 });
    return code === 0 && stdout.trim() !== '' ? stdout : null;
  });
}

/** @param unit The full name, such as `etcd.service`. */
export function systemdService(host: Host, unit: string, findProcesses: FindProcesses): Service {
  const readUnit = async (): Promise<UnitState> =>
    parseUnit(await runTask(host, `ask systemd about ${unit}`, SHOW, [unit]));
  const readState = async (): Promise<UnitState & { processes: readonly HostProcess[] }> => {
    const [state, processes] = await Promise.all([readUnit(), findProcesses()]);
    return { ...state, processes };
  };
  return withUnitNeighbours(host, unit, {
    kind: 'systemd',
    title: unit,
    async forecast() {
      const script = shellScript('sites/shell/unit-startable.sh');
      const block = findBlock(host, unit, await runTask(host, `ask systemd about ${unit}`, script, [unit]));
      return { ...CLEAR_FORECAST, obstacles: block === null ? [] : [block] };
    },
    autostart: {
      async read() {
        const state = (await runTask(host, `ask systemd about ${unit}`, IS_ENABLED, [unit])).trim();
        return state === 'enabled' || state === 'disabled' ? state : 'other';
      },
      enable: async () => void (await runTask(host, `enable ${unit}`, SWITCH, [unit, 'enable'])),
      disable: async () => void (await runTask(host, `disable ${unit}`, SWITCH, [unit, 'disable'])),
    },
    readEnd: async () => (await readUnit()).end,
    readLog: (lines) => readUnitLog(host, unit, lines),
    async isRunning() {
      const { isActive, processes } = await readState();
      return isActive || processes.length > 0;
    },
    async stop() {
      let state = parseUnit(await runTask(host, `stop ${unit}`, `${STOP} && ${SHOW}`, [unit]));
      const hasStopped = async (): Promise<boolean> => !state.isActive || !(state = await readUnit()).isActive;
      if ((await waitUntil(hasStopped, { ...STOP_POLLING, timeoutMs: SERVICE_LIMITS.stopMs })) === null)
        throw serviceFailure(host, unit, 'stop', `it is still ${state.summary}`);
      // A server in a container can outlive the command that systemd watches.
      const isGone = async (): Promise<boolean> => (await findProcesses()).length === 0;
      if (await waitUntil(isGone, { ...POLLING, timeoutMs: SERVICE_LIMITS.afterCommandMs })) return;
      const [left] = await findProcesses();
      if (left !== undefined)
        throw serviceFailure(
          host,
          unit,
          'stop',
          `the unit is stopped, but the server still runs as process ${left.pid}`,
        );
    },
    async kill() {
      const pids = killablePids(await findProcesses());
      await killProcesses(host, pids, STOP, unit);
      await this.stop();
    },
    async start() {
      const before = await readState();
      const isStopping = before.summary.startsWith('deactivating');
      if (before.processes.length > 0 && !isStopping) return;
      // `start` would do nothing for a unit that counts as active although its server has ended.
      const verb = before.isActive && (before.awaitsRestart || !before.hasJob) ? 'restart' : 'start';
      const script = shellScript('sites/shell/unit-start.sh');
      const since = (await runTask(host, `start ${unit}`, script, [unit, verb])).trim();
      const old = new Set(before.processes.map(({ identity }) => identity));
      const hasSettled = watchSettling(SERVICE_LIMITS.settleMs);
      let state = before;
      const outcome = await waitUntil(
        async () => {
          state = await readState();
          if (hasSettled(state.processes.filter(({ identity }) => !old.has(identity)))) return 'started';
          return !state.isActive || (state.awaitsRestart && !state.hasJob) ? 'ended' : null;
        },
        // A pause that grew would notice the end of the settling almost half a second late.
        { intervalMs: SERVICE_LIMITS.settleMs / 2, timeoutMs: SERVICE_LIMITS.startMs },
      );
      if (outcome === 'started') return;
      throwIfKilled(`${unit} on ${host.name} did not start`, state.end);
      const log = await readUnitLog(host, unit, 400, since);
      throw new EndedAtStartError((isKnownEnd) =>
        serviceFailure(host, unit, 'start', explainEnd(state.end, log, isKnownEnd) ?? `it is ${state.summary}`),
      );
    },
  });
}
