import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { type Command, Config, Parser } from '@oclif/core';
import { correct } from '../../src/cli/hints/correct.ts';
import { explainUnknown } from '../../src/cli/hints/explain.ts';
import { nameOf } from '../../src/cli/hints/find-meaning.ts';
import { FLAG_HABITS, MEANINGS } from '../../src/cli/hints/table.ts';
import { ownFlag } from '../../src/cli/frame/typed-values.ts';
import { formatCommand, type ToolCommand } from '../../src/engine/model/command.ts';
import { ensureBuilt, ROOT, runCli, runJson } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

/** What is typed, and the first command that is suggested. */
const GUESSES: readonly (readonly [string, string])[] = [
  ['status', 'doctor'],
  ['status --host a,b', 'doctor --host a,b'],
  ['stauts', 'status'],
  ['show status --host a', 'doctor --host a'],
  ['backup', 'snapshot save --output <file>'],
  ['take a backup s3://b/x --host a', 'snapshot save --host a --repo s3://b/x'],
  ['help backup', 'snapshot save --help'],
  ['restore b.db --host a,b', 'recover run --snapshot b.db --host a,b'],
  ['recover salvage --host a', 'recover run --salvage --host a'],
  ['upgrade 3.5.30 --host a', 'upgrade run --to 3.5.30 --host a'],
  ['restore --from s3://b/x --host a', 'recover run --repo s3://b/x --host a'],
  ['remove member n2', 'member remove n2'],
  ['recover pikc a', 'recover pick a'],
  ['pick a', 'recover pick a'],
  ['--host a', 'doctor --host a'],
  ['doctor etcd.log', 'doctor --log etcd.log'],
  ['doctor etcd-1 etcd-2', 'doctor --host etcd-1,etcd-2'],
  ['doctor data', 'doctor host data'],
  ['doctor backup.db', 'snapshot verify backup.db'],
  ['doctor 10.0.0.1:2379', 'doctor --endpoint 10.0.0.1:2379'],
  ['doctor --host a b c', 'doctor --host a,b,c'],
  ['upgrade run --to 3.5.30 --host a b c d', 'upgrade run --help'],
  ['upgrade 3.5.30 --hosts a, b, c --product Etcd', 'upgrade run --to 3.5.30 --host a,b,c --cluster-kind etcd'],
  ['logs etcd-1', 'doctor --host etcd-1'],
  ['bench write --product etcd', 'bench write --against etcd'],
  // etcdctl
  ['member list --endpoints=a:1,b:2 -w table', 'member list --endpoint a:1,b:2 --format table'],
  ['--endpoints a:1 endpoint health --cluster', 'doctor --endpoint a:1'],
  ['snapshot save b.db --endpoints a:1', 'snapshot save --endpoint a:1 --output b.db'],
  ['snapshot status b.db', 'snapshot inspect b.db'],
  ['snapshot restore f --data-dir d', 'snapshot restore f --into d'],
  ['member add n4 --peer-urls=https://a:2380 --learner', 'member add n4 https://a:2380'],
  ['move-leader n2', 'leader stepdown --to n2'],
  ['alarm disarm', 'doctor'],
  // vault, consul and nomad
  ['operator raft list-peers -address=https://v:8200', 'member list --endpoint https://v:8200'],
  ['operator raft remove-peer -id=x', 'member remove x'],
  ['operator raft snapshot restore -force b.snap', 'recover run --snapshot b.snap'],
  ['snapshot restore b.snap', 'recover run --snapshot b.snap'],
  ['snapshot restore b.snap --host a', 'recover run --snapshot b.snap --host a'],
  ['server members -format=json', 'member list --format json'],
  // kubectl
  ['doctor -n vault', 'doctor --statefulset vault/<name>'],
  ['doctor --namespace=vault --statefulset store', 'doctor --statefulset vault/store'],
  ['-n vault get pods', 'member list --statefulset vault/<name>'],
  ['logs -f vault-0 -n vault', 'doctor --statefulset vault/vault'],
  ['member list -o json', 'member list --format json'],
  // A suggestion never does more than what was asked for.
  ['recover run --host a --execute --dry-run', 'recover run --host a'],
  ['member remove n2 --force', 'member remove n2'],
  ['repair --host a --execute --confirm 95cd', 'recover run --host a'],
  ['kv delete key --dry-run', 'kv delete --help'],
  ['put key value --lease 12', 'kv put --help'],
  ['drill run leader-kill --dry-run', 'drill run --help'],
  ['kv put key value --endpoint a:1 -namespace=team', 'kv put --help'],
];

/** Values for the placeholders and flags whose form the parser checks. */
const VALUES: Readonly<Record<string, string>> = { shell: 'bash', time: '2026-03-14T09:30Z' };
const SAMPLES = ['x', '3', '5s', 'json', 'wide', 'etcd', 'a:1', 's3://b/p', 'a.log', '2026-03-14T09:30Z'];

describe('hints for first guesses', () => {
  const cwd = temporaryDirectory('raft-inspector-hints-');
  let commands: Command.Loadable[] = [];
  before(async () => {
    ensureBuilt();
    fs.mkdirSync(path.join(cwd, 'data'));
    ({ commands } = await Config.load({ root: ROOT, userPlugins: false, devPlugins: false }));
  });
  after(() => fs.rmSync(cwd, { recursive: true, force: true }));

  /** Gives a printed command, with its placeholders filled in, to the parser of the real command. */
  async function parse(printed: string): Promise<void> {
    const line = printed.replaceAll(/<([^>]+)>/g, (_all, name: string) => VALUES[name] ?? 'x');
    const words = line.split(' ').slice(1);
    if (words.includes('--help') || words[0] === 'help') return assert.equal(runCli(words).code, 0, printed);
    const found = [2, 1].flatMap((count) => commands.filter(({ id }) => id === words.slice(0, count).join(':')))[0];
    assert.ok(found !== undefined, printed);
    const { flags, baseFlags, args: declared, strict } = await found.load();
    // The parser would wait for stdin in place of each argument that is left out.
    const args = Object.fromEntries(
      Object.entries(declared).map(([name, arg]) => [name, { ...arg, ignoreStdin: true }]),
    );
    await Parser.parse(words.slice(found.id.split(':').length), { flags: { ...baseFlags, ...flags }, args, strict });
  }

  async function parseAll(lines: Iterable<string>): Promise<void> {
    for (const line of new Set(lines))
      await parse(line).catch((cause: unknown) => assert.fail(`${line}: ${String(cause)}`));
  }

  for (const [typed, expected] of GUESSES)
    it(`answers "${typed}"`, async () => {
      const { code, stdout, stderr } = runCli(typed.split(' '), { cwd, members: 'own' });
      assert.deepEqual([code, stdout], [2, '']);
      const next = [...stderr.matchAll(/^(?:Next:| {5}) (raft-inspector .*)$/gm)].map(([, line = '']) => line);
      assert.equal(next[0], `raft-inspector ${expected}`, stderr);
      await parseAll(next);
    });

  it('suggests only commands that parse, for every phrase of the table', async () => {
    const names = new Set<string>(commands.map(nameOf));
    const lines = MEANINGS.flatMap(({ phrases, ways }) =>
      phrases
        .filter((phrase) => !names.has(phrase))
        .flatMap((phrase) => {
          const next = explainUnknown('', phrase.split(' '), commands, 'run').next as ToolCommand[];
          assert.equal(next[0]?.id, ways[0]?.id, phrase);
          return next.map(formatCommand);
        }),
    );
    assert.ok(lines.length > 500);
    await parseAll(lines);
  });

  it('suggests only commands that parse, for every flag of the table on every command', async () => {
    for (const habit of FLAG_HABITS) {
      const spelling = `--${habit.names[0]}`;
      const samples = habit.isSwitch === true ? [null] : SAMPLES.filter((each) => habit.value?.test(each) !== false);
      let fitting = 0;
      for (const definition of commands.filter((each) => habit.on?.includes(nameOf(each)) !== false)) {
        if (ownFlag(definition, spelling.slice(2)) !== undefined) continue;
        const way = { id: nameOf(definition), args: [], flags: {} };
        const lines = samples.flatMap((value) => {
          const { command } = correct(way, value === null ? [spelling] : [spelling, value], commands);
          return command === null ? [] : [formatCommand(command)];
        });
        if (lines.length === 0) continue;
        fitting += 1;
        // The operator's value may be wrong for the flag, so one value that parses is enough.
        const problems: string[] = [];
        for (const line of lines) {
          const problem = await parse(line).then(
            () => null,
            (cause: unknown) => `${line}: ${String(cause)}`,
          );
          if (problem === null) break;
          problems.push(problem);
        }
        assert.ok(problems.length < lines.length, problems[0]);
      }
      assert.ok(fitting > 0 || habit.action === 'stop', `${spelling} is never corrected`);
      await parseAll(habit.see === undefined ? [] : [formatCommand(habit.see)]);
    }
  });

  it('gives the corrected command to scripts too', () => {
    const { envelope } = runJson(['doctor', 'etcd.log'], { cwd, members: 'own' });
    assert.equal(envelope.error?.code, 'USAGE');
    assert.equal(envelope.next[0], 'raft-inspector doctor --json --log etcd.log');
  });

  it('says what is wrong with a value', () => {
    const said = (...words: string[]): string => {
      const { stdout, stderr } = runCli(words, { cwd, members: 'own' });
      return stdout + stderr;
    };
    assert.match(
      said('doctor', '--log', 'walpb: crc mismatch'),
      /'walpb: crc mismatch' \| raft-inspector doctor --log -/,
    );
    assert.match(said('doctor', '--repo', 'bakcups'), /bakcups\s+does\s+not\s+exist/);
    assert.match(said('snapshot', 'prune', '--repo', 'data', '--keep-within', '2weeks'), /14d/);
    assert.match(said('snapshot', 'prune', '--repo', 'data', '--retention', '6m'), /--keep-within <value>/);
    assert.match(said('kv', 'put', 'a', 'b'), /--host .* --statefulset .* --container /);
  });
});
