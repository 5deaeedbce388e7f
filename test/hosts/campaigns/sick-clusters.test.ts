// Clusters that are sick and not dead. The operator types `doctor`, and then what it prints.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { type Bed, useBed, waitFor } from '../bed/bed.ts';
import { callApi, keepFailedServers } from '../bed/products/hashicorp.ts';
import { makeFollower, onHost } from '../troubles/breakages.ts';
import { doctor, type } from '../troubles/follow-doctor.ts';

async function recover(bed: Bed, ...flags: string[]) {
  const { stdout, stderr } = await bed.cli(['recover', 'run', ...bed.hostFlags(), ...flags, '--json']);
  return { ...JSON.parse(stdout), said: stdout + stderr };
}

function untilDiagnosed(bed: Bed, cause: string, cluster?: string[]) {
  const check = async () => {
    const answer = await doctor(bed, cluster);
    assert.equal(answer.data?.diagnosis?.cause, cause, answer.said);
    return answer;
  };
  return waitFor(cause, check, 120_000);
}

describe('a follower of Consul on a slow link', function () {
  this.timeout(500_000);
  const bed = useBed({ product: 'consul', electionMs: 2000 });
  const keepEntries = async (count: number, hosts: number[]): Promise<void> => {
    const settings = `raft_trailing_logs = ${count}\nraft_snapshot_threshold = 10\nraft_snapshot_interval = "5s"`;
    for (const n of hosts) {
      await onHost(bed(), `echo '${settings}' >$settings/raft.hcl`, n);
      await bed().restart(n);
      await bed().waitHealthy();
    }
  };

  it('installs snapshots for ever, which is named and not waited for', async () => {
    await keepFailedServers(bed());
    await keepEntries(5, [1, 2, 3]);
    await makeFollower(bed());
    await bed().stopService(3);
    for (let key = 0; key < 10; key += 1) await bed().put(`big/${key}`, randomBytes(375_000).toString('base64'), 1);
    await onHost(
      bed(),
      `nft 'add table ip slow; add chain ip slow in { type filter hook input priority 0; }; add rule ip slow in tcp dport 8300 limit rate over 300 kbytes/second drop'`,
    );
    const tls = '--cacert pki/ca.crt --cert pki/client.crt --key pki/client.key';
    const put = `curl -s ${tls} -H 'Authorization: Bearer ${bed().secret('token')}' --rate 20/s -X PUT -d v '${bed().endpoint(1)}/v1/kv/k?flags=[1-8000]'`;
    bed().spawnOnLaptop(['sh', '-c', `timeout 400 ${put} >/dev/null`]);
    await waitFor('a snapshot', () => onHost(bed(), 'ls $data/raft/snapshots/*/meta.json', 1));
    await bed().startService(3);
    const installs = async () => (await bed().log(3, 5000)).split('Installed remote snapshot').length - 1;
    await waitFor('three installs', async () => (await installs()) >= 3, 200_000, 2000);

    const { data, next } = await untilDiagnosed(bed(), 'snapshot-loop');
    assert.deepEqual([data.diagnosis.servers, next], [['consul-3'], []]);
    assert.match(data.diagnosis.repair, /raft_trailing_logs/);
    const preview = await recover(bed());
    assert.deepEqual(
      preview.data.hosts.map(({ action }) => action),
      ['keep', 'keep', 'wait'],
      preview.said,
    );
    const run = await recover(bed(), '--execute');
    assert.match(run.error?.message, /consul-3 is not catching up: its lag has grown/, run.said);

    // The leader is restarted last, so that the two others are a majority without the follower.
    for (const n of [1, 2]) {
      await onHost(bed(), `sed -i 's/logs = 5/logs = 10000/' $settings/raft.hcl; systemctl restart $unit`, n);
      await bed().put('after', 'restart', n);
    }
    await bed().waitHealthy(undefined, 150_000);
    assert.equal((await doctor(bed())).data.diagnosis, null);
  });
});

describe('five voters of Nomad, of which two are gone for good', function () {
  this.timeout(400_000);
  const bed = useBed({ product: 'nomad', hosts: 5, electionMs: 2000 });

  it('are removed one at a time by the printed commands', async () => {
    await keepFailedServers(bed());
    for (const n of [4, 5]) await bed().powerOff(n);
    const { data, next } = await waitFor(
      'two removals',
      async () => {
        const answer = await doctor(bed());
        assert.equal(answer.next.length, 2, answer.said);
        return answer;
      },
      150_000,
    );
    const removals = [4, 5].map((n) => `raft-inspector member remove nomad-${n}.global --host nomad-1,nomad-2,nomad-3`);
    assert.deepEqual(next, removals);
    assert.deepEqual((await doctor(bed(), bed().hostFlags([1, 2, 3]))).next.slice(1), removals);
    assert.deepEqual((await recover(bed())).next, removals);
    assert.deepEqual((await recover(bed(), '--target-members', '4')).next, removals.slice(0, 1));
    assert.match((await recover(bed(), '--target-members', '1')).error.message, /fewer than the 3 voters that serve/);
    for (const line of next) await type(bed(), line);
    await bed().waitHealthy([1, 2, 3]);
    const after = await doctor(bed(), bed().hostFlags([1, 2, 3]));
    assert.deepEqual([after.exit.code, after.next], [0, []], after.said);
  });
});

for (const product of ['nomad', 'consul'] as const)
  describe(`a sick ${product}`, function () {
    this.timeout(400_000);
    const bed = useBed({ product, electionMs: 2000 });
    before(() => keepFailedServers(bed()));

    it('does not blame a good token while it has no leader', async () => {
      for (const n of [1, 2, 3]) await bed().stopService(n);
      await onHost(bed(), 'systemctl start --no-block $unit');
      await waitFor('its port', () => callApi(bed(), 3, 'status/peers?stale'));
      for (const cluster of [bed().hostFlags(), ['--endpoint', bed().endpoint(3)]]) {
        const { data, exit, said } = await doctor(bed(), cluster);
        assert.doesNotMatch(said, /not-authorized|credentials-refused/);
      }
      for (const line of (await doctor(bed())).next) await type(bed(), line);
      await bed().waitHealthy();
    });

    it(
      product === 'nomad' ? 'waits for a vote that a new leader gives early' : 'says why a new server has no vote',
      async () => {
        const route = 'operator/autopilot/configuration';
        await callApi(bed(), 1, route, { ...(await callApi<object>(bed(), 1, route)), ServerStabilizationTime: '1h' });
        await makeFollower(bed());
        const run = await recover(bed(), '--replace', bed().name(3));
        const { code, stderr, stdout } = await bed().laptop(run.next[0]);
        // Newer releases of autopilot ignore the delay until they have run for as long.
        if (product === 'nomad') return assert.equal(code, 0, stdout + stderr);
        assert.match(stderr + stdout, /ServerStabilizationTime/);
        const { data, next, said } = await doctor(bed());
        const { detail, fix } = data.checks.find(({ name }) => name === 'learners') ?? assert.fail(said);
        assert.match(detail, /-3.* has caught up, but does not vote: .* 1 h 0 min .*ServerStabilizationTime/);
        const address = `CONSUL_HTTP_ADDR=${bed().endpoint(1)}`;
        await type(bed(), `${address} ${fix.replace(/^.*shorten it: /, '')}`);
        await bed().waitHealthy();
      },
    );
  });
