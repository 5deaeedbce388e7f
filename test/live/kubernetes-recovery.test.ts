import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { ensureBuilt, runCli } from '../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { ControlPlane, kubernetesMissing } from '../helpers/kubernetes.ts';
import { skipWithout } from '../helpers/skip-without.ts';

describe('live: Kubernetes on an etcd cluster that loses two of three members', function () {
  this.timeout(480_000);
  let etcd: EtcdTrio | undefined;
  let plane: ControlPlane | undefined;

  before(function () {
    skipWithout(this, etcdBinariesMissing());
    const missing = kubernetesMissing();
    if (missing !== null) skipWithout(this, missing);
    ensureBuilt();
  });

  after(async () => {
    await plane?.stop();
    await etcd?.end();
  });

  it('gives a new Deployment its ReplicaSet after the printed steps, although the survivor was behind', async () => {
    const trio = (etcd = await EtcdTrio.startSecured('3.5'));
    const kubernetes = (plane = await ControlPlane.on(trio));
    const env = { PATH: `${etcdBinaries('3.5')}:${process.env['PATH']}` };
    /** Runs a command line, and returns its screen on one line and the commands that it proposes. */
    const type = (line: string) => {
      const { code, stdout, stderr } = runCli(line.split(' ').slice(1), { cwd: trio.root, env, members: 'own' });
      assert.equal(code, 0, `${line}\n${stdout}${stderr}`);
      return { stdout, screen: stdout.replaceAll(/\s+/g, ' '), next: stderr.match(/raft-inspector .*/g) ?? [] };
    };
    await kubernetes.start();
    await kubernetes.deploy('kept');
    await trio.kill('n3');
    await kubernetes.until('n1 and n2 have a leader', async () => (await kubernetes.list('deployments')).length === 1);
    const lost = await kubernetes.deploy('lost');
    await Promise.all([trio.kill('n1'), trio.kill('n2')]);

    const connection = ['--endpoint', trio.endpoints[2], ...trio.words.slice(2)].join(' ');
    const planned = type(`raft-inspector recover plan n3 ${connection}`);
    assert.match(planned.screen, /revision bumped to \d{15}.*restart kube-apiserver/);
    const [rehearse = '', preview = ''] = planned.next;
    assert.match(type(rehearse).screen, /^PASSED/);
    const applied = type(type(preview).next[0] ?? '');

    // The directory of the other hosts is printed as a guess, and here they have others.
    const setAside = /^ +DIR=\S+; (.*)$/m.exec(applied.stdout)?.[1] ?? '';
    for (const name of ['n1', 'n2']) {
      execFileSync('sh', ['-c', setAside], { env: { ...env, DIR: path.join(trio.root, name) } });
      assert.deepEqual(fs.readdirSync(path.join(trio.root, name)), []);
    }
    await trio.run('n3', '3.5');
    const verified = type(applied.next[0] ?? '');
    assert.match(verified.screen, /^VERIFIED .* ok revision \d{15}, bumped/);
    assert.match(verified.next[0] ?? '', /member add n1 /);

    // The bump alone makes an API server that kept running drop what the survivor never had.
    const cached = async () =>
      (await kubernetes.list('deployments', 'resourceVersion=0')).map(({ metadata }) => metadata.name);
    await kubernetes.until('the cache has dropped the lost Deployment', async () => (await cached()).join() === 'kept');

    for (const { screen } of [applied, verified])
      assert.match(screen, /restart kube-apiserver, kube-controller-manager and kube-scheduler/);
    await kubernetes.stop();
    await kubernetes.start();
    const fresh = await kubernetes.deploy('fresh');
    assert.ok(Number(fresh.metadata.resourceVersion) > Number(lost.metadata.resourceVersion) + 1_000_000);
    assert.deepEqual(await cached(), ['fresh', 'kept']);
  });
});
