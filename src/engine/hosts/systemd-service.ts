import { waitUntil } from '../system/wait.ts';
import type { Host } from './host.ts';
import { type FindProcesses, type HostProcess, killablePids, killProcesses } from './processes.ts';
import { runTask } from './task.ts';
import { reasonInLog } from './server-log.ts';
import { POLLING, SERVICE_LIMITS, serviceFailure, watchSettling } from './service-waits.ts';
import type { Service } from './service.ts';

const SHOW = 'systemctl show -p ActiveState -p SubState -p Result -p ExecMainStatus -p Job -- "$1"';

// With Type=notify, etcd reports that it has started only once it has a quorum, so the job is not waited for. A unit
// that waits for its automatic restart is restarted at once, and failures so far do not count towards its start limit.
const START = `
[ "$(systemctl show -p NeedDaemonReload -- "$1")" = NeedDaemonReload=no ] || systemctl daemon-reload || exit
systemctl reset-failed -- "$1" 2>/dev/null
date +%s
systemctl "$2" --no-block -- "$1"`;

const STOP = 'systemctl stop --no-block -- "$1"';

const LOG = 'journalctl --no-pager --quiet --all -o cat -n "$2" ${3:+"--since=@$3"} -u "$1"';

interface UnitState {
  /** Whether systemd runs the unit, or is going to. */
  readonly isActive: boolean;
  readonly awaitsRestart: boolean;
  readonly hasJob: boolean;
  /** Such as `failed (exit-code, status 1)`. */
  readonly summary: string;
}

function parseUnit(shown: string): UnitState {
  const value = (name: string): string => new RegExp(`^${name}=(.*)$`, 'm').exec(shown)?.[1] ?? '';
  const hasJob = !['', '0'].includes(value('Job'));
  const result = value('Result') === 'success' ? '' : ` (${value('Result')}, status ${value('ExecMainStatus')})`;
  return {
    isActive: hasJob || !['inactive', 'failed'].includes(value('ActiveState')),
    awaitsRestart: value('SubState').startsWith('auto-restart'),
    hasJob,
    summary: `${value('ActiveState')}${result}`,
  };
}

/** @param unit The full name, such as `etcd.service`. */
export function systemdService(
  host: Host,
  unit: string,
  findProcesses: FindProcesses,
  limits = SERVICE_LIMITS,
): Service {
  const readUnit = async (): Promise<UnitState> =>
    parseUnit(await runTask(host, `ask systemd about ${unit}`, SHOW, [unit]));
  const readState = async (): Promise<UnitState & { processes: readonly HostProcess[] }> => {
    const [state, processes] = await Promise.all([readUnit(), findProcesses()]);
    return { ...state, processes };
  };
  const readLog = async (lines: number, since = ''): Promise<string | null> => {
    const { code, stdout } = await host.run(LOG, [unit, String(lines), since], { maxBytes: 16 * 1024 ** 2 });
    return code === 0 && stdout.trim() !== '' ? stdout : null;
  };
  return {
    kind: 'systemd',
    title: unit,
    readLog: (lines) => readLog(lines),
    async isRunning() {
      const { isActive, processes } = await readState();
      return isActive || processes.length > 0;
    },
    async stop() {
      let state = parseUnit(await runTask(host, `stop ${unit}`, `${STOP} && ${SHOW}`, [unit]));
      const hasStopped = async (): Promise<boolean> => !state.isActive || !(state = await readUnit()).isActive;
      if ((await waitUntil(hasStopped, { ...POLLING, timeoutMs: limits.stopMs })) === null)
        throw serviceFailure(host, unit, 'stop', `it is still ${state.summary}`);
      // A server in a container can outlive the command that systemd watches.
      const isGone = async (): Promise<boolean> => (await findProcesses()).length === 0;
      if (await waitUntil(isGone, { ...POLLING, timeoutMs: limits.afterCommandMs })) return;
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
      const since = (await runTask(host, `start ${unit}`, START, [unit, verb])).trim();
      const old = new Set(before.processes.map(({ identity }) => identity));
      const hasSettled = watchSettling(limits.settleMs);
      let state = before;
      const outcome = await waitUntil(
        async () => {
          state = await readState();
          if (hasSettled(state.processes.filter(({ identity }) => !old.has(identity)))) return 'started';
          return !state.isActive || (state.awaitsRestart && !state.hasJob) ? 'ended' : null;
        },
        { ...POLLING, timeoutMs: limits.startMs },
      );
      if (outcome === 'started') return;
      throw serviceFailure(host, unit, 'start', reasonInLog(await readLog(400, since)) ?? `it is ${state.summary}`);
    },
  };
}
