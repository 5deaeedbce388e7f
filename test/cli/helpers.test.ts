import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { editDistance, readCommandLine } from '../../src/cli/frame/command-line.ts';
import {
  escapeBytes,
  escapeControl,
  escapeLine,
  hashKey,
  jsonKey,
  showKey,
  showValue,
} from '../../src/cli/frame/escape.ts';
import { manner } from '../../src/cli/frame/output-options.ts';
import { createProgressDisplay } from '../../src/cli/frame/progress.ts';
import { createStyle, wantsColour, displayWidth } from '../../src/cli/render/style.ts';
import { columns } from '../../src/cli/render/table.ts';
import { UsageError } from '../../src/engine/errors.ts';
import { shellQuote as quote } from '../../src/engine/model/shell-quote.ts';
import { command, formatCommand } from '../../src/engine/model/command.ts';
import { parseDuration, parseSize, showDuration, showSize } from '../../src/engine/model/measure-words.ts';

describe('measures', () => {
  const durations: [string, number][] = [
    ['250ms', 250],
    ['5s', 5000],
    ['2m', 120_000],
    ['1h30m', 5_400_000],
    ['1h30min', 5_400_000],
    ['1.5s', 1500],
    ['7d', 604_800_000],
  ];
  for (const [text, ms] of durations) it(`reads ${text}`, () => assert.equal(parseDuration(text), ms));
  for (const text of ['', '5', '5 s', 's', '-5s', '5x', '5sec', '1e3s'])
    it(`refuses the duration "${text}"`, () => assert.throws(() => parseDuration(text), UsageError));
  const sizes: [string, number][] = [
    ['512', 512],
    ['512B', 512],
    ['64KiB', 65_536],
    ['1GB', 1e9],
    ['1.5MiB', 1_572_864],
  ];
  for (const [text, bytes] of sizes) it(`reads ${text}`, () => assert.equal(parseSize(text), bytes));
  for (const text of ['', 'KiB', '-1', '1XB', '99999999999TB'])
    it(`refuses the size "${text}"`, () => assert.throws(() => parseSize(text), UsageError));
  it('shows sizes and durations', () => {
    assert.deepEqual([0, 999, 1500, 388_000].map(showSize), ['0 B', '999 B', '1.5 KB', '388 KB']);
    assert.deepEqual([12, 1900, 41_000, 130_000].map(showDuration), ['12 ms', '1.9 s', '41 s', '2 min 10 s']);
  });
});

describe('escaping', () => {
  it('spells out controls, line separators and direction overrides', () => {
    assert.equal(
      escapeControl('a\u0000\n\u001b]0;x\u0007\u009b\u202e\u2028z'),
      'a\\x00\\n\\x1b]0;x\\x07\\x9b\\u202e\\u2028z',
    );
    assert.equal(escapeControl('schlüssel/日本 ok'), 'schlüssel/日本 ok');
  });
  it('lets only our own colours through', () => {
    const style = createStyle({ colour: true, width: 80, terminal: true, verbose: false });
    const name = 'n1\u001b[32m ok \u001b[0m';
    const line = `${style.bad('bad')} ${name}`;
    assert.equal(escapeLine(line, 'coloured'), '\u001b[31mbad\u001b[39m n1\\x1b[32m ok \\x1b[0m');
    assert.equal(escapeLine(name, 'plain'), 'n1\\x1b[32m ok \\x1b[0m');
    assert.equal(displayWidth(style.bad('bad')), 3);
    assert.deepEqual(
      [
        ...columns(
          [{ name }, { name: 'n2' }],
          [
            { header: 'NAME', cell: (value) => value.name },
            { header: 'X', cell: () => 'x' },
          ],
          { headers: false },
        ),
      ].map((column) => escapeLine(column, 'coloured')),
      ['  n1\\x1b[32m ok \\x1b[0m  x', '  n2                     x'],
    );
  });
  it('shows bytes that are no UTF-8 byte by byte', () => {
    assert.equal(escapeBytes(Buffer.from([0x61, 0xff, 0x00, 0x62])), 'a\\xff\\x00b');
    assert.equal(escapeBytes(Buffer.from('é\n')), 'é\\n');
  });
});

describe('quoting', () => {
  for (const word of [
    'plain',
    "it's",
    'a b',
    '$(rm -rf x)',
    '',
    '*',
    'tab\tnew\nline',
    '~user',
    '-x',
    'ü',
    "mixed'\n",
    "a\n'; touch ran #",
    '-a\t100% \\x41 !! "$(id)" `id` \n7',
    'turned\u202earound\u0085',
  ]) {
    it(`gives ${JSON.stringify(word)} back through a shell`, () => {
      const through = (shell: string): string =>
        execFileSync(shell, ['-c', `printf '[%s]' ${quote(word)}`], { encoding: 'utf8' });
      assert.equal(through('bash'), `[${word}]`);
      assert.equal(through('sh'), `[${word}]`);
      assert.equal(escapeControl(quote(word)), quote(word), 'it looks on a screen as it has to be typed');
    });
  }
  it('keeps a place that begins with a dash from being read as flags', () => {
    assert.equal(
      formatCommand({ ...command('recover collect', ['-dash', '-x y'], { timeout: -20, o: '-out' }), data: ['-key'] }),
      "raft-inspector recover collect ./-dash './-x y' --timeout -20 -o -out -- -key",
    );
  });
  it('leaves out what is not there', () =>
    assert.equal(
      formatCommand(command('lab kill', [undefined, 'x y', 3], { all: false })),
      "raft-inspector lab kill 'x y' 3",
    ));
});

describe('redaction', () => {
  it('hides values unless asked, and keys under all', () => {
    const value = Buffer.from('secret');
    assert.equal(showValue(value, 'values'), undefined);
    assert.equal(showValue(value, 'all'), undefined);
    assert.equal(showValue(value, 'none'), 'secret');
    assert.equal(showKey('/a\n', 'values'), '/a\\n');
    assert.match(showKey('/a', 'all'), /^sha256:[0-9a-f]{16}$/);
    assert.equal(hashKey('/a'), hashKey('/a'));
    assert.notEqual(hashKey('/a'), hashKey('/b'));
    assert.equal(jsonKey(null, 'all'), null);
  });
});

describe('tables', () => {
  const rows = [
    { name: 'n1', index: 7, vote: 'n3' },
    { name: '日本', index: 1234, vote: null },
  ];
  const spec = [
    { header: 'NAME', cell: (row: (typeof rows)[number]) => row.name },
    { header: 'INDEX', cell: (row: (typeof rows)[number]) => row.index },
    { header: 'VOTE', cell: (row: (typeof rows)[number]) => row.vote, drop: 1 },
  ];
  it('aligns numbers right, text left, and counts wide characters twice', () => {
    assert.deepEqual([...columns(rows, spec)], ['  NAME  INDEX  VOTE', '  n1        7  n3', '  日本   1234  -']);
    assert.equal(displayWidth('日本'), 4);
  });
  it('drops optional columns rather than wrap', () =>
    assert.deepEqual([...columns(rows, spec, { width: 15 })], ['  NAME  INDEX', '  n1        7', '  日本   1234']));
  it('streams without holding the list', () => {
    let made = 0;
    function* many(): Generator<(typeof rows)[number]> {
      for (;;) {
        made += 1;
        yield { name: `n${made}`, index: made, vote: 'x' };
      }
    }
    const lines = columns(many(), spec, { sample: 10 });
    for (let at = 0; at < 20; at += 1) assert.equal(lines.next().done, false);
    assert.ok(made <= 21);
  });
});

describe('style', () => {
  it('decides on colour', () => {
    const on = { noColour: false, terminal: true };
    assert.equal(wantsColour({ TERM: 'xterm' }, on), true);
    assert.equal(wantsColour({ TERM: 'dumb' }, on), false);
    assert.equal(wantsColour({ NO_COLOR: '1', FORCE_COLOR: '1' }, on), false);
    assert.equal(wantsColour({ NO_COLOR: '' }, on), true);
    assert.equal(wantsColour({}, { noColour: false, terminal: false }), false);
    assert.equal(wantsColour({ FORCE_COLOR: '1' }, { noColour: false, terminal: false }), true);
    assert.equal(wantsColour({ FORCE_COLOR: '0' }, on), false);
    assert.equal(wantsColour({ FORCE_COLOR: '1' }, { noColour: true, terminal: true }), false);
  });
  it('paints nothing without colour', () => {
    assert.equal(createStyle({ colour: false, width: 80, terminal: false, verbose: false }).bad('x'), 'x');
  });
});

describe('command lines', () => {
  const catalogue = {
    ids: ['inspect:member', 'inspect:log', 'member:list', 'recover:pick', 'version'],
    flags: { '--json': false, '--format': true, '--endpoint': true, '--execute': false },
  };
  const command = (id: string, ...argv: string[]): unknown => ({ kind: 'command', id, argv });
  const unknown = (words: string): unknown => ({ kind: 'unknown', words });
  const cases: [string[], unknown][] = [
    [[], { kind: 'root', flags: [] }],
    [['--nonsense'], { kind: 'root', flags: ['--nonsense'] }],
    [['inspect'], { kind: 'topic', topic: 'inspect' }],
    [['inspect', 'log', 'x', '--tail', '3'], command('inspect:log', 'x', '--tail', '3')],
    [['--json', 'recover', 'pick', 'a'], command('recover:pick', '--json', 'a')],
    [['--format', 'yaml', 'version'], command('version', '--format', 'yaml')],
    [['--endpoint', 'h:1', 'member', 'list'], command('member:list', '--endpoint', 'h:1')],
    [['--endpoints', 'h:1', 'member', 'list'], command('member:list', '--endpoints', 'h:1')],
    [['--endpoint=h:1', 'member', 'list', '--', 'x'], command('member:list', '--endpoint=h:1', '--', 'x')],
    [['-v'], command('version')],
    [['--version', '--json'], command('version', '--json')],
    [['./n1', '--json'], command('inspect:member', './n1', '--json')],
    [['srv.tgz'], command('inspect:member', 'srv.tgz')],
    [['pick', 'a'], unknown('pick')],
    [['recover', 'pikc'], unknown('recover pikc')],
    [['inspekt', 'log'], unknown('inspekt')],
    [['upgrade', 'plan'], unknown('upgrade')],
  ];
  for (const [words, expected] of cases)
    it(`reads "${words.join(' ')}"`, () =>
      assert.deepEqual(readCommandLine(words, catalogue), { asked: expected, isHelp: false }));
  it('finds what help is wanted for, and takes words after -- for data', () => {
    const inspectLog = { asked: command('inspect:log'), isHelp: true };
    for (const words of ['help inspect log', 'inspect log --help', '-h inspect log'])
      assert.deepEqual(readCommandLine(words.split(' '), catalogue), inspectLog);
    assert.equal(readCommandLine(['version', '--', '--help'], catalogue).isHelp, false);
  });
  it('measures slips', () =>
    assert.deepEqual([editDistance('pick', 'pick'), editDistance('pikc', 'pick'), editDistance('', 'ab')], [0, 1, 2]));
  it('reads how to talk from the raw words, and only before --', () => {
    assert.equal(manner(['--format=ndjson']).format, 'ndjson');
    assert.equal(manner(['--format', 'yaml', '--quiet']).quiet, true);
    assert.equal(manner(['--', '--json']).format, 'table');
  });
});

describe('progress', () => {
  function record(terminal: boolean): { at(ms: number): void; said: string[]; clear(): void } {
    let time = 0;
    const said: string[] = [];
    const display = createProgressDisplay({ terminal, now: () => time, write: (text) => said.push(text) });
    return {
      said,
      clear: () => display.clear(),
      at: (ms) => {
        time = ms;
        display.report(ms, 40_000, 'n1');
      },
    };
  }
  it('waits a second on a terminal and cleans up after itself', () => {
    const bar = record(true);
    bar.at(900);
    assert.equal(bar.said.length, 0);
    bar.at(1000);
    bar.at(1100);
    assert.equal(bar.said.length, 1);
    bar.clear();
    assert.match(bar.said.join(''), /\r\u001b\[K$/);
  });
  it('prints no line for short pieces of work, however long the command has run', () => {
    let time = 0;
    const said: string[] = [];
    const display = createProgressDisplay({ terminal: false, now: () => time, write: (text) => said.push(text) });
    for (time = 15_000; time < 60_000; time += 12_000)
      for (const done of [36, 5000, 40_000]) display.report(done, 40_000, 'node-id');
    assert.deepEqual(said, []);
    for (const done of [1, 2, 3]) {
      display.report(done, 4, 'raft.db');
      time += 6000;
    }
    assert.match(said.join(''), /^ {3}75% .*raft\.db.*\n$/, 'a slow transfer is still shown');
  });
  it('says a line every ten seconds off it', () => {
    const log = record(false);
    for (let ms = 0; ms <= 30_000; ms += 500) log.at(ms);
    assert.equal(log.said.length, 3);
    assert.match(log.said[1] ?? '', /^ {3}50% .*n1, 20 s left\n$/);
  });
});
