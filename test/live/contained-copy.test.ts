import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { withContainedCopy } from '../../src/engine/operations/rehearse/contained-copy.ts';
import { ensureBuilt } from '../helpers/cli.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { until } from '../helpers/lab.ts';
import { startLone } from '../helpers/lone-server.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { isolationMissing } from '../helpers/without-network.ts';

async function call(url, route, token, body) {
  const request = body === undefined ? {} : { method: 'PUT', body: JSON.stringify(body) };
  const reply = await fetch(`${url}/v1/${route}`, { ...request, headers: { Authorization: `Bearer ${token}` } });
  const bytes = Buffer.from(await reply.arrayBuffer());
  assert.ok(reply.ok, `${route}: ${reply.status} ${bytes.toString()}`);
  return bytes;
}

const read = async ({ endpoints, token }, route) => JSON.parse(await call(endpoints[0], route, token ?? ''));

/** Has a real server filled, and keeps its snapshot. No test may leave anything in the scratch directory. */
function useBackup(product, fill) {
  const options = { program: [process.execPath] };
  let root;
  before(async function () {
    const found = hashicorpBinary(product);
    skipWithout(this, found.missing ?? isolationMissing());
    ensureBuilt();
    root = temporaryDirectory('raft-inspector-contained-');
    const scratch = fs.mkdtempSync(path.join(root, 'scratch-'));
    Object.assign(options, { binary: found.binary, file: path.join(root, 'night.snap'), scratch });
    const lone = await startLone(product, found.binary, path.join(root, 's1'), '');
    try {
      fs.writeFileSync(options.file, await fill(lone));
    } finally {
      await lone.server.kill();
    }
  });
  afterEach(() => assert.deepEqual(fs.readdirSync(options.scratch), []));
  after(() => root && fs.rmSync(root, { recursive: true, force: true }));
  return options;
}

describe('live: a contained copy of Vault', function () {
  this.timeout(240_000);
  let key, token;
  const options = useBackup('vault', async (lone) => {
    ({ token, unsealKey: key } = lone);
    await call(lone.url, 'sys/mounts/kv', token, { type: 'kv' });
    await call(lone.url, 'kv/canary', token, { value: 'swordfish' });
    return call(lone.url, 'sys/storage/raft/snapshot', token);
  });
  const unsealed = (given = key) => ({
    ...options,
    unsealCommand: `${options.binary} operator unseal ${given}`,
    token: () => token,
  });

  it('serves a secret, and is gone after its work has failed', async () => {
    const failure = new Error('of the work');
    let url;
    const work = async ({ product, connection, isolation, asOf, snapshot }) => {
      [url] = connection.endpoints;
      assert.deepEqual([product.name, isolation.kind, asOf.index], ['vault', 'namespace', snapshot.index]);
      assert.equal((await read(connection, 'kv/canary')).data.value, 'swordfish');
      throw failure;
    };
    await assert.rejects(withContainedCopy(unsealed(), work), (error) => assert.equal(error, failure) ?? true);
    await assert.rejects(fetch(`${url}/v1/sys/health`));
  });

  it('is refused without keys, with wrong keys, and without its program', async () => {
    const refuses = (given, rule, message) =>
      assert.rejects(withContainedCopy(given, assert.fail), { code: 'REFUSED', rule, message });
    await refuses(options, 'copy-sealed', /only after it has been unsealed/);
    await refuses(unsealed('ab'.repeat(32)), 'copy-sealed', /still sealed, with 0 of 1 key/);
    await refuses({ ...unsealed(), binary: '/none/vault' }, 'no-copy', /\/none\/vault cannot be run here/);
  });
});

describe('live: a contained copy of Nomad', function () {
  this.timeout(240_000);
  let job;
  const options = useBackup('nomad', async ({ url }) => {
    await until('a keyring', () => call(url, 'var/a', '', { Items: { value: 'secret' } }).then(() => true), 90_000);
    const Tasks = [{ Name: 't', Driver: 'exec', Config: { command: 'true' } }];
    await call(url, 'jobs', '', { Job: { ID: 'web', TaskGroups: [{ Name: 'g', Tasks }] } });
    job = await read({ endpoints: [url] }, 'job/web');
    return call(url, 'operator/snapshot', '');
  });

  it('serves a variable and a job as they were, and schedules nothing', async () => {
    await withContainedCopy(options, async ({ connection }) => {
      assert.deepEqual((await read(connection, 'var/a')).Items, { value: 'secret' });
      const { TaskGroups, JobModifyIndex } = await read(connection, 'job/web');
      assert.deepEqual([TaskGroups, JobModifyIndex], [job.TaskGroups, job.JobModifyIndex]);
      assert.deepEqual((await read(connection, 'agent/schedulers')).Schedulers ?? [], []);
    });
  });
});
