// Runs a command line on an operator's laptop, with the shipped command classes and their parser.
import type { Command, Config } from '@oclif/core';
import { type Answer, exitCodeFor } from '../../../src/cli/frame/base-command.ts';
import { formatNext, toFailure } from '../../../src/cli/frame/failure.ts';
import { manner } from '../../../src/cli/frame/output-options.ts';
import MemberAdd from '../../../src/commands/member/add.ts';
import MemberRemove from '../../../src/commands/member/remove.ts';
import MemberReplace from '../../../src/commands/member/replace.ts';
import RecoverRun from '../../../src/commands/recover/run.ts';
import RecoverUndo from '../../../src/commands/recover/undo.ts';
import UpgradeAbort from '../../../src/commands/upgrade/abort.ts';
import UpgradePlan from '../../../src/commands/upgrade/plan.ts';
import UpgradeRun from '../../../src/commands/upgrade/run.ts';
import { EXIT } from '../../../src/engine/errors.ts';
import { demand } from './checks.ts';
import { type Laptop, Process } from './scheduler.ts';
import type { Stage, Typed } from './stage.ts';

type Runnable = new (argv: string[], config: Config) => Command;

const COMMANDS: Readonly<Record<string, Runnable & Pick<typeof Command, 'args'>>> = {
  'member add': MemberAdd,
  'member remove': MemberRemove,
  'member replace': MemberReplace,
  'recover run': RecoverRun,
  'recover undo': RecoverUndo,
  'upgrade abort': UpgradeAbort,
  'upgrade plan': UpgradePlan,
  'upgrade run': UpgradeRun,
};

// The parser would wait for the real standard input.
for (const { args = {} } of Object.values(COMMANDS)) for (const arg of Object.values(args)) arg.ignoreStdin = true;

// Simulated commands share one process, so none of them may add its flags to what another suggests.
const CONFIG = {
  version: '0.0.0',
  root: '/',
  bin: 'raft-inspector',
  commands: [],
  runHook: async () => ({}),
} as unknown as Config;

/** What an operator sees when a command has ended. */
export interface Ended extends Pick<Typed, 'words' | 'decided' | 'steps'> {
  /** Null if it was killed. */
  readonly exit: number | null;
  readonly data: unknown;
  readonly problem: { readonly rule?: string; readonly message: string; readonly hint: string } | null;
  /** The printed commands that the simulator can run. */
  readonly next: readonly (readonly string[])[];
  readonly screen: () => string;
  /** Whether nothing else has changed the world while it ran. */
  readonly isCalm: boolean;
  /** `Stage.changes` at its end. */
  readonly changes: number;
  /** `Stage.failures` at its end. */
  readonly failures: number;
}

type Shown = Pick<Ended, 'exit' | 'data' | 'problem' | 'screen'> & { readonly next: readonly string[] };

const KILLED: Shown = { exit: null, data: null, problem: null, next: [], screen: () => '' };

export const idOf = (words: readonly string[]): string => words.slice(0, 2).join(' ');

export function flagIn(words: readonly string[], flag: string): string | undefined {
  return words.includes(flag) ? words[words.indexOf(flag) + 1] : undefined;
}

function execute(words: readonly string[]): Promise<Answer<unknown>> {
  const command = new COMMANDS[idOf(words)]!(words.slice(2), CONFIG);
  return (command as unknown as { execute(): Promise<Answer<unknown>> }).execute();
}

async function show(words: readonly string[], work: typeof execute): Promise<Shown> {
  try {
    const answer = await work(words);
    const found = answer.findings?.find(({ severity }) => severity === 'error');
    return {
      exit: exitCodeFor(answer),
      data: answer.data,
      problem: found === undefined ? null : { rule: found.rule, message: found.message, hint: found.fix ?? '' },
      next: formatNext(answer.next),
      screen: () => [...answer.screen(manner().style)].join('\n'),
    };
  } catch (error) {
    const { exit, body, data, next, stack = '' } = toFailure(error, idOf(words));
    return { exit, data, problem: body, next, screen: () => stack };
  }
}

/** @param work Takes the place of a shipped command. */
export async function type(stage: Stage, laptop: Laptop, words: readonly string[], work = execute): Promise<Ended> {
  const { scheduler } = stage;
  const { promise, resolve } = withResolvers<Shown>();
  const process = new Process(1000 + stage.trail.length, laptop);
  const command: Typed = { words, process, steps: 0, disturbedAtMs: null, kill: () => end(KILLED) };
  const end = (shown: Shown): void => {
    process.isAlive = false;
    resolve(shown);
  };
  stage.tell(`${laptop.user}$ ${words.join(' ')}`);
  stage.running.add(command);
  scheduler.noteChange();
  scheduler.after(0, () => void show(words, work).then(end), process);
  const shown = await promise;
  // The promises of the command that are due now still have to find it.
  await scheduler.sleep(0);
  stage.running.delete(command);

  const next = shown.next.map((line) => line.replaceAll("'", '').split(' ').slice(1));
  if (shown.exit === EXIT.partial) stage.failures += 1;
  const ended = {
    ...command,
    ...shown,
    next: next.filter((each) => idOf(each) in COMMANDS || idOf(each) === idOf(words)),
    isCalm: command.disturbedAtMs === null,
    changes: stage.changes,
    failures: stage.failures,
  };
  for (const line of describe(ended)) stage.tell(`  ${laptop.user}: ${line}`);
  demand(shown.exit !== EXIT.bug, 'no-crash', shown.exit === EXIT.bug ? shown.screen() : '');
  stage.referee.judgeEnd(command, ended);
  return ended;
}

function withResolvers<T>() {
  let resolve!: (value: T) => void;
  return { promise: new Promise<T>((settle) => (resolve = settle)), resolve };
}

function describe({ exit, problem, decided, steps }: Ended): string[] {
  const end =
    exit === null
      ? 'killed'
      : `exit ${exit}${problem ? ` ${problem.rule ?? ''}: ${problem.message}. ${problem.hint}` : ''}`;
  if (decided === undefined || steps > 0) return [end];
  const { situation, summary, hosts, loss } = decided.decision;
  return [
    `${situation}: ${summary}`,
    hosts.map(({ host, action, found }) => `${host} ${action} (${found})`).join('; '),
    `loss ${loss.verdict}. ${loss.lines.join(' ')}`,
    end,
  ];
}
