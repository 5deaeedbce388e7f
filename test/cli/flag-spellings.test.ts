import assert from 'node:assert/strict';
import path from 'node:path';
import { Parser } from '@oclif/core';
import { ensureBuilt, ROOT, runCli, runJson } from '../helpers/cli.ts';

/** The command, the spelling that other commands use too, the earlier spelling, and a value. */
const RENAMED = [
  ['drill/run', 'output', 'out', 'results'],
  ['drill/init', 'cluster-kind', 'engine', 'consul'],
  ['drill/init', 'cluster-kind', 'product', 'consul'],
  ['doctor/index', 'cluster-kind', 'product', 'vault'],
  ['lab/up', 'members', 'nodes', '5'],
  ['lab/up', 'machine', 'sm', 'jobs'],
  ['node/init', 'machine', 'sm', 'jobs'],
  ['bench/write', 'members', 'nodes', '5'],
  ['bench/read', 'members', 'nodes', '5'],
  ['bench/election', 'members', 'nodes', '5'],
  ['bench/snapshot', 'members', 'nodes', '5'],
  ['doctor/join', 'binary', 'program', '/opt/etcd'],
] as const;

type FlagDefinitions = NonNullable<Parameters<typeof Parser.parse>[1]['flags']>;

describe('flags with two spellings', () => {
  before(ensureBuilt);

  for (const [command, name, earlier, value] of RENAMED)
    it(`${command} takes --${name} and --${earlier}`, async () => {
      const file = path.join(ROOT, 'src/commands', `${command}.ts`);
      const { default: definition } = (await import(file)) as { default: { flags: FlagDefinitions } };
      const flags = Object.fromEntries(Object.entries(definition.flags).filter(([flag]) => flag === name));
      for (const spelling of [name, earlier])
        assert.equal((await Parser.parse([`--${spelling}`, value], { flags })).flags[name], value);
    });

  it('drill init writes the same file with either spelling, and refuses both together', () => {
    const init = ['drill', 'init', 'quorum-loss-3'];
    const { code, stdout } = runCli([...init, '--cluster-kind', 'consul']);
    assert.equal(code, 0);
    assert.notEqual(stdout, runCli(init).stdout);
    assert.equal(stdout, runCli([...init, '--engine', 'consul']).stdout);
    assert.equal(runCli([...init, '--cluster-kind', 'consul', '--engine', 'etcd']).code, 2);
  });

  it('drill run answers --product without a cluster with the command for temporary servers', () => {
    const { code, stderr } = runCli(['drill', 'run', 'quorum-loss-3', '--product', 'etcd', '-o', 'results']);
    assert.equal(code, 2);
    assert.match(stderr, /^Next: raft-inspector drill run quorum-loss-3 --output results --engine etcd$/m);
  });

  it('inspect log selects the same entries with either spelling, and refuses two first indexes', () => {
    const log = ['inspect', 'log', 'fixtures/native/v1-healthy/n1'];
    const indexes = (...flags: string[]): number[] =>
      runJson<{ entries: { index: number }[] }>([...log, ...flags]).envelope.data.entries.map(({ index }) => index);
    assert.deepEqual(indexes('--from-index', '30', '--to-index', '32'), [30, 31, 32]);
    assert.deepEqual(indexes('--from', '30', '--to', '32'), [30, 31, 32]);
    assert.equal(runCli([...log, '--from', '30', '--from-index', '31']).code, 2);
  });
});
