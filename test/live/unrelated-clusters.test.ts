import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { ChildServer } from '../../src/engine/live/servers/child-server.ts';
import { encodeKvCommand } from '../../src/engine/raft/native/kv-messages.ts';
import type { CompareReport } from '../../src/engine/cluster/pick/invariants.ts';
import { BIN, ensureBuilt, runCli, runJson } from '../helpers/cli.ts';
import { CALL, EmbeddedMembers, type MemberConfig } from '../helpers/embedded-members.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { etcdctl } from '../helpers/etcd-server.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { startLone } from '../helpers/lone-server.ts';
import { releasedBuild } from '../helpers/released-build.ts';
import { skipSaying, skipWithout } from '../helpers/skip-without.ts';

describe('live: the data of unrelated clusters that have the same ids', function () {
  this.timeout(300_000);
  let members: EmbeddedMembers;
  before(ensureBuilt);
  beforeEach(async () => (members = await EmbeddedMembers.create()));
  afterEach(() => members.end());

  /** Every command says that these are two clusters, and none that they contradict each other. */
  function assertUnrelated(a: string, b: string): void {
    const places = [`a=${a}`, `b=${b}`];
    const judge = (command: string, given = places) => {
      const { exit, findings } = runJson([...command.split(' '), ...given]).envelope;
      const across = findings.filter(({ member, severity }) => member === null && severity !== 'info');
      return [exit.code, ...across.map(({ severity, rule }) => `${severity} ${rule}`)];
    };
    assert.deepEqual(judge('inspect member'), [0, 'warn cluster-conflict']);
    assert.deepEqual(judge('inspect timeline'), [0, 'warn cluster-conflict']);
    assert.deepEqual(judge('inspect fsck'), [3, 'error cluster-conflict']);
    const { invariants } = runJson<CompareReport>(['recover', 'compare', ...places]).envelope.data;
    assert.deepEqual(
      invariants.filter(({ holds }) => holds === false).map(({ name }) => name),
      ['one-cluster'],
    );
    const { data, next } = runJson<{ source: string | null }>(['recover', 'pick', ...places]).envelope;
    assert.deepEqual([data.source, next], [null, places.map((place) => `raft-inspector recover pick ${place}`)]);
    const files = places.map((place, at) => {
      const file = members.path(`${at}.evidence.json`);
      assert.equal(runCli(['recover', 'collect', place, '-o', file]).code, 0);
      return file;
    });
    assert.deepEqual(judge('inspect member', files), [0, 'warn cluster-conflict']);
  }

  /** Runs a cluster of one with the given build. Only the last of its writes depends on `name`. */
  async function write(bin: string, config: MemberConfig, name: string): Promise<string> {
    const [dataDir, file, ready] = [members.path(name), members.path(`${name}.json`), members.path(`${name}.ready`)];
    fs.writeFileSync(file, JSON.stringify({ ...config, dataDir }));
    execFileSync(process.execPath, [bin, 'node', 'init', '--config', file], { stdio: 'ignore' });
    const server = ChildServer.start(name, process.execPath, [
      bin,
      'node',
      'start',
      '--config',
      file,
      '--ready-file',
      ready,
    ]);
    try {
      await server.ready(async () => fs.existsSync(ready), 60_000);
      const client = await members.client('operator', [config]);
      for (let at = 1; at <= 24; at++)
        await client.propose(
          encodeKvCommand({ op: 'put', key: Buffer.from(`k${at}`), value: Buffer.from(at < 24 ? 'v' : name) }),
          CALL,
        );
    } finally {
      await server.stop();
    }
    return dataDir;
  }

  it('of the embedded engine, written by 582d6975 at different addresses', async function () {
    const released = releasedBuild('582d6975');
    if ('missing' in released) return skipSaying(this, released.missing);
    assertUnrelated(
      await write(released.bin, await members.founder(), 'one'),
      await write(released.bin, await members.founder(), 'other'),
    );
  });

  it('of the embedded engine, from one configuration', async () => {
    const config = await members.founder();
    assertUnrelated(await write(BIN, config, 'one'), await write(BIN, config, 'other'));
  });

  it('of etcd, from one configuration', async function () {
    skipWithout(this, etcdBinariesMissing());
    const etcd = await EtcdTrio.start('3.5', [], ['n1']);
    const keep = async (name: string): Promise<string> => {
      etcdctl(etcd.endpoints, ['put', 'key', name], etcdBinaries('3.5'));
      await etcd.server('n1')?.stop();
      fs.renameSync(path.join(etcd.root, 'n1'), members.path(name));
      return members.path(name);
    };
    try {
      const one = await keep('one');
      await etcd.run('n1', '3.5');
      assertUnrelated(one, await keep('other'));
    } finally {
      await etcd.end();
    }
  });

  it('of Vault, with the same node id', async function () {
    const found = hashicorpBinary('vault');
    if ('missing' in found) return skipWithout(this, found.missing);
    const run = async (name: string): Promise<string> => {
      const { server, directory } = await startLone('vault', found.binary, members.path(name));
      await server.stop();
      return directory;
    };
    assertUnrelated(await run('one'), await run('other'));
  });
});
