// systemd passes the stop of a unit on to the units that require it, and does not pass its start on. Units that want it
// start it whenever they start themselves. A drop-in in /run deals with both while the server is stopped.
import { CLEAR_FORECAST, type Forecast, mergeForecasts } from '../../model/forecast.ts';
import { showList } from '../../model/measure-words.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { shellScript } from '../../system/shell-script.ts';
import { waitUntil } from '../../system/wait.ts';
import type { Host } from '../host.ts';
import { POLLING } from './service-waits.ts';
import { extendService, type Service } from './service.ts';
import { runTask } from '../task.ts';

/** That drop-in, and the one of a retired server. They say nothing about the server's settings. */
export const HOLDING_DROP_INS = ['00-raft-inspector-stopped.conf', '00-raft-inspector-retired.conf'];

/** How long units may wait for the server to report that it is ready. */
const READY_MS = 10_000;
const SHOW = 'for unit; do systemctl show -p ActiveState,Job,Type,BindsTo -- "$unit"; printf "\\0"; done';

/** Returns a property from the output of `systemctl show`, or an empty text. */
export function unitProperty(shown: string, name: string): string {
  return new RegExp(`^${name}=(.*)$`, 'm').exec(shown)?.[1] ?? '';
}

/**
 * Extends a service whose server belongs to a unit. No other unit can start the server while the host is locked, and
 * the units that stop with the server start with it, also if another command or the operator starts it.
 */
export function withUnitNeighbours(host: Host, unit: string, service: Service): Service {
  const run = (task: string, script: string): Promise<string> =>
    runTask(host, task, shellScript(`sites/shell/${script}.sh`), [unit]);
  const hold = (): Promise<string> => run(`prepare the stop of ${unit}`, 'unit-hold');
  return extendService(service, {
    stop: (onKill) => hold().then(() => service.stop(onKill)),
    kill: () => hold().then(() => service.kill()),
    async start(onNotice) {
      const [held, ...stopped] = (await run(`prepare the start of ${unit}`, 'unit-release')).split('\n').slice(0, -1);
      await service.start(onNotice);
      if (held === undefined) return;
      const { waiting, failed } = await startUnits(host, stopped);
      for (const name of failed)
        onNotice?.(
          `${name} on ${host.name} was stopped with ${unit}, and did not start again. ` +
            `See why there with: systemctl status ${shellQuote(name)}`,
        );
      for (const name of waiting)
        onNotice?.(
          `${name} on ${host.name} was stopped with ${unit}, and waits until that is ready. ` +
            `Check later that it runs, with: systemctl status ${shellQuote(name)}`,
        );
      await run(`finish the start of ${unit}`, 'unit-forget');
    },
    retirement: {
      isPossible: async () => (await run(`ask about the drop-ins of ${unit}`, 'unit-may-retire')) === 'yes\n',
      apply: async () => `rm ${shellQuote((await run(`keep ${unit} from starting`, 'unit-retire')).trim())}`,
    },
    listStopped: async () => (await run(`ask systemd about ${unit}`, 'unit-recorded')).split('\n').slice(0, -1),
    async forecast() {
      const [own, listed] = await Promise.all([
        service.forecast?.() ?? CLEAR_FORECAST,
        run(`ask systemd about ${unit}`, 'unit-neighbours'),
      ]);
      return mergeForecasts([own, describeNeighbours(host.name, unit, listed)]);
    },
  });
}

function describeNeighbours(host: string, unit: string, listed: string): Partial<Forecast> {
  const withRole = (role: string): string[] =>
    [...new Set(listed.split('\n'))].flatMap((line) => (line.startsWith(role) ? [line.slice(role.length + 1)] : []));
  const stopped = withRole('stopped').sort();
  const starters = withRole('starter').filter((name) => !stopped.includes(name));
  const warnings: string[] = [];
  if (stopped.length > 0)
    warnings.push(
      `On ${host}, ${showList(stopped)} ${stopped.length === 1 ? 'is' : 'are'} stopped together with ${unit}, and ` +
        'started again when it starts.',
    );
  if (starters.length > 0)
    warnings.push(
      `On ${host}, ${showList(starters.sort())} can start ${unit}. After its stop, it is kept down only for as long ` +
        'as this command runs.',
    );
  return { warnings };
}

/** Returns the units that do not run afterwards. */
async function startUnits(host: Host, units: readonly string[]): Promise<{ waiting: string[]; failed: string[] }> {
  let [waiting, failed, unbound]: [string[], string[], string[]] = [[], [], []];
  const startAndWait = async (mode: string, names: readonly string[]): Promise<void> => {
    if (names.length === 0) return;
    await runTask(host, `start ${showList(names)}`, shellScript('sites/shell/units-start.sh'), [mode, ...names]);
    const noneWaits = async (): Promise<boolean> => {
      const shown = (await runTask(host, 'ask systemd about its units', SHOW, units)).split('\0');
      const states = shown.map(judgeUnit);
      unbound = units.filter((_, at) => unitProperty(shown[at] ?? '', 'BindsTo') === '');
      waiting = units.filter((_, at) => states[at] === 'waiting');
      failed = units.filter((_, at) => states[at] === 'failed');
      return waiting.length === 0;
    };
    await waitUntil(noneWaits, { ...POLLING, timeoutMs: READY_MS });
  };
  await startAndWait('replace', units);
  // A server without a quorum may never report that it is ready, and the jobs that wait for it would fail unnoticed.
  // systemd never starts a unit before one that it is bound to, and the attempt would cancel its job.
  await startAndWait(
    'ignore-dependencies',
    waiting.filter((name) => unbound.includes(name)),
  );
  return { waiting, failed };
}

function judgeUnit(shown: string): 'started' | 'waiting' | 'failed' {
  const state = unitProperty(shown, 'ActiveState');
  if (['active', 'activating', 'reloading'].includes(state)) return 'started';
  if (!['', '0'].includes(unitProperty(shown, 'Job'))) return 'waiting';
  return state === 'inactive' && unitProperty(shown, 'Type') === 'oneshot' ? 'started' : 'failed';
}
