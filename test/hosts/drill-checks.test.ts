import assert from 'node:assert/strict';
import fs from 'node:fs';
import { LAPTOP, type ProductName, useBed } from './bed/bed.ts';
import { assertPassed, envelopeOf, LENIENT } from './drill-on-bed.ts';
import { ownFlags } from './recover-product.ts';

const DECOY = 'http://127.0.0.1:9379';
/** Writes the key `smoke` with the product's own client. */
const WRITES = {
  etcd: 'etcdctl put smoke done',
  consul: 'consul kv put smoke done',
  nomad: 'nomad var put smoke value=done',
  vault: 'vault write secret/smoke value=done',
  native: 'raft-inspector kv put smoke done',
} as const satisfies Partial<Record<ProductName, string>>;
/** A real cluster of one on the laptop. Where none is named, nothing listens, and a check that went there would fail. */
const DECOYS: Partial<Record<ProductName, { start: string; isUp: string; isUntouched: string }>> = {
  etcd: {
    start: `etcd --data-dir decoy --listen-client-urls ${DECOY} --advertise-client-urls ${DECOY}`,
    isUp: `etcdctl --endpoints ${DECOY} get smoke`,
    isUntouched: `found=$(etcdctl --endpoints ${DECOY} get smoke) && test -z "$found"`,
  },
  consul: {
    start: 'consul agent -dev -http-port 9379',
    isUp: `consul kv put -http-addr ${DECOY} up 1`,
    isUntouched: `consul kv get -http-addr ${DECOY} smoke 2>&1 | grep 'No key exists'`,
  },
};
const ADDRESSES = ['ETCDCTL_ENDPOINTS', 'CONSUL_HTTP_ADDR', 'NOMAD_ADDR', 'VAULT_ADDR', 'VAULT_AGENT_ADDR'];
const SHELL = Object.fromEntries([...ADDRESSES, 'https_proxy', 'http_proxy'].map((name) => [name, DECOY]));

for (const [product, write] of Object.entries(WRITES) as [keyof typeof WRITES, string][])
  describe(`hosts: the checks of a drill on ${product}, from a shell that names another cluster`, function () {
    this.timeout(600_000);
    const bed = useBed({ product });

    if (product === 'native')
      it('are not reached without the key that issues the certificates of new members', async () => {
        const { code, stderr } = await bed().cli(['drill', 'run', 'quorum-loss-3', ...bed().hostFlags()]);
        assert.equal(code, 2, stderr);
        assert.match(stderr, /--ca-key/);
      });

    it('reach the drilled cluster', async () => {
      const decoy = DECOYS[product];
      const plain = { credentials: false };
      if (decoy !== undefined) {
        bed().spawnOnLaptop(['sh', '-c', `exec timeout 600 ${decoy.start}`], plain);
        await bed().laptop(`for n in $(seq 60); do ${decoy.isUp} && break; sleep 1; done`, plain);
      }
      // The advertised addresses lead nowhere from the laptop, as behind a bastion. Only ssh gets through.
      const block = `to 10.77.0.0/24 dport ${bed().endpoint(1).split(':').at(-1)} prohibit`;
      await bed().root(LAPTOP, `ip rule add ${block}`);
      const second =
        product === 'native'
          ? 'raft-inspector member list'
          : `echo "$RAFT_INSPECTOR_ENDPOINTS" | grep -qF ${bed().endpoint(1)}`;
      const file = `scenario: follower-stop\n${LENIENT.replace('electionMs: 900000', 'failureRatePercent: 100')}checks: ${JSON.stringify([write, second])}\n`;
      fs.writeFileSync(bed().laptopPath('drill.yaml'), file, { mode: 0o644 });
      // Without certificates in the shell, those of a host are used.
      const options = { env: SHELL, credentials: product !== 'etcd' && product !== 'native' };
      const words = ['drill', 'run', 'drill.yaml', ...bed().hostFlags(), ...ownFlags(bed()), '--json'];
      const { clusterId } = envelopeOf<{ clusterId: string }>(await bed().cli(words, options)).data;

      const answer = envelopeOf(await bed().cli([...words, '--execute', '--confirm', clusterId], options));
      const own = answer.data?.checks.filter(({ name }) => name.startsWith('own check'));
      assert.deepEqual(
        own?.map(({ ok }) => ok),
        [true, true],
        JSON.stringify(own ?? answer),
      );
      assertPassed(answer);
      await bed().root(LAPTOP, `ip rule del ${block}`);
      assert.equal((await bed().readAll(1))['smoke'], 'done');
      if (decoy !== undefined) assert.equal((await bed().laptop(decoy.isUntouched, plain)).code, 0);
      assert.equal((await bed().laptop('ls -d /tmp/raft-inspector-check-*')).stdout, '');
    });
  });
