import assert from 'node:assert/strict';
import fs from 'node:fs';
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import type { DrillRecord } from '../../src/engine/model/drill-record.ts';
import { sleep } from '../../src/engine/system/wait.ts';
import type { Envelope } from '../helpers/cli.ts';
import { DrillRuns } from '../helpers/drill-runs.ts';
import { hashicorpBinary, HashicorpServers } from '../helpers/hashicorp-servers.ts';
import { skipWithout } from '../helpers/skip-without.ts';

/** How long the operator takes to unseal the restarted node. */
const SEALED_MS = 15_000;

describe("live: a drill on the operator's own Vault", function () {
  this.timeout(300_000);
  const drills = new DrillRuns();
  let servers: HashicorpServers | undefined;
  let agent: http.Server | undefined;
  after(async () => {
    agent?.close();
    await servers?.end();
    if (drills.root !== '') drills.end();
  });

  it('counts the service of the new leader while the old one is sealed', async function () {
    const found = hashicorpBinary('vault');
    if ('missing' in found) return skipWithout(this, found.missing);
    drills.start();
    const vault = (servers = await HashicorpServers.start('vault', found.binary));
    const sealed = { fromMs: 0, toMs: 0 };
    const start = async (at: number): Promise<void> => {
      await vault.run(at);
      sealed.fromMs = Date.now();
      await sleep(SEALED_MS);
      sealed.toMs = Date.now();
      await vault.unseal(at);
    };
    // A stand-in for ssh and systemctl.
    const listening = (agent = http.createServer((request, response) => {
      const [, what, number] = /^\/(\w+)\/s(\d)$/.exec(request.url ?? '') ?? [];
      const at = Number(number) - 1;
      void Promise.resolve(what === 'stop' ? vault.server(at)?.stop() : start(at)).finally(() => response.end());
    }));
    await new Promise<void>((resolve) => listening.listen(0, '127.0.0.1', resolve));
    const hook = (what: string): string =>
      `node -e "fetch('http://127.0.0.1:${(listening.address() as AddressInfo).port}/${what}/'+process.env.RAFT_INSPECTOR_MEMBER)"`;
    const load = 'load: {rate: 20, minRate: 1}\nobjectives: {rtoMs: 600000, electionMs: 600000}';
    fs.writeFileSync(path.join(drills.root, 'drill.yaml'), `scenario: leader-stop\n${load}\n`);
    drills.env['VAULT_TOKEN'] = vault.token ?? '';
    const { cluster_id: clusterId } = await vault.call(0, '/v1/sys/seal-status');

    const { stdout, stderr } = await drills.cli([
      ...['drill', 'run', 'drill.yaml', '--endpoint', vault.endpoints.join(','), '--confirm', String(clusterId)],
      ...['--hook-stop', hook('stop'), '--hook-start', hook('start'), '--override', 'no-lock', '--json'],
    ]);
    const { data, exit } = JSON.parse(stdout) as Envelope<DrillRecord>;
    assert.deepEqual([exit.code, data?.problem], [0, null], stderr);
    console.error(`      RTO ${data.rtoMs} ms  leader change ${data.electionMs} ms`);
    const zeroMs = Date.parse(data.timeline.zeroAt);
    const meanwhile = data.timeline.writes.filter(
      ({ atMs }) => zeroMs + atMs > sealed.fromMs && zeroMs + atMs + data.timeline.bucketMs < sealed.toMs,
    );
    const total = (name: 'acknowledged' | 'failed'): number => meanwhile.reduce((sum, bucket) => sum + bucket[name], 0);
    assert.ok(total('acknowledged') > total('failed'), `${total('acknowledged')} answered, ${total('failed')} failed`);
    assert.deepEqual([data.rpo.acknowledged, data.rpo.lost], [0, null], 'nothing was written');
  });
});
