import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { type Command, Parser } from '@oclif/core';
import { ROOT } from '../helpers/cli.ts';
import { argumentsOf, GUIDE, outlineOf, parseCommands, readPage } from '../helpers/manual.ts';
import { STEP_BY_STEP } from '../helpers/step-by-step.ts';

const PAGES = [
  ...Object.values(GUIDE),
  ...fs.readdirSync(path.join(ROOT, 'docs/reference')).map((name) => `docs/reference/${name}`),
  'docs/troubleshooting.md',
  'docs/engine/operations.md',
];

/** Parses the words with the command's own flags and arguments, and does not run it. */
async function parse(words: readonly string[]): Promise<void> {
  for (const length of [2, 1]) {
    const base = path.join(ROOT, 'src/commands', ...words.slice(0, length));
    const file = [`${base}.ts`, `${base}/index.ts`].find((name) => fs.existsSync(name));
    if (file === undefined) continue;
    const { args, baseFlags, flags, strict } = ((await import(file)) as { default: typeof Command }).default;
    // The tool adds a profile's repository before it parses the line, and --before depends on that.
    const supplied = ['--profile', '--before'].every((flag) => words.includes(flag)) ? ['--repo', 'repo'] : [];
    await Parser.parse([...words.slice(length), ...(words.includes('--repo') ? [] : supplied)], {
      args,
      flags: { ...baseFlags, ...flags },
      strict,
    });
    return;
  }
  throw new Error('There is no such command.');
}

describe('the command lines of the manual', () => {
  it('have commands, flags and arguments that the tool accepts', async () => {
    const lines = PAGES.flatMap((page) => parseCommands(readPage(page)).map(({ line }) => argumentsOf(line)))
      .filter((words) => words !== null)
      .filter(([first]) => first !== undefined && first !== 'help');
    assert.ok(lines.length > 80, `only ${lines.length} lines were found`);
    for (const words of lines) await assert.doesNotReject(parse(words), words.join(' '));
  });

  it('have no comments in the README and the guide, because zsh passes those on as arguments', () => {
    const lines = Object.values(GUIDE).flatMap((page) => parseCommands(readPage(page)).map(({ line }) => line));
    assert.deepEqual(
      lines.filter((line) => /(?:^|\s)#/.test(line)),
      [],
    );
  });

  it('would be rejected with a wrong command, flag or value, or without an argument', async () => {
    for (const line of ['recover now', 'recover run --hots a', 'drill run --engine zk', 'member wait'])
      await assert.rejects(parse(line.split(' ')), line);
  });

  it('have screens only in the pages whose tests write them', () => {
    const tested: string[] = [...Object.values(GUIDE), STEP_BY_STEP];
    for (const page of PAGES)
      assert.doesNotMatch(readPage(page), tested.includes(page) ? /```text/ : /```(?:text|console)/, page);
  });

  it('have screens that are compared by verdict, cause, columns and next command, and not by numbers', () => {
    const screen =
      'UNHEALTHY  3 checks\n  Diagnosis  Down (stopped)\n  HOST  FOUND\nNext: raft-inspector recover run\n';
    assert.deepEqual(outlineOf(screen.replace('3', '4')), outlineOf(screen));
    for (const word of ['UN', 'stop', 'HOST', 'run'])
      assert.notDeepEqual(outlineOf(screen.replace(word, '')), outlineOf(screen), word);
  });
});
