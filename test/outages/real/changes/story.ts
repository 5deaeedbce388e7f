// A change, one of its steps, and an event that happens at that step.
import { Prng } from '../../../sim/prng.ts';

export const CHANGES = {
  recover: 'recover run, after hosts 1 and 2 have lost their data',
  lossy: 'the same, and host 3 lacks the last writes',
  undo: 'recover undo, after a recovery was killed while the second server joined',
  rebuild: 'member replace, of the stopped member 3 in its place',
  move: 'member replace, of member 3 with a spare host',
  remove: 'member remove, of member 3',
  restart: 'a rolling restart through the services',
  hook: 'a rolling restart with a restart command',
  drill: 'the drill quorum-loss-3',
} as const;

export const INCIDENTS = {
  crash: 'another server than that of the step is killed, and stays down',
  blink: 'the same, but it is started again after a few seconds',
  power: 'another host loses its power, until a command has stopped and named it',
  reboot: 'the host of the step reboots',
  return: 'host 1, which was switched off with its data, boots',
  'source-restart': 'the server on host 3 is restarted, which seals a Vault',
  'source-reboot': 'host 3 reboots',
  kill: 'the tool is killed, and the operator repeats the command',
  handover: 'the tool is killed, and a colleague types doctor in an empty directory',
  stale: 'after such a handover, the first operator repeats the command, and tries to undo a recovery',
  rival: 'a colleague executes a change that was previewed earlier',
  renamed: 'a handover to a colleague who names the hosts by their addresses',
  nap: 'the tool is suspended for longer than its lease, and goes on',
  sleep: 'the tool is suspended until a colleague, who names the hosts by their addresses, has followed doctor',
} as const;

export type ChangeName = keyof typeof CHANGES;
export type Incident = keyof typeof INCIDENTS;

export interface ChangeStory {
  readonly change: ChangeName;
  /** The first word of a step in the record of the change, and which of those steps is meant, as in `start2`. */
  readonly step: string;
  readonly event: Incident;
}

type Choices = readonly (readonly [steps: readonly string[], events: readonly Incident[]])[];

const KILLS: readonly Incident[] = ['kill', 'handover', 'stale', 'renamed', 'nap', 'sleep'];
const FAILURES: readonly Incident[] = ['crash', 'blink', 'power'];

const ON_HOSTS: Record<ChangeName, Choices> = {
  recover: [
    [['replace1', 'start1', 'start2', 'start3'], KILLS],
    [
      ['replace1', 'start1'],
      ['rival', 'return', 'reboot'],
    ],
    [
      ['start2', 'start3'],
      ['source-restart', 'source-reboot', 'reboot'],
    ],
  ],
  lossy: [
    [
      ['replace1', 'start1', 'start2'],
      [...KILLS, 'source-reboot'],
    ],
  ],
  undo: [
    [
      ['stop1', 'replace1'],
      ['kill', 'handover', 'reboot'],
    ],
  ],
  rebuild: [
    [
      ['replace1', 'start1'],
      [...KILLS, 'blink', 'crash', 'reboot', 'rival'],
    ],
  ],
  move: [
    [['start1'], [...FAILURES, 'reboot', 'rival']],
    [['start1', 'stop1'], KILLS],
  ],
  remove: [[['remove1'], KILLS]],
  restart: [
    [
      ['stop1', 'start1', 'start2'],
      [...KILLS, ...FAILURES, 'reboot', 'rival'],
    ],
  ],
  hook: [
    [
      ['restart1', 'restart2'],
      ['kill', 'blink', 'crash', 'rival'],
    ],
  ],
  drill: [
    [
      ['kill1', 'start1'],
      ['kill', 'handover', 'rival', 'sleep'],
    ],
  ],
};

const IN_PODS: Partial<Record<ChangeName, Choices>> = {
  recover: [
    [
      ['replace1', 'start1', 'start2'],
      [...KILLS, 'rival'],
    ],
    [['start2'], ['source-restart']],
  ],
  restart: [
    [
      ['stop1', 'start1'],
      ['kill', 'handover', 'blink', 'rival', 'nap', 'sleep'],
    ],
  ],
};

/** Each change has as many chances as it has lines of choices. */
export function drawChangeStory(seed: number, inPods = false): ChangeStory {
  const chance = Prng.fromSeed(String(seed)).split('change');
  const lines = Object.entries(inPods ? IN_PODS : ON_HOSTS).flatMap(([change, choices]) =>
    choices.map(([steps, events]) => ({ change: change as ChangeName, steps, events })),
  );
  const { change, steps, events } = chance.pick(lines);
  return { change, step: chance.pick(steps), event: chance.pick(events) };
}

/** For example `recover/start2/source-restart`. */
export function formatChangeStory({ change, step, event }: ChangeStory): string {
  return `${change}/${step}/${event}`;
}

export function parseChangeStory(text: string, inPods = false): ChangeStory {
  const [change = '', step = '', event = ''] = text.split('/');
  const demand = (word: string, known: readonly string[]): void => {
    if (!known.includes(word)) throw new Error(`${word} is not one of ${known.join(', ')}`);
  };
  demand(change, Object.keys(inPods ? IN_PODS : CHANGES));
  demand(event, Object.keys(INCIDENTS));
  if (!/^[a-z]+[1-9]$/.test(step)) throw new Error(`${step} is not a step such as start2`);
  return { change: change as ChangeName, step, event: event as Incident };
}

export function isRecovery({ change }: ChangeStory): boolean {
  return ['recover', 'lossy', 'undo'].includes(change);
}
