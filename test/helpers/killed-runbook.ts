import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { EXIT } from '../../src/engine/errors.ts';
import { type FileStep, RUNBOOK_FILE } from '../../src/engine/workflows/runbook/runbook-file.ts';
import type { RunbookEvent } from '../../src/engine/workflows/runbook/runbook-journal.ts';
import { BUILT_PROGRAM, type Envelope } from './cli.ts';
import { pause } from './pause.ts';

/** What a runbook's journal holds; the last line may not be whole yet. */
function journalOf(file: string): RunbookEvent[] {
  const journal = path.join(`${file}.run`, 'journal.ndjson');
  if (!fs.existsSync(journal)) return [];
  return fs
    .readFileSync(journal, 'utf8')
    .split('\n')
    .filter((line) => line.endsWith('}'))
    .map((line) => JSON.parse(line) as RunbookEvent);
}

/** Runs a program beside the test, until it ends or `isEnough` says to kill it: then null. */
async function runUntil(
  words: readonly [string, ...string[]],
  options: { cwd: string; env?: NodeJS.ProcessEnv },
  isEnough: () => boolean = () => false,
): Promise<number | null> {
  const errors = fs.openSync(path.join(options.cwd, 'runs.log'), 'a');
  const [program, ...rest] = words;
  const child = spawn(program, rest, { ...options, stdio: ['ignore', errors, errors] });
  fs.closeSync(errors);
  let code: number | null | undefined;
  child.once('exit', (exit) => (code = exit));
  while (code === undefined) {
    if (isEnough()) child.kill('SIGKILL');
    await pause(5);
  }
  return code;
}

/**
 * Runs a runbook to its end, step by step, and kills the tool in each: when the step has begun, or a command is about to
 * start, and again while it is at work. Where a command may run again, it does: as if its end had been lost. Every
 * command is in the journal once then. Questions are answered with yes.
 * @param byHand What people do in steps that only ask.
 */
export async function runKilled(
  file: string,
  byHand: Readonly<Record<string, () => Promise<unknown>>> = {},
): Promise<void> {
  const cwd = path.dirname(file);
  const { load } = await import('js-yaml');
  const { steps, values } = RUNBOOK_FILE.parse(load(fs.readFileSync(file, 'utf8')));
  const given = steps.flatMap(({ id, ask }) => (ask === undefined ? [] : ['--answer', `${id}=yes, the test`]));
  const env = { ...process.env, ...values, PATH: `${file}.run/bin:${process.env['PATH'] ?? ''}` };
  const lastWords = (): string => fs.readFileSync(path.join(cwd, 'runs.log'), 'utf8').slice(-3000);
  let kills = 0;
  let repeated = 0;
  for (const step of steps) {
    await byHand[step.id]?.();
    const moments = momentsOf(file, step);
    const isNext = (): boolean => moments[0]?.() === true && moments.shift() !== undefined;
    const isDone = (): boolean => journalOf(file).some((event) => event.event === 'done' && event.step === step.id);
    const words = ['runbook', 'run', file, '--execute', '--step', ...given];
    let code: number | null = null;
    while (code === null && !isDone()) {
      code = await runUntil([...BUILT_PROGRAM, ...words], { cwd }, isNext);
      kills += code === null ? 1 : 0;
    }
    assert.ok(isDone(), `${step.id}: ${lastWords()}`);
    for (const command of step.resumable ? step.run : []) {
      let again = await runUntil(['sh', '-c', command], { cwd, env });
      for (let more = 10; more > 0 && again === EXIT.unreachable; more -= 1)
        // a busy machine answers late
        again = await runUntil(['sh', '-c', command], { cwd, env });
      assert.equal(again, 0, `again: ${command}: ${lastWords()}`);
      repeated += 1;
    }
  }
  const events = journalOf(file);
  const idsOf = (what: string): unknown[] => events.flatMap(({ event, step }) => (event === what ? [step] : []));
  assert.deepEqual(
    idsOf('done'),
    steps.map(({ id }) => id),
  );
  assert.deepEqual(idsOf('failed'), []);
  const ran = events.filter(({ event }) => event === 'ran').map(({ step, command }) => `${step} ${command}`);
  assert.deepEqual(
    ran,
    steps.flatMap(({ id, run }) => run.map((command) => `${id} ${command}`)),
  );
  assert.ok(kills >= steps.length, `killed ${kills} times in ${steps.length} steps`);
  console.log(
    `      ${steps.length} steps, killed ${kills} times; ${ran.length} commands ran once, ` +
      `and ${repeated} that may run again did`,
  );
}

/** When a run of this step is killed; each counts once. */
function momentsOf(file: string, { id, run }: FileStep): (() => boolean)[] {
  const has = (what: string) => (): boolean => journalOf(file).some(({ event, step }) => event === what && step === id);
  const isAtWork = (): boolean =>
    fs.readdirSync(`${file}.run`).some((name) => name.includes(`-${id}-`) && !/\.log$/.test(name));
  return run.length === 0 ? [has('begun')] : [has('started'), isAtWork];
}

/** Runs the tool there beside the test, which has to answer it. @throws {AssertionError} When it does not exit with 0. */
export async function toolIn<T = unknown>(cwd: string, ...words: readonly string[]): Promise<T> {
  const child = spawn(BUILT_PROGRAM[0], [...BUILT_PROGRAM.slice(1), ...words, '--timeout', '60s', '--json'], { cwd });
  let text = '';
  child.stdout.on('data', (piece: Buffer) => (text += piece.toString()));
  await new Promise((resolve) => child.once('close', resolve));
  const { exit, data } = JSON.parse(text) as Envelope<T>;
  assert.equal(exit.code, 0, `${words.join(' ')}: ${text.slice(0, 2000)}`);
  return data;
}
