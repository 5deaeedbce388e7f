// Repairs that end only when the cluster serves its clients again, and stays that way.
import assert from 'node:assert/strict';
import type { DoctorReport } from '../../../src/engine/workflows/doctor/cluster/examine.ts';
import { type Bed, useBed, waitFor } from '../bed/bed.ts';
import { callApi, keepFailedServers } from '../bed/products/hashicorp.ts';
import { recover } from '../recover-product.ts';
import { recoverRun, writeKeys } from '../run-helpers.ts';
import { BREAKAGES, makeFollower, onHost } from '../troubles/breakages.ts';
import { doctor, type } from '../troubles/follow-doctor.ts';

const oneLine = (text: string): string => text.replaceAll(/\s+/g, ' ');

describe('an etcd cluster with a fourth member', function () {
  this.timeout(600_000);
  const bed = useBed({ product: 'etcd', hosts: 4, electionMs: 2000 });

  it('is led from doctor to the removal of that member once it is dead', async () => {
    await bed().powerOff(4);
    await bed().put('after', 'the election', 1);
    const { data, next, said } = await doctor(bed());
    assert.equal(data.diagnosis?.cause, 'host-unreachable', said);
    for (const hosts of [[1, 2, 3], bed().members]) {
      const preview = await recoverRun(bed(), [], hosts);
      assert.deepEqual(preview.next, ['raft-inspector member remove etcd-4 --host etcd-1,etcd-2,etcd-3'], preview.said);
    }
    assert.deepEqual(next, ['raft-inspector member remove etcd-4 --host etcd-1,etcd-2,etcd-3']);
    await type(bed(), next[0]!);
    await bed().waitHealthy([1, 2, 3]);
  });
});

describe('an etcd cluster whose history has filled the quota', function () {
  this.timeout(600_000);
  const bed = useBed({ product: 'etcd', hosts: 3, electionMs: 2000 });

  it('is told to compact regularly, which then keeps the history short', async () => {
    await BREAKAGES.find(({ cause }) => cause === 'quota-full')!.make(bed());
    const { stdout, stderr, code } = await bed().laptop(`${(await doctor(bed())).next[0]} --json`);
    assert.equal(code, 0, stdout + stderr);
    const { state, checks } = (JSON.parse(stdout) as { data: DoctorReport }).data;
    assert.equal(state, 'done');
    assert.match(checks.find(({ name }) => name === 'compaction')?.fix ?? '', /auto-compaction-retention/);

    for (const n of bed().members) {
      await onHost(bed(), 'echo ETCD_AUTO_COMPACTION_RETENTION=2s >>$settings; systemctl restart $unit', n);
      await bed().waitHealthy();
    }
    await writeKeys(bed(), 'later', 1);
    const etcdctl = `etcdctl --endpoints ${bed().endpoint(1)} get later-1`;
    const revision = /"ModRevision" : (\d+)/.exec((await bed().laptop(`${etcdctl} -w fields`)).stdout)![1];
    const readOld = () => bed().laptop(`${etcdctl} --rev ${revision}`);
    await waitFor('a compaction', async () => (await readOld()).stderr.includes('has been compacted'));
  });
});

describe('a Consul follower that runs on a full disk', function () {
  this.timeout(600_000);
  const bed = useBed({ product: 'consul', electionMs: 2000 });

  it('is not offered a start, and catches up once there is space', async () => {
    await keepFailedServers(bed());
    await makeFollower(bed());
    await onHost(bed(), 'fallocate -l $(df -B1 --output=avail $data | tail -n 1) $data/filler');
    for (let at = 0; at < 8; at++) await bed().put(`large-${at}`, 'x'.repeat(100_000), 1);
    await waitFor('the refusal', async () => {
      const { code, said } = await recoverRun(bed());
      assert.deepEqual([code, /consul-3 cannot be written: the file system .* is full/.test(said)], [4, true], said);
    });
    await onHost(bed(), 'rm $data/filler');
    await bed().waitHealthy();
  });
});

describe('a Vault that has lost its majority', function () {
  this.timeout(600_000);
  const bed = useBed({ product: 'vault', electionMs: 2000 });

  it('counts the voters that were not named, and says after an undo that it is sealed', async () => {
    await writeKeys(bed(), 'kept', 3);
    await Promise.all([1, 2].map((n) => bed().wipe(n)));
    await waitFor('the lost majority', async () => {
      const { data, said } = await doctor(bed(), bed().hostFlags([3]));
      assert.equal(data.diagnosis?.cause, 'majority-lost', said);
      assert.match(
        data.checks.find(({ name }) => name === 'majority')!.detail,
        /^1 of the 3 voters .* 2 were not named/,
      );
    });
    const { confirm } = await recover(bed(), 'recover');
    const undo = ['recover', 'undo', '--override', 'data-moved-on'];
    assert.match(oneLine((await bed().cli(undo)).stdout), /Sealed vault-3 will start sealed/);
    assert.match(
      oneLine((await bed().cli([...undo, '--execute', '--confirm', confirm])).stdout),
      /vault-3 started sealed/,
    );
    await waitFor('its answer', async () => (await callApi<{ sealed: boolean }>(bed(), 3, 'sys/seal-status')).sealed);
  });
});

/** A development server on the spare host, with a key that seals the others. */
async function startKeyService(bed: Bed): Promise<string> {
  const address = `${bed.address(4)}:8100`;
  const flags = `-dev -dev-no-store-token -dev-root-token-id=keys -dev-listen-address=${address}`;
  await bed.root(4, `systemd-run --unit=keys /usr/bin/vault server ${flags}`);
  const vault = `VAULT_ADDR=http://${address} VAULT_TOKEN=keys vault`;
  await waitFor('the key service', () => bed.root(4, `${vault} secrets enable transit`));
  await bed.root(4, `${vault} write -f transit/keys/seal`);
  const lines = [`address = "http://${address}"`, 'token = "keys"', 'key_name = "seal"', 'mount_path = "transit"'];
  return ['seal "transit" {', ...lines, 'disable_renewal = "true"', '}'].join('\n');
}

describe('a Vault with auto-unseal', function () {
  this.timeout(600_000);
  const bed = useBed({ product: 'vault', spares: 1, electionMs: 2000 });
  // The evidence may quote Vault's own line about "stored unseal keys", which is not advice.
  const KEYS = /unseal it|unseal the|operator unseal|(?<!stored )unseal keys/i;
  const port = (verb: string) => bed().root(3, `ip rule ${verb} priority 9 ipproto tcp sport 8201 blackhole`);

  before(async () => {
    const seal = await startKeyService(bed());
    for (const n of bed().members) {
      await bed().stopService(n);
      await onHost(bed(), `find $data -mindepth 1 -delete; echo '${seal}' >>$settings/vault.hcl`, n);
    }
    await bed().root(1, 'systemctl start vault');
    const shares = { recovery_shares: 1, recovery_threshold: 1 };
    bed().keepSecret('token', (await callApi<{ root_token: string }>(bed(), 1, 'sys/init', shares)).root_token);
    const autopilot = { server_stabilization_time: '2s' };
    await waitFor('a leader', () => callApi(bed(), 1, 'sys/storage/raft/autopilot/configuration', autopilot));
    await bed().root(2, 'systemctl start vault');
    await bed().waitHealthy([1, 2]);
  });

  it('is cut off, and not sealed, while its cluster port is closed', async () => {
    await port('add');
    await bed().root(3, 'systemctl start vault');
    await waitFor('its request to join', async () => /8201: i\/o timeout/.test(await bed().log(1)));
    const { data, said } = await doctor(bed());
    assert.deepEqual([data.diagnosis?.cause, data.diagnosis?.servers], ['cut-off', ['vault-3']], said);
    assert.doesNotMatch(JSON.stringify(data), KEYS);
    await port('del');
    await bed().waitHealthy();
  });

  it('is told to restart, and not to enter keys, after it was sealed by hand', async () => {
    await bed().client(['vault', 'operator', 'seal'], { env: { VAULT_ADDR: bed().endpoint(1) } });
    await waitFor('another leader', () => callApi(bed(), 2, 'sys/mounts'));
    for (const flags of [
      bed().hostFlags(),
      [
        '--endpoint',
        bed()
          .members.map((n) => bed().endpoint(n))
          .join(),
      ],
    ]) {
      const { data, next, said } = await doctor(bed(), flags);
      assert.deepEqual([data.diagnosis?.cause, data.diagnosis?.isReasonUnknown], ['sealed', true], said);
      assert.match(data.diagnosis!.repair, /auto-unseal.*restart it/);
      assert.doesNotMatch(JSON.stringify([data, next]), KEYS);
    }
    await bed().root(1, 'systemctl restart vault');
    await bed().waitHealthy();
  });

  it('quotes the whole answer of a key service that refuses its token', async () => {
    await onHost(bed(), `sed -i '/^token/s/keys/stale/' $settings/vault.hcl; systemctl restart $unit || :`);
    const { data, said } = await doctor(bed());
    assert.equal(data.diagnosis?.cause, 'seal-unavailable', said);
    assert.match(data.diagnosis.evidence.join(), /Error making API request.*URL: PUT.*Code: 403.*invalid token/);
    await onHost(
      bed(),
      `sed -i '/^token/s/stale/keys/' $settings/vault.hcl; systemctl reset-failed; systemctl restart $unit`,
    );
    await bed().waitHealthy();
  });
});
