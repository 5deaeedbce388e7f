// One object comes back by one command while clients write, from a laptop that has no server's program.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { pause } from '../helpers/pause.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { readLedger, startClient } from './backup-helpers.ts';
import { LAPTOP, useBed, waitFor } from './bed/bed.ts';
import { callApi } from './bed/products/hashicorp.ts';
import { UNSEAL_KEY_FILE } from './bed/products/vault.ts';
import { firewallMissing } from './cut-helpers.ts';
import { backUpWithLease } from './outside-backend.ts';

const UNSEAL = `#!/bin/sh
printf '{"key": "%s"}' "$(cat ${UNSEAL_KEY_FILE})" | curl -sf -X PUT -d @- "$VAULT_ADDR/v1/sys/unseal"
`;
/** The laptop sees this file too, so the text is not in it. */
const SECRET = randomUUID();
const [OLD, NEW] = [{ password: `${SECRET}-old` }, { password: `${SECRET}-new` }];

function useBackedUp(product) {
  const bed = useBed({ product, customize: (disk, n) => n === LAPTOP && disk.removePrograms([product]) });
  let shipper, writer;
  before(async () => {
    shipper = bed().spawnCli(['snapshot', 'follow', ...bed().hostFlags(), '--repo', 'repo', '--timeout', '20m']);
    await shipper.waitForOutput(/"snapshot"/);
    writer = startClient(bed(), 'write', { perSecond: 10 });
  });
  after(() => Promise.all([shipper?.kill(), writer?.kill()]));

  async function type(line) {
    const { code, stdout, stderr } = await bed().laptop(`${line} 2>&1`);
    assert.equal(code, 0, `${line}\n${stdout}${stderr}`);
    assert.ok(!stdout.includes(SECRET));
    return stdout;
  }
  return {
    bed,
    type,
    call: (route, body) => callApi(bed(), 1, route, body),
    restore: (words) => type(`raft-inspector kv restore ${words} --repo repo ${bed().hostFlags().join(' ')}`),
    undo: (screen) => type(`${/to undo +(.*)/.exec(screen)[1]} --execute`),
    /** A time between the writes before and after this call, which a distance in seconds can name too. */
    async moment() {
      await pause(2500);
      const time = new Date().toISOString();
      await pause(100);
      return time;
    },
    async shipped() {
      const sinceMs = Date.now();
      const read = async () => JSON.parse((await bed().cli(['snapshot', 'list', '--repo', 'repo', '--json'])).stdout);
      const isComplete = async () => Date.parse((await read()).data.protection.completeAt) > sinceMs;
      await waitFor('a complete backup', isComplete, 60_000, 500);
    },
    async assertUnharmed() {
      await writer.kill();
      const { stdout } = await startClient(bed(), 'list').ended;
      const ledger = readLedger(writer);
      assert.ok(ledger.length > 20);
      assert.deepEqual(
        ledger.filter(({ key }) => !JSON.parse(stdout).includes(key)),
        [],
      );
      await bed().waitHealthy();
      assert.deepEqual(await bed().findText(LAPTOP, SECRET), []);
    },
  };
}

describe('kv restore of Vault on hosts', function () {
  this.timeout(400_000);
  before(function () {
    skipWithout(this, firewallMissing());
  });
  const { bed, call, type, restore, undo, moment, shipped, assertUnharmed } = useBackedUp('vault');
  const read = (name) =>
    call(`kv/data/shop/${name}`).then(
      ({ data }) => data.data,
      (error) => (assert.match(error.message, /404/), null),
    );
  let point, readPackets;

  before(async () => {
    await bed().laptop('cat >unseal.sh && chmod +x unseal.sh', { input: UNSEAL });
    await call('sys/mounts/kv', { type: 'kv', options: { version: '2' } });
    for (const name of ['deleted', 'destroyed', 'overwritten'])
      await waitFor('the mount', () => call(`kv/data/shop/${name}`, { data: OLD }));
    readPackets = await backUpWithLease(bed(), async () => (point = await moment()));
    await call('kv/delete/shop/deleted', { versions: [1] });
    await call('kv/destroy/shop/destroyed', { versions: [1] });
    await call('kv/data/shop/overwritten', { data: NEW });
    await shipped();
  });

  it('brings back a deleted, a destroyed and an overwritten secret, and its copy reaches nothing', async () => {
    const select = (name, before) => `--prefix kv/shop/${name} --before '${before}' --unseal-command ./unseal.sh`;
    const preview = await restore(select('deleted', `${Math.ceil((Date.now() - Date.parse(point)) / 1000) + 1}s ago`));
    const next = /^Next: (.*)/m.exec(preview)[1];
    assert.match(next, /--before 20\S+Z /);
    const confirm = (await call('sys/health?standbyok=true')).cluster_id;
    const screens = [
      await type(next),
      await restore(`${select('destroyed', point)} --execute`),
      await restore(`${select('overwritten', point)} --overwrite --execute --confirm ${confirm}`),
    ];
    const readAll = () => Promise.all(['deleted', 'destroyed', 'overwritten'].map(read));
    assert.deepEqual(await readAll(), [OLD, OLD, OLD]);
    for (const screen of screens) await undo(screen);
    assert.deepEqual(await readAll(), [null, null, NEW]);
    assert.equal(await readPackets(), 0);
    await assertUnharmed();
  });
});

describe('kv restore of Nomad on hosts', function () {
  this.timeout(400_000);
  const { bed, call, restore, undo, moment, shipped, assertUnharmed } = useBackedUp('nomad');
  const tls = '--cacert "$NOMAD_CACERT" --cert "$NOMAD_CLIENT_CERT" --key "$NOMAD_CLIENT_KEY"';
  const remove = (route) =>
    bed().client([
      'sh',
      '-c',
      `curl -sf ${tls} -H "X-Nomad-Token: $NOMAD_TOKEN" -X DELETE '${bed().endpoint(1)}/v1/${route}'`,
    ]);
  const count = async () => [(await call('vars?namespace=shop')).length, (await call('jobs?namespace=shop')).length];

  it('brings back a variable and a purged job', async () => {
    await call('namespace/shop', { Name: 'shop' });
    await waitFor('the keyring', () => call('var/db?namespace=shop', { Items: NEW }));
    const Tasks = [{ Name: 'run', Driver: 'exec', Config: { command: '/bin/true' } }];
    await call('jobs', { Job: { ID: 'web', Namespace: 'shop', TaskGroups: [{ Name: 'app', Count: 3, Tasks }] } });
    const point = await moment();
    await remove('var/db?namespace=shop');
    await remove('job/web?namespace=shop&purge=true');
    await shipped();
    assert.deepEqual(await count(), [0, 0]);

    const variable = await restore(`--prefix db --before ${point} --execute`);
    const job = await restore(`--job web --before ${point} --execute`);
    assert.match(job, /the job shop\/web will be scheduled/);
    assert.deepEqual((await call('var/db?namespace=shop')).Items, NEW);
    assert.equal((await call('job/web?namespace=shop')).TaskGroups[0].Count, 3);
    for (const screen of [variable, job]) await undo(screen);
    assert.deepEqual(await count(), [0, 0]);
    await assertUnharmed();
  });
});
