import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { type Command, type Interfaces, Parser } from '@oclif/core';
import { buildVocabulary } from '../../src/cli/completion/scripts.ts';
import { givenFlags } from '../../src/cli/flags/common.ts';
import { FLAG_TOPIC_NAMES, readCommandLine } from '../../src/cli/frame/command-line.ts';
import { help } from '../../src/cli/help/help.ts';
import { type Described, offeredFlags, pageOf } from '../../src/cli/help/pages.ts';
import { FLAG_TOPICS, TOPICS } from '../../src/cli/help/topics.ts';
import { ensureBuilt, ROOT } from '../helpers/cli.ts';

const read = (file: string): string => fs.readFileSync(path.join(ROOT, file), 'utf8');
const oneLine = (text: string): string => text.replaceAll(/\s+/g, ' ');
const rowOf = (flag: string): RegExp => new RegExp(`^ {2}(?:-\\w, )?--${flag}(?: |$)`, 'm');

/** What the parser gets from the built command. */
async function definitionOf(id: string) {
  const file = `${id.replace(':', '/')}${id in TOPICS ? '/index' : ''}.js`;
  const { default: command } = (await import(path.join(ROOT, 'dist/commands', file))) as { default: typeof Command };
  const args = Object.entries(command.args).map(([name, arg]) => [name, { ...arg, ignoreStdin: true }] as const);
  return { flags: { ...command.baseFlags, ...command.flags }, args: Object.fromEntries(args), strict: command.strict };
}

describe('help', () => {
  let all: Described[];
  let subjects: string[];
  const short = (id: string): string => help(id, all, 'short', 80).join('\n');
  const full = (id: string): string => help(id, all, 'full', 80).join('\n');

  before(ensureBuilt);
  before(() => {
    all = Object.values((JSON.parse(read('oclif.manifest.json')) as Interfaces.Manifest).commands);
    subjects = [...new Set([...all.flatMap(({ id }) => [id, id.split(':')[0] ?? '']), ...FLAG_TOPIC_NAMES])];
  });

  it('fits -h and the prompt into 24 lines of 80 columns', () => {
    const tooLarge = ['', ...subjects].filter((id) => {
      const lines = help(id, all, 'short', 200);
      return lines.length > 23 || lines.some((line) => line.length > 80);
    });
    assert.deepEqual(tooLarge, []);
  });

  it('wraps --help to the terminal', () => {
    for (const id of subjects)
      for (const width of [80, 100])
        for (const line of help(id, all, 'full', width)) assert.ok(line.length <= width, `${id}: ${line}`);
  });

  it('shows two or three examples, the common flags and the required flags in -h', () => {
    for (const id of subjects)
      assert.ok([2, 3].includes(short(id).match(/^ {2}(?:\S.*)?raft-inspector /gm)?.length ?? 0), id);
    for (const { id, flags, commonFlags = [] } of all) {
      assert.ok(commonFlags.length > 0, id);
      const required = Object.keys(flags).filter((name) => flags[name]?.required);
      for (const name of [...required, ...commonFlags]) assert.match(short(id), rowOf(name));
    }
  });

  it('puts the description before the examples, and those before the flags', () => {
    for (const { id } of all)
      assert.deepEqual(
        full(id)
          .match(/^[A-Z ]+$/gm)
          ?.slice(0, 2),
        ['DESCRIPTION', 'EXAMPLES'],
        id,
      );
  });

  it('has only examples that parse', async () => {
    const catalogue = { ids: all.map(({ id }) => id), flags: {} };
    for (const line of subjects.flatMap((id) => pageOf(id, all).examples.map((lines) => lines.at(-1) ?? ''))) {
      const typed = /raft-inspector (.*?)(?: [|>] .*|\))?$/.exec(line)?.[1] ?? '';
      const words = (typed.match(/'[^']*'|\S+/g) ?? []).map((word) => word.replace(/^'(.*)'$/, '$1'));
      const { asked } = readCommandLine(words, catalogue);
      assert.ok(asked.kind === 'command', line);
      await assert.doesNotReject(Parser.parse(asked.argv, await definitionOf(asked.id)), line);
    }
  });

  it('explains every flag once: in --help, or in a topic that --help names beside it', () => {
    assert.deepEqual(Object.keys(FLAG_TOPICS), FLAG_TOPIC_NAMES);
    const topics = new Map(FLAG_TOPIC_NAMES.map((topic) => [topic, full(topic)]));
    for (const command of all) {
      const text = full(command.id);
      const references = [...oneLine(text).matchAll(/ help (\w+) ((?:--[\w-]+(?:, )?)+)/g)];
      for (const { name, summary } of offeredFlags(command)) {
        const named = references.filter(([, , flags = '']) => flags.split(', ').includes(`--${name}`));
        const pages = [
          text.slice(text.indexOf('\nEXAMPLES')),
          ...named.map(([, topic = '']) => topics.get(topic) ?? ''),
        ];
        const explaining = pages.filter((page) => summary && rowOf(name).test(page) && oneLine(page).includes(summary));
        assert.equal(explaining.length, 1, `${command.id} --${name}`);
      }
    }
  });

  it('lists every command in its topic, and leads with the ones that most people need', () => {
    for (const { id } of all.filter(({ id }) => id.includes(':')))
      assert.match(full(id.split(':')[0] ?? ''), new RegExp(`^ {2}(?:\\d {2})?${id.replace(':', ' ')} {2}`, 'm'));
    assert.match(full(''), /^.*\n\n {2}doctor .*\n {2}recover run .*\n {2}snapshot follow /);
    assert.match(full('recover'), /COMMANDS\n {2}recover run [^]*ADVANCED[^]*recover bootstrap/);
    assert.deepEqual(
      [...full('recover').matchAll(/^ +\d {2}(\S+ \S+)/gm)].map(([, name]) => name),
      ['recover pick', 'recover plan', 'recover rehearse', 'recover apply', 'recover verify', 'member add'],
    );
  });

  it('offers --service-stop only where servers are stopped, and still passes it on elsewhere', async () => {
    const stopping = ['drill run', 'member add', 'member replace', 'recover run', 'upgrade abort', 'upgrade run'];
    const inHelp = all.filter(({ id }) => full(id).includes('--service-stop')).map(({ id }) => id.replace(':', ' '));
    const completed = buildVocabulary(all as Command.Loadable[])
      .filter(({ flags }) => flags.some(({ names }) => names.includes('--service-stop')))
      .map(({ name }) => name);
    assert.deepEqual([inHelp, completed], [stopping, stopping]);
    const definition = await definitionOf('kv:get');
    const { flags } = await Parser.parse(['key', '--service-stop', 'stop.sh'], definition);
    assert.deepEqual(givenFlags(definition.flags, flags), { 'service-stop': 'stop.sh' });
  });
});
