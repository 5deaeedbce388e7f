import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { Interfaces } from '@oclif/core';
import { nameCluster } from '../../src/cli/cluster/name-cluster.ts';
import { formatNext } from '../../src/cli/frame/failure.ts';
import { noteGivenFlags } from '../../src/cli/frame/given-flags.ts';
import {
  command,
  commandText,
  placeholder,
  suggestGivenFlags,
  type ToolCommand,
} from '../../src/engine/model/command.ts';
import { ROOT } from '../helpers/cli.ts';

const manifest = JSON.parse(fs.readFileSync(path.join(ROOT, 'oclif.manifest.json'), 'utf8')) as Interfaces.Manifest;
const COMMANDS = Object.values(manifest.commands).map((each) => ({ ...each, name: each.id.replaceAll(':', ' ') }));

function give(id: string, flags: Readonly<Record<string, string>>, argv: string[] = []) {
  const raw = Object.entries(flags).map(([flag, input]) => ({ type: 'flag' as const, flag, input }));
  return noteGivenFlags(id, { argv, raw }, COMMANDS);
}

const next = (suggested: ToolCommand): string => formatNext([suggested]).join().replace('raft-inspector ', '');
const named = (...names: string[]): Record<string, string> =>
  Object.fromEntries(names.map((name) => [name, `my-${name}`]));

describe('a suggested command', () => {
  afterEach(() => suggestGivenFlags(null));

  const COMMON = [
    'profile',
    'cacert',
    'cert',
    'key',
    'token-file',
    'tls-server-name',
    'repo',
    'identity',
    'ca-key',
    'encryption-key-file',
  ];
  const WAYS = [
    ['host', 'from', 'service-stop', 'service-start'],
    ['statefulset', 'context', 'kubeconfig', 'helper-image'],
    ['container', 'helper-image'],
    ['endpoint', 'region'],
  ];
  for (const way of WAYS)
    it(`keeps --${way[0]} and all that goes with it, from every command to every other`, () => {
      const reaching = COMMANDS.filter(({ flags }) => (way[0] ?? '') in flags);
      assert.ok(reaching.length > 20);
      const others = reaching.filter(({ name }) => name !== 'drill run');
      for (const from of others) {
        const typed = [...way, ...COMMON].filter((name) => name in from.flags);
        give(from.name, named(...typed));
        for (const to of others) {
          const isKept = (name: string): boolean => name in to.flags && (name !== 'identity' || typed.includes('repo'));
          const printed = next({ id: to.name, args: [], flags: {} } as ToolCommand);
          const expected = typed.filter(isKept).map((name) => `--${name} my-${name}`);
          assert.deepEqual(printed.match(/--\S+ \S+/g)?.sort(), expected.sort(), `${from.name}: ${printed}`);
        }
      }
    });

  it('keeps the backup wherever a recovery is printed, and the hosts that it names itself', () => {
    const connection = give('doctor', { host: 'a', repo: 'r' });
    assert.equal(commandText('recover run', [], { host: 'a,b' }), 'raft-inspector recover run --host a,b --repo r');
    assert.equal(
      nameCluster('Try raft-inspector recover run --host <hosts>. Then raft-inspector member list', connection),
      'Try raft-inspector recover run --host <hosts> --repo r. Then raft-inspector member list --host a',
    );
    give('doctor', { statefulset: 'a/b', context: 'prod', repo: 'r' });
    assert.equal(
      next(command('recover run', [], { host: placeholder('hosts') })),
      'recover run --statefulset a/b --context prod --repo r',
    );
  });

  it('keeps the point in the backup, but never makes a rewind of a recovery', () => {
    give('kv restore', { host: 'a', repo: 'r', identity: 'k', timeline: '2', until: '7' });
    assert.equal(next(command('inspect keys')), 'inspect keys --repo r --identity k --until 7 --timeline 2');
    assert.equal(next(command('recover run')), 'recover run --host a --repo r --identity k');
  });

  it('gets nothing that contradicts it, or that was meant for something else', () => {
    give('recover run', { host: 'a', repo: 'r', identity: 'k', 'service-stop': 'halt' });
    const unchanged = [
      command('doctor', [], { log: 'file' }),
      command('drill run', ['quorum-loss-3']),
      command('snapshot verify', ['one.snap']),
      command('snapshot list', [], { repo: 'other' }),
      command('recover undo', [], { case: 'c' }),
      command('member list', [], { lab: 'lab' }),
      command('member list', [], { endpoint: 'b:1' }),
    ];
    const printed = unchanged.map(next);
    assert.equal(next(command('snapshot save', [], { o: 'f' })), 'snapshot save -o f --host a --service-stop halt');
    assert.doesNotMatch(next(command('recover run', [], { snapshot: 'f' })), /repo|identity/);
    assert.equal(commandText('recover run'), 'raft-inspector recover run');
    suggestGivenFlags(null);
    assert.deepEqual(printed, unchanged.map(next));
  });

  it('keeps the credentials for a cluster that a plan names, and not the spare hosts of a drill', () => {
    give('recover rehearse', { 'token-file': 't' });
    assert.equal(next(command('recover apply', ['plan'])), 'recover apply plan --token-file t');
    give('drill run', { host: 'spare', repo: 'r' }, ['restore']);
    assert.equal(next(command('doctor')), 'doctor --repo r');
  });

  it('repeats neither a command that may hold keys nor a pipe that is gone', () => {
    const secrets = { 'unseal-command': 'unseal swordfish', 'encryption-key-command': 'echo swordfish' };
    give('recover run', { host: 'a', 'token-file': '/dev/fd/63', ...secrets });
    assert.equal(
      next(command('member add', ['b'])),
      'member add b --host a --token-file <file> --unseal-command <command>',
    );
    assert.doesNotMatch(commandText('recover run', [], secrets), /swordfish/);
    give('snapshot follow', { repo: 'r', check: 'etcdctl --user root:swordfish get a' });
    assert.equal(next(command('snapshot rehearse')), 'snapshot rehearse --repo r --check <command>');
  });
});
