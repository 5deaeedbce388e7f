import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { BIN, ensureBuilt, ROOT, runCli, runNode } from '../helpers/cli.ts';
import { programMissing, skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { shellQuote } from '../../src/engine/model/shell-quote.ts';

interface ManifestFlag {
  name: string;
  char?: string;
  aliases?: string[];
  type: string;
  options?: string[];
  multiple?: boolean;
  required?: boolean;
  hidden?: boolean;
}
interface FlagClass {
  multiple?: boolean;
  multipleNonGreedy?: boolean;
}
interface ManifestCommand {
  id: string;
  hidden?: boolean;
  summary?: string;
  description?: string;
  examples?: (string | { command: string })[];
  flags: Record<string, ManifestFlag>;
  args: Record<string, { required?: boolean }>;
}

const CONTRACT = path.join(ROOT, 'test/testdata/contract.json');

function manifest(): Record<string, ManifestCommand> {
  return JSON.parse(fs.readFileSync(path.join(ROOT, 'oclif.manifest.json'), 'utf8')).commands;
}

/** Command ids, arguments and flags: what scripts rely on. */
function contract(): unknown {
  const commands = manifest();
  const flagLine = (flag: ManifestFlag): string =>
    [
      `--${flag.name}`,
      flag.char && `-${flag.char}`,
      flag.type === 'option' && `<${flag.options?.join('|') ?? 'value'}>`,
      flag.multiple && 'repeatable',
      flag.required && 'required',
    ]
      .filter(Boolean)
      .join(' ');
  return Object.fromEntries(
    Object.keys(commands)
      .sort()
      .map((id) => {
        const command = commands[id];
        return [
          id.replaceAll(':', ' '),
          {
            args: Object.entries(command?.args ?? {}).map(([name, arg]) => (arg.required ? name : `[${name}]`)),
            flags: Object.values(command?.flags ?? {})
              .flatMap((flag) => [flag.name, ...(flag.aliases ?? [])].map((name) => flagLine({ ...flag, name })))
              .sort(),
          },
        ];
      }),
  );
}

describe('the tool as shipped', function () {
  this.timeout(60_000);
  before(ensureBuilt);

  it('keeps its contract of commands and flags (npm run contract rewrites it; read the diff)', () => {
    const now = `${JSON.stringify(contract(), null, 2)}\n`;
    if (process.env['UPDATE_CONTRACT'] === '1') fs.writeFileSync(CONTRACT, now);
    assert.equal(now, fs.readFileSync(CONTRACT, 'utf8'));
  });

  it('has a summary, examples and the global flags on every command', () => {
    for (const command of Object.values(manifest())) {
      assert.ok(command.summary, `${command.id} has no summary`);
      assert.notEqual(command.summary, command.description, `${command.id}: summary and description must differ`);
      assert.ok((command.examples?.length ?? 0) > 0, `${command.id} has no examples`);
      for (const flag of [
        'json',
        'format',
        'no-color',
        'quiet',
        'verbose',
        'override',
        'timeout',
        'redact',
        'log-file',
      ])
        assert.ok(flag in command.flags, `${command.id} lacks --${flag}`);
    }
  });

  it('gives every repeatable flag one value a time, so it never eats a place', async () => {
    const files = fs
      .readdirSync(path.join(ROOT, 'src/commands'), { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts'));
    for (const file of files) {
      const { default: command } = (await import(path.join(ROOT, 'src/commands', file))) as {
        default: { flags?: Record<string, FlagClass>; baseFlags: Record<string, FlagClass> };
      };
      for (const [name, flag] of Object.entries({ ...command.baseFlags, ...command.flags })) {
        // These take a list of places, such as a shell pattern gives.
        if (flag.multiple && !['kv/restore.ts --source', 'snapshot/restore.ts --replay'].includes(`${file} --${name}`))
          assert.equal(flag.multipleNonGreedy, true, `${file} --${name}: spread REPEATABLE of cli/flags/common.ts`);
      }
    }
  });

  it('prints one version, however it is asked for', () => {
    const fast = runCli(['--version']);
    for (const argv of [['-v'], ['--version', '--verbose'], ['version']])
      assert.equal(runCli(argv).stdout, fast.stdout, argv.join(' '));
    assert.equal(
      JSON.parse(runCli(['version', '--json']).stdout).data.version,
      JSON.parse(fs.readFileSync(path.join(ROOT, 'package.json'), 'utf8')).version,
    );
  });

  it('shows situations at the root, and only commands that exist', () => {
    const help = runCli([]);
    assert.equal(help.code, 0);
    assert.deepEqual([runCli(['--help']).stdout, runCli(['help']).stdout], [help.stdout, help.stdout]);
    const lines = help.stdout.split('\n');
    assert.ok(lines.every((line) => line.length <= 80));
    const ids = Object.keys(manifest());
    const topics = [...new Set(ids.filter((id) => id.includes(':')).map((id) => id.split(':')[0] ?? ''))];
    const named = new RegExp(`\\b(${topics.join('|')}) ([a-z]+)`, 'g');
    const [above = ''] = help.stdout.split('\n\nChanges');
    for (const [, topic, verb] of above.matchAll(named))
      assert.ok(ids.includes(`${topic}:${verb}`), `${topic} ${verb}`);
    for (const topic of topics) assert.match(above, new RegExp(`\\b${topic}\\b`));
  });

  it('prints short help for -h, and full help for --help and help', () => {
    const [short, full] = [runCli(['kv', 'get', '-h']), runCli(['kv', 'get', '--help'])];
    assert.deepEqual([short.code, full.code], [0, 0]);
    assert.match(short.stdout, /raft-inspector kv get --help\n$/);
    assert.match(full.stdout, /DESCRIPTION[^]*help options/);
    assert.equal(runCli(['help', 'kv', 'get']).stdout, full.stdout);
    assert.match(runCli(['recover', '--help']).stdout, /recover run/);
    assert.match(runCli(['help', 'options']).stdout, /--timeout/);
  });

  it('refuses unknown commands with a suggestion and never runs it', () => {
    const ran = runCli(['verson']);
    assert.equal(ran.code, 2);
    assert.equal(ran.stdout, '');
    assert.match(ran.stderr, /Did you mean: raft-inspector version/);
    assert.match(runCli(['help', 'conection']).stderr, /Did you mean: raft-inspector connection/);
    const json = runCli(['verson', '--json']);
    assert.equal(json.code, 2);
    assert.deepEqual(JSON.parse(json.stdout).exit, { code: 2, name: 'usage' });
    assert.equal(runCli(['verson', '--help']).code, 2);
  });

  it('names the flag that was meant, wherever it stands', () => {
    const wrong = (argv: string[]): string => {
      const ran = runCli(argv);
      assert.deepEqual([ran.code, ran.stdout], [2, '']);
      return ran.stderr;
    };
    assert.match(wrong(['recover', 'pick', 'n1', '--explian']), /--explain\?\n.*recover pick n1 --explain\n.*--help/);
    assert.match(wrong(['--endpoints', '127.0.0.1:1', 'member', 'list']), /--endpoint\?\n.*list --endpoint 127/);
    assert.match(wrong(['--nonsense']), /--nonsense/);
    assert.match(wrong(['frobnicate', 'engine']), /"frobnicate" is not a command of this version/);
  });

  it('says to an old Node what it needs', () => {
    const script = `Object.defineProperty(process, 'versions', { value: { node: '18.20.8' } }); import(${JSON.stringify(BIN)})`;
    const ran = runNode(['-e', script]);
    assert.deepEqual(
      [ran.code, ran.stdout, ran.stderr],
      [2, '', 'raft-inspector needs Node 20.19 or newer; this is 18.20.8\n'],
    );
  });

  it('answers wrong flags with exit 2 and a short envelope', () => {
    for (const argv of [
      ['version', '--nope'],
      ['version', '--format', 'xml'],
      ['version', '--timeout', '5'],
      ['version', 'extra'],
      ['autocomplete'],
      ['autocomplete', 'tcsh'],
      ['version', '--quiet', '--verbose'],
    ]) {
      const ran = runCli([...argv, '--json'], { env: { SHELL: '' } });
      assert.equal(ran.code, 2, argv.join(' '));
      assert.equal(JSON.parse(ran.stdout).error.code, 'USAGE');
      assert.ok(ran.stdout.length < 1000);
      assert.doesNotMatch(ran.stderr, /^\s+at /m);
    }
  });

  it('prints help into a closed pipe without complaint', () => {
    const ran = spawnSync(
      'bash',
      ['-c', `"${process.execPath}" "${BIN}" version --help | true; exit \${PIPESTATUS[0]}`],
      { encoding: 'utf8' },
    );
    assert.equal(ran.stderr, '');
    assert.equal(ran.status, 0);
  });

  it('completes commands, flags and values in bash', () => {
    const script = path.join(temporaryDirectory('raft-inspector-completion-'), 'script');
    fs.writeFileSync(script, runCli(['autocomplete', 'bash']).stdout);
    const complete = (...words: string[]): string[] => {
      const program =
        `source ${shellQuote(script)}; ` +
        `COMP_WORDS=(raft-inspector ${words.map((word) => `'${word}'`).join(' ')}); COMP_CWORD=${words.length}; ` +
        `_raft_inspector; printf '%s\\n' "\${COMPREPLY[@]}"`;
      return spawnSync('bash', ['-c', program], { encoding: 'utf8' }).stdout.split('\n').filter(Boolean);
    };
    assert.ok(complete('ver').includes('version'));
    assert.deepEqual(complete('help', 'con'), ['connection']);
    assert.ok(complete('version', '--lo').includes('--log-file'));
    assert.deepEqual(complete('version', '--redact', ''), ['none', 'values', 'all']);
    assert.deepEqual(complete('version', '--redact', '=', 'v'), ['values']);
    assert.deepEqual(complete('autocomplete', ''), ['bash', 'zsh', 'fish']);
    assert.ok(complete('drill', 'run', 'quorum').includes('quorum-loss-3'));
    const [asked, found] = [['autocomplete', 'zsh'], ['autocomplete']].map(
      (argv) => runCli(argv, { env: { SHELL: '/bin/zsh' } }).stdout,
    );
    assert.equal(found, asked);
    for (const shell of ['zsh', 'fish']) assert.match(runCli(['autocomplete', shell]).stdout, /redact/);
    fs.rmSync(path.dirname(script), { recursive: true });
  });

  it('has man pages that are what the generator makes', () => {
    const ran = runNode([path.join(ROOT, 'scripts/man.mjs'), '--check']);
    assert.equal(ran.stderr, '');
    assert.equal(ran.code, 0);
  });

  it('has man pages without a formatting complaint', function () {
    skipWithout(this, programMissing('groff', '--version'));
    for (const page of fs.readdirSync(path.join(ROOT, 'man'))) {
      const ran = spawnSync('groff', ['-man', '-Tutf8', '-ww', '-z', path.join(ROOT, 'man', page)], {
        encoding: 'utf8',
      });
      assert.equal(ran.stderr, '', page);
    }
  });
});
