// Settings and versions that get in the way of a joining server.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from '../../helpers/cli.ts';
import { type Bed, useBed, waitFor } from '../bed/bed.ts';
import { etcdInstaller } from '../bed/products/etcd.ts';
import { callApi } from '../bed/products/hashicorp.ts';
import { ownFlags, recover, run } from '../recover-product.ts';

const WRITTEN = { key: 'value' };

async function assertSurvivesRestart(bed: Bed, hosts: readonly number[]): Promise<void> {
  for (const n of hosts) {
    await bed.restart(n);
    await bed.waitHealthy();
    assert.deepEqual(await bed.readAll(n), WRITTEN);
  }
}

/** Leaves only host 3, and changes the settings of the two new machines. */
async function loseTwo(bed: Bed, edit = ':'): Promise<void> {
  await bed.put('key', 'value', 3);
  await bed.waitHealthy();
  await Promise.all([1, 2].map((n) => bed.wipe(n).then(() => bed.root(n, edit))));
}

describe('joining hosts', function () {
  this.timeout(600_000);

  describe('etcd 3.3, which has no learners', () => {
    const bed = useBed({ product: etcdInstaller('3.3'), supervisor: 'scripts', electionMs: 500 });

    it('drops a leftover force-new-cluster, and continues when a new voter did not start and there is no leader', async () => {
      await loseTwo(bed(), 'mv /etc/etcd/member.key /etc/etcd/away.key');
      for (const n of bed().members) await bed().root(n, 'echo ETCD_FORCE_NEW_CLUSTER=true >>/etc/default/etcd');
      const { confirm } = await run(bed());
      const words = ['recover', 'run', ...bed().hostFlags(), '--execute', '--confirm', confirm];
      assert.match((await bed().cli(words)).stderr, /member\.key/);
      for (const n of [1, 2]) await bed().root(n, 'mv /etc/etcd/away.key /etc/etcd/member.key');
      const { code, stderr } = await bed().cli(words);
      assert.equal(code, 0, stderr);
      await assertSurvivesRestart(bed(), bed().members);
    });
  });

  describe('Consul', () => {
    const bed = useBed({ product: 'consul' });

    it('joins servers that would found a cluster, know only a dead host, and leave when they stop', async () => {
      await loseTwo(
        bed(),
        `cd /etc/consul.d; sed -i 's/bootstrap_expect = 3/bootstrap_expect = 1\\nleave_on_terminate = true/' server.hcl
        sed -i 's/^retry_join.*/retry_join = ["10.77.0.99"]/' consul.hcl`,
      );
      await recover(bed(), 'recover');
      await assertSurvivesRestart(bed(), [1]);
    });

    it('lists a replaced server in the catalog under its new id', async () => {
      await bed().wipe(3);
      await recover(bed(), 'replace');
      const id = await bed().root(3, 'cat /opt/consul/data/node-id');
      const nodes = (): Promise<string> =>
        bed().client(['consul', 'catalog', 'nodes', '-detailed'], { env: { CONSUL_HTTP_ADDR: bed().endpoint(1) } });
      await waitFor('the new id in the catalog', async () => (await nodes()).includes(id), 120_000, 2000);
    });
  });

  describe('Nomad', () => {
    const bed = useBed({ product: 'nomad', spares: 1 });

    it('joins servers that would found a cluster together, and know nobody', async () => {
      await loseTwo(
        bed(),
        `sed -i '/server_join/,/  }/d; s/bootstrap_expect = 3/bootstrap_expect = 2/' /etc/nomad.d/server.hcl`,
      );
      await recover(bed(), 'recover');
      await assertSurvivesRestart(bed(), [1]);
    });

    it('moves the running leader to another host with member replace, and its leadership first', async () => {
      const led = await bed().cli(['leader', 'stepdown', '--to', 'nomad-3.global', ...bed().hostFlags(), '--execute']);
      assert.equal(led.code, 0, led.stdout + led.stderr);
      await bed().waitHealthy();
      const words = ['member', 'replace', 'nomad-3', 'nomad-4', ...bed().hostFlags([1, 2, 3, 4])];
      const { code, stdout, stderr } = await bed().cli([...words, '--execute', '--confirm', 'global']);
      assert.equal(code, 0, stdout + stderr);
      await bed().waitHealthy([1, 2, 4]);
      assert.match(await bed().log(3, 100), /operator: transferred leadership: from_peer_addr=[^]*Stopping nomad/);
    });
  });

  describe('Vault', () => {
    const bed = useBed({ product: 'vault' });

    it('joins nodes without retry_join and node_id, and continues after a failed unseal', async () => {
      const [, policy] =
        /```hcl\n([^`]*)/.exec(fs.readFileSync(path.join(ROOT, 'docs/guide/3-recover.md'), 'utf8')) ?? [];
      await callApi(bed(), 3, 'sys/policy/recover', { policy });
      const made = await callApi<{ auth: { client_token: string } }>(bed(), 3, 'auth/token/create', {
        policies: ['recover'],
      });
      const narrow = { env: { VAULT_TOKEN: made.auth.client_token } };
      await loseTwo(bed(), `sed -i '/retry_join/,/  }/d; /node_id/d' /etc/vault.d/vault.hcl`);
      const { confirm } = await run(bed());
      const words = ['recover', 'run', ...bed().hostFlags(), '--execute', '--confirm', confirm];
      const [flag = '', unseal] = ownFlags(bed());
      const failed = await bed().cli(
        [...words, flag, `echo key-in-output; [ $RAFT_INSPECTOR_HOST = vault-3 ] && ${unseal}`],
        narrow,
      );
      assert.match(failed.stderr, /--unseal-command failed with exit code 1 for vault-1/);
      assert.doesNotMatch(failed.stdout + failed.stderr, /key-in-output/);
      const { code, stderr } = await bed().cli([...words, ...ownFlags(bed())], narrow);
      assert.equal(code, 0, stderr);
      await bed().waitHealthy();
      assert.deepEqual(await bed().readAll(1), WRITTEN);
    });
  });

  describe('the embedded engine', () => {
    const bed = useBed({ product: 'native' });

    it('replaces a member in its place under the id that the operator chose', async () => {
      await bed().put('key', 'value');
      await bed().wipe(3);
      const words = ['member', 'replace', 'native-3', 'spare', `${bed().address(3)}:7000`, ...bed().hostFlags()];
      const preview = await bed().cli([...words, '--json']);
      assert.equal(preview.code, 0, preview.stderr);
      assert.match(preview.stdout, /gets the id spare, and has no certificate for it/);
      const refused = await bed().cli([...words, '--execute', '--confirm', 'staging']);
      assert.equal(refused.code, 2, refused.stderr);
      assert.match((await run(bed())).summary, /with 2 of 3 voters/);
      const { code, stdout, stderr } = await bed().cli([
        ...words,
        ...ownFlags(bed()),
        '--execute',
        '--confirm',
        'staging',
      ]);
      assert.equal(code, 0, stdout + stderr);
      await assertSurvivesRestart(bed(), [3]);
    });
  });
});
