import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { BootstrapReport } from '../../src/commands/recover/bootstrap.ts';
import type { RecoveryPlan } from '../../src/engine/model/plan.ts';
import type { ApplyReport } from '../../src/engine/model/apply-report.ts';
import { askOthersWith } from '../../src/engine/sites/endpoints/ask-others.ts';
import type { VoterAnswer } from '../../src/engine/model/other-voters.ts';
import { labPaths } from '../../src/engine/workflows/lab/lab-file.ts';
import { ensureBuilt, type Envelope, type Ran, runJson } from '../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { etcdctl } from '../helpers/etcd-server.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { TestLab } from '../helpers/lab.ts';
import { consulBinary, consulPorts, startConsul } from '../helpers/consul-server.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { treeFingerprint } from '../helpers/tree-fingerprint.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

/** etcd gives up a write after some seconds without a leader. */
const ATTEMPTS = 5;

/** Three real members of one etcd cluster, the third stopped. */
class TwoOfThree {
  private constructor(
    readonly trio: EtcdTrio,
    private readonly minor: '3.4' | '3.5',
  ) {}

  static async start(minor: '3.4' | '3.5'): Promise<TwoOfThree> {
    const cluster = new TwoOfThree(await EtcdTrio.start(minor), minor);
    cluster.put('before');
    await cluster.trio.kill('n3');
    cluster.put('after');
    return cluster;
  }

  /** A write that both of the living have to agree on; they may have to elect a leader first. */
  put(key: string): void {
    for (let attempt = 1; ; attempt += 1) {
      try {
        assert.match(etcdctl(this.trio.endpoints.slice(0, 2), ['put', key, 'x'], etcdBinaries(this.minor)), /OK/);
        return;
      } catch (error) {
        if (attempt === ATTEMPTS) throw error;
      }
    }
  }
}

type Answer<T> = Ran & { envelope: Envelope<T> };

describe('a recovery beside living members', function () {
  this.timeout(180_000);
  before(function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
  });

  for (const minor of ['3.4', '3.5'] as const)
    it(`etcd ${minor}: two of three serve, so nothing is changed in place, and they go on taking writes`, async () => {
      const cluster = await TwoOfThree.start(minor);
      const recover = <T>(...words: string[]): Answer<T> =>
        runJson<T>(['recover', ...words], { cwd: cluster.trio.root, members: 'own' });
      try {
        const before = treeFingerprint(path.join(cluster.trio.root, 'n3'), 'bytes');
        const planned = recover<RecoveryPlan>('plan', 'n3');
        assert.equal(planned.code, 0, planned.stderr);
        const { clusterId, members } = planned.envelope.data.cluster;
        const confirm = ['--execute', '--confirm', clusterId ?? ''];

        const preview = recover<ApplyReport>('apply');
        assert.deepEqual(
          [preview.code, preview.envelope.data.refusals.map((refusal) => refusal.rule)],
          [4, ['others-alive']],
        );
        assert.match(
          preview.envelope.data.refusals[0]?.message ?? '',
          /^others-alive: n1 and n2 are alive, a majority of the 3 voters/,
        );
        const applied = recover<ApplyReport>('apply', ...confirm);
        assert.deepEqual([applied.code, applied.envelope.error?.code], [4, 'REFUSED']);
        assert.match(applied.envelope.error?.message ?? '', /^others-alive: n1 and n2 are alive/);
        assert.equal(recover('apply', '--override', 'others-alive', ...confirm).code, 2, 'it cannot be lifted');
        const bootstrapped = recover<BootstrapReport>('bootstrap', 'n3', '--case', 'other', ...confirm);
        assert.equal(bootstrapped.code, 4, bootstrapped.stdout);
        assert.match(bootstrapped.envelope.error?.message ?? '', /^others-alive/);
        assert.deepEqual(treeFingerprint(path.join(cluster.trio.root, 'n3'), 'bytes'), before);
        assert.ok(!fs.existsSync(path.join(cluster.trio.root, 'n3.ri')), 'nothing was begun');
        cluster.put('still');

        // Where the ports for members are closed, those for clients tell as well.
        const byClients = await askOthersWith({ tls: null, user: null, token: null, endpoints: [] })({
          store: 'etcd',
          product: 'etcd',
          clusterId,
          voters: members.map(({ id, name }) => ({
            id,
            name,
            addresses: [],
            clientAddresses: [cluster.trio.endpoints[Number(name?.slice(1)) - 1] ?? ''],
          })),
          timeoutMs: 2000,
        });
        const lives = byClients.filter((byClient) => byClient.life === 'lives').map((byClient) => byClient.id);
        assert.deepEqual(
          lives,
          members.filter((member) => member.name !== 'n3').map((member) => member.id),
        );

        const elsewhere = recover<ApplyReport>('apply', '--into', 'elsewhere', ...confirm);
        assert.deepEqual([elsewhere.code, elsewhere.envelope.data.state], [0, 'applied'], elsewhere.stdout);
        cluster.put('and still');

        // One that lives is no majority: it is reported, and the operator decides.
        await cluster.trio.kill('n2');
        const alone = recover<ApplyReport>('apply');
        const line = alone.envelope.data.checks.find((check) => check.name === 'others');
        assert.deepEqual([alone.code, line?.ok], [0, null], alone.stdout);
        assert.match(line?.detail ?? '', /^n1 is alive, 1 of 3 voters and no majority/);
      } finally {
        await cluster.trio.end();
      }
    });

  it('embedded engine: two of three serve, and they go on taking writes', async () => {
    const lab = await TestLab.up(3);
    try {
      await lab.order({ kind: 'kill', ids: ['n3'], signal: 'SIGKILL' });
      await lab.leader();
      const dir = labPaths.data(lab.dir, 'n3');
      const before = treeFingerprint(dir, 'bytes');
      const recover = <T>(...words: string[]): Answer<T> =>
        runJson<T>(['recover', ...words], { cwd: lab.root, members: 'own' });
      const planned = recover('plan', dir);
      assert.equal(planned.code, 0, planned.stdout);
      const applied = recover<ApplyReport>('apply', '--execute');
      assert.equal(applied.code, 4, applied.stdout);
      assert.match(applied.envelope.error?.message ?? '', /^others-alive: n1 and n2 are alive/);
      const bootstrapped = recover<BootstrapReport>('bootstrap', dir, '--case', 'other', '--execute');
      assert.match(bootstrapped.envelope.error?.message ?? '', /^others-alive: n1 and n2 are alive/);
      assert.deepEqual(treeFingerprint(dir, 'bytes'), before);
      const put = runJson(['kv', 'put', 'k', 'v', '--lab', lab.dir]);
      assert.equal(put.code, 0, put.stdout);
    } finally {
      await lab.end();
    }
  });

  it('Consul: its Raft port alone names no cluster, its HTTP API names the servers that live', async function () {
    const found = consulBinary();
    if ('missing' in found) return skipWithout(this, found.missing);
    const dataDir = temporaryDirectory('raft-inspector-alive-');
    const [id, ports] = ['0f0e0d0c-1111-4222-8333-444455556666', await consulPorts()];
    const server = await startConsul(found.binary, { dataDir, name: 'c2', id, ports });
    try {
      const ask = (endpoints: string[]): Promise<readonly VoterAnswer[]> =>
        askOthersWith({ tls: null, token: null, user: null, endpoints })({
          store: 'raft-boltdb',
          product: 'consul',
          clusterId: null,
          voters: [{ id, name: 'c2', addresses: [`127.0.0.1:${ports.server}`], clientAddresses: [] }],
          timeoutMs: 2000,
        });
      assert.deepEqual(
        (await ask([])).map((answer) => answer.life),
        ['unidentified'],
      );
      assert.deepEqual(
        (await ask([`127.0.0.1:${ports.http}`])).map((answer) => answer.life),
        ['lives'],
      );
    } finally {
      await server.stop();
      fs.rmSync(dataDir, { recursive: true, force: true });
    }
  });
});
