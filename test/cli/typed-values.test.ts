import assert from 'node:assert/strict';
import { execFileSync, execSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { Parser } from '@oclif/core';
import { repoWriteFlags, targetFlags } from '../../src/cli/data/flags.ts';
import { globalFlags } from '../../src/cli/flags/common.ts';
import { parseTime } from '../../src/cli/flags/time.ts';
import { readCommandLine } from '../../src/cli/frame/command-line.ts';
import { withoutSecrets } from '../../src/cli/frame/hide-secrets.ts';
import { takeProfile } from '../../src/cli/frame/take-profile.ts';
import { type Definition, tidyValues } from '../../src/cli/frame/typed-values.ts';
import { showMinute } from '../../src/cli/render/words.ts';
import type { UsageError } from '../../src/engine/errors.ts';
import { showTime } from '../../src/engine/model/measure-words.ts';
import { ROOT, runCli } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const MANIFEST = fs.readFileSync(path.join(ROOT, 'oclif.manifest.json'), 'utf8');
const COMMANDS = (JSON.parse(MANIFEST) as { commands: Record<string, Definition> }).commands;
const OPTIONS = Object.values(COMMANDS).flatMap((command) =>
  Object.values(command.flags).flatMap((flag) => (flag.type === 'option' ? [{ command, flag }] : [])),
);
const tidy = (id: string, line: string): string[] => tidyValues(line.split(/ +/), COMMANDS[id] as Definition);

describe('a list with spaces beside its commas', () => {
  it('is whole for every flag that can be repeated, in every command', () => {
    const lists = OPTIONS.filter(({ flag }) => flag.multiple === true && !['check', 'answer'].includes(flag.name));
    assert.ok(lists.length > 150);
    for (const { command, flag } of lists) {
      const each = ['a', 'b', 'c'].flatMap((value) => [`--${flag.name}`, value]);
      assert.deepEqual(tidy(command.id, `--${flag.name} a, b, c x --json`), [...each, 'x', '--json'], command.id);
    }
  });

  for (const [id, typed, expected = typed] of [
    ['member:add', '--host a ,b , c d', '--host a --host b --host c d'],
    ['member:add', '--host=a, b d', '--host=a --host=b d'],
    ['snapshot:restore', '--replay a,b.snap, c ,d,e f', '--replay a,b.snap --replay c --replay d,e f'],
    ['kv:restore', '--job a,b, c', '--job a,b --job c'],
    ['kv:restore', '--job a, , c, --json', '--job a --job  --job c --job  --json'],
    ['recover:pick', 'a, b --dead c, d', 'a b --dead c,d'],
    ['lab:partition', '--groups a, b/c', '--groups a,b/c'],
    ['doctor', '--host a, --execute'],
    ['doctor', '--host --json'],
    ['kv:get', '--host a ,key'],
    ['kv:put', 'key, value,'],
    ['kv:put', '-- --host a, b'],
    ['kv:cas', '--value-is a, key value'],
    ['runbook:run', '--answer step=yes, file.yaml'],
  ] as const)
    it(`reads ${typed} as ${expected}`, () => assert.equal(tidy(id, typed).join(' '), expected));

  it('may stand before the command', () => {
    const { asked } = readCommandLine(['--host', 'a,', 'b', 'doctor'], { ids: ['doctor'], flags: { '--host': true } });
    assert.deepEqual(asked, { kind: 'command', id: 'doctor', argv: ['--host', 'a,', 'b'] });
  });

  it('is the same without the spaces', async () => {
    const { flags } = await Parser.parse(['--override', 'a,b'], { flags: globalFlags });
    assert.deepEqual(flags.override, ['a', 'b']);
  });
});

describe('a choice', () => {
  it('may be in any case, for every flag of every command', () => {
    for (const { command, flag } of OPTIONS)
      for (const option of flag.options ?? [])
        assert.deepEqual(tidy(command.id, `--${flag.name} ${option.toUpperCase()}`), [`--${flag.name}`, option]);
    assert.deepEqual(tidy('autocomplete', 'Bash'), ['bash']);
    assert.deepEqual(tidy('kv:restore', '--include Leased,UNPROVEN --prefix A'), [
      '--include',
      'leased,unproven',
      '--prefix',
      'A',
    ]);
  });

  it('decides the format of the output', () => {
    assert.equal(JSON.parse(runCli(['version', '--format', 'JSON']).stdout).command, 'version');
  });
});

describe('a time', () => {
  const AT = Date.UTC(2026, 11, 8, 17, 11);
  function assertRead(text: string, ms = AT): void {
    assert.equal(parseTime(text), ms, text);
    const [flag, value = '', ...rest] = tidy('snapshot:restore', `--before ${text} old --until 5`);
    assert.deepEqual([flag, parseTime(value), rest], ['--before', ms, ['old', '--until', '5']], text);
  }

  it('is read as date prints it, with and without quotes', function () {
    if (process.platform !== 'linux') this.skip();
    const forms = ['', '-u', '-R', '-Iseconds', '-Ins', '--rfc-3339=seconds', '-u +%Y-%m-%dT%H%M%SZ'];
    const script = forms.map((form) => `date -d @${AT / 1000} ${form}`).join(';');
    for (const TZ of ['UTC0', 'CET-1', 'EST5', '<+0545>-5:45', '<-03>3']) {
      const env = { ...process.env, TZ, LC_ALL: 'C' };
      for (const line of execFileSync('sh', ['-ec', script], { env, encoding: 'utf8' }).trim().split('\n'))
        assertRead(line);
    }
  });

  it('is read as servers, other locales and the tool print it', () => {
    for (const text of [
      '2026-12-08T17:11:00.000123Z',
      '2026-12-08T09:11:00.000-0800',
      '2026-12-08 18:11+01',
      '2026/12/08 17:11:00 gmt',
      '2026-12-08 17:11:00 +0000 UTC',
      '2026-12-08 11:11:00.000000001 -0600 CST m=+0.013',
      '2026-12-08 21:11:00 +0400 +04',
      'Tue 2026-12-08 18:11:00 CET',
      'Tue Dec  8 05:11:00 PM UTC 2026',
      'Wed 09 Dec 2026 12:11:00 AM WIB',
      'Tue  8 Dec 17:11:00 GMT 2026',
      '2026-12-08 at 17:11 UTC',
      '20261208T171100000Z',
      showTime(AT),
      showMinute(new Date(AT).toISOString()),
    ])
      assertRead(text);
    assertRead('2026-12-08T17:11:00,25Z', AT + 250);
    assert.deepEqual(tidy('kv:restore', '--before 90 minutes ago'), ['--before', '90 minutes ago']);
    assert.deepEqual(tidy('snapshot:restore', '--until 5 2026-12-08'), ['--until', '5', '2026-12-08']);
  });

  for (const [text, message, meant] of [
    ['2026/12/08 17:11:00', /not a time with a zone/, AT],
    ['Tue Dec 8 22:41:00 IST 2026', /several zones are called IST/, AT],
    ['2026-12-08 11:11 CST', /ambiguous/, AT],
    ['2026-12-08 18:11 XYZ', /zone that is not known/, AT],
    ['2026-12-08 18:11 +0100 UTC', /two zones/, AT],
    ['Dec 08 17:11:00', /not a time with a zone/, Date.UTC(2026, 2, 14, 9, 30)],
  ] as const)
    it(`is not guessed from ${text}, and the advice can be typed`, () => {
      assert.throws(
        () => parseTime(text),
        (error: UsageError) =>
          message.test(error.message) && parseTime(/\d{4}-[\w:+-]+/.exec(error.hint)?.[0] ?? '') === meant,
      );
    });

  it('is refused if a word after its zone would change it, with and without quotes', () => {
    for (const text of [
      '2026-03-14 10:30 +01:00 PM',
      '2026-03-14 10:30 +01:00 pm',
      '2026-03-14 10:30 UTC +02:00',
      '2026-03-14 10:30 GMT -0200',
      '2026-03-14T10:30Z +02:00',
    ]) {
      assert.deepEqual(tidy('snapshot:restore', `--before ${text} old`), ['--before', text, 'old']);
      assert.throws(() => parseTime(text), /zone/, text);
    }
  });

  it('has to exist', () => {
    for (const text of [
      '2026-02-30 09:00Z',
      '2026-13-01 09:00Z',
      '2026-12-08 25:00Z',
      '2026-12-08 13:00 PM UTC',
      'Mon 2026-12-08 09:00Z',
    ])
      assert.throws(() => parseTime(text), /does not exist/, text);
  });

  it('leads from --until to --before', async () => {
    const { until } = targetFlags;
    await assert.rejects(Parser.parse(tidy('recover:run', '--until 2026-12-08 17:11 UTC'), { flags: { until } }), {
      hint: "For a time, use --before '2026-12-08 17:11 UTC'",
    });
  });
});

describe('--recipient', () => {
  const work = temporaryDirectory('raft-inspector-recipient-');
  const { XDG_CONFIG_HOME } = process.env;
  after(() => {
    delete process.env['XDG_CONFIG_HOME'];
    Object.assign(process.env, XDG_CONFIG_HOME !== undefined && { XDG_CONFIG_HOME });
    fs.rmSync(work, { recursive: true });
  });
  const parse = async (...words: string[]) => (await Parser.parse(words, { flags: repoWriteFlags })).flags.recipient;

  it('is trimmed and split, also in a profile, and an empty key is not dropped', async () => {
    assert.deepEqual(await parse('--recipient', 'age1a, age1b\r\n'), ['age1a', 'age1b']);
    assert.deepEqual(await parse(...tidy('snapshot:save', '--recipient age1a, age1b,')), ['age1a', 'age1b', '']);
    fs.mkdirSync(path.join(work, 'raft-inspector'));
    fs.writeFileSync(
      path.join(work, 'raft-inspector/config.yaml'),
      'profiles: {a: {repo: r, recipient: "age1a, age1b"}}',
    );
    process.env['XDG_CONFIG_HOME'] = work;
    const line = { id: 'snapshot save', args: [], flags: { profile: 'a' } };
    assert.deepEqual((await takeProfile('a', line, repoWriteFlags as never)).values['recipient'], ['age1a', 'age1b']);
  });

  it('says how to get the key out of a file', async () => {
    const file = path.join(work, 'my key.txt');
    fs.writeFileSync(file, '# public key: age1abc\nAGE-SECRET-KEY-1ABC\n');
    const { message, hint } = (await parse('--recipient', file).catch((error: unknown) => error)) as UsageError;
    assert.match(message, /is a file/);
    assert.equal(execSync(hint.replace(/^.*?: /, ''), { encoding: 'utf8' }), 'age1abc\n');
  });

  it('does not repeat a private key', async () => {
    const words = ['--recipient', 'AGE-SECRET-KEY-1ABC'];
    assert.deepEqual(withoutSecrets(words), ['--recipient', '<hidden>']);
    await assert.rejects(parse(...words), ({ message }: Error) => /private key/.test(message) && !/1ABC/.test(message));
  });
});
