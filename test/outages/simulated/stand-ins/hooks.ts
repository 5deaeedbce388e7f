// Stand-ins for the operator's hooks. Each installs for a while and outlives the tool, and one restarts its member.
import { CLEAR_FORECAST } from '../../../../src/engine/model/forecast.ts';
import type * as presence from '../../../../src/engine/operations/restart/watch-presence.ts';
import type * as once from '../../../../src/engine/operations/steps/command-once.ts';
import { waitUntil } from '../../../../src/engine/system/wait.ts';
import { stage } from '../current.ts';
import { Process } from '../scheduler.ts';
import fs from './fs.ts';
import { machineOf } from './hosts.ts';

const AWAY_MS = 3000;

export const checkCommand = async () => CLEAR_FORECAST;

export const readCommandState: typeof once.readCommandState = (file) =>
  fs.existsSync(file) ? JSON.parse(fs.readFileSync(file).toString()) : { state: 'none' };

export const runOnce: typeof once.runOnce = async ({ command, file, env, timeoutMs }) => {
  const start = command === 'install' ? startInstalling : startHook;
  if (readCommandState(file).state === 'none')
    await start(file, env['RAFT_INSPECTOR_MEMBER']!, env['RAFT_INSPECTOR_TO_VERSION']!);
  await waitUntil(() => readCommandState(file).state === 'ended', { timeoutMs });
  return readCommandState(file);
};

export const watchPresence: typeof presence.watchPresence = async (_cluster, { addresses }, earlier) => {
  const machine = stage().world.machines.find(({ address }) => addresses.includes(address))!;
  const { starts } = machine;
  return {
    sign: async () => (machine.starts > starts ? 'restarted' : earlier == null ? 'same' : 'unknown'),
    isBack: async () => machine.isRunning,
    close: () => {},
  };
};

function startInstalling(file: string, name: string, version: string): Promise<void> {
  const { scheduler, command } = stage();
  const machine = machineOf({ name });
  const process = new Process(command.process.pid, command.process.laptop);
  const end = (): void => {
    if (machine.isOn) machine.installed = version;
    stage().tell(`* the hook ${machine.isOn ? 'installs' : 'cannot install'} ${version} on ${name}`);
    fs.writeFileSync(file, JSON.stringify({ state: 'ended', code: machine.isOn ? 0 : 1 }));
  };
  return stage().note(() => {
    fs.writeFileSync(file, JSON.stringify({ state: 'running', pid: String(process.pid) }));
    scheduler.after(AWAY_MS, end, process);
  });
}

function startHook(file: string, name: string, version: string): Promise<void> {
  const { world, scheduler, referee, command, chance } = stage();
  const machine = machineOf({ name });
  const write = (state: once.CommandState): void => fs.writeFileSync(file, JSON.stringify(state));
  const process = new Process(command.process.pid, command.process.laptop);
  const start = (): void => {
    if (machine.isOn) stage().disturb(`the hook starts ${name}`, () => world.start(machine), command);
    write({ state: 'ended', code: machine.isRunning ? 0 : 1 });
  };
  return stage().step(`run the hook for ${name}`, () => {
    const watchStop = referee.watchHook(command);
    const stop = (): void => {
      const judge = watchStop();
      if (machine.isOn) machine.installed = version;
      stage().disturb(`the hook stops ${name}`, () => world.stop(machine), command);
      stage().check(judge);
      scheduler.after(AWAY_MS, start);
    };
    write({ state: 'running', pid: String(process.pid) });
    scheduler.after(chance.pick([0, 10_000, 60_000]), stop, process);
  });
}
