import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import type { RunReport } from '../../../src/engine/model/run-report.ts';
import { type Bed, useBed, waitFor } from '../bed/bed.ts';
import { UNSEAL_KEY_FILE } from '../bed/products/vault.ts';

async function run(bed: Bed, env: Record<string, string>, ...flags: string[]) {
  const { code, stdout, stderr } = await bed.cli(['recover', 'run', ...bed.hostFlags(), '--json', ...flags], { env });
  const { data, error } = JSON.parse(stdout) as { data: RunReport; error: { message: string; hint: string } | null };
  return { code, data, error, said: stderr + stdout };
}

async function saveAndWipe(bed: Bed): Promise<void> {
  await bed.put('key', 'kept');
  const saved = await bed.cli(['snapshot', 'save', ...bed.hostFlags(), '-o', 'backup.snap']);
  assert.equal(saved.code, 0, saved.stdout + saved.stderr);
  await Promise.all(bed.members.map((n) => bed.wipe(n)));
}

const SNAPSHOT = ['--snapshot', 'backup.snap'];

/** Changes the settings of the empty host, and restores the backup there. */
async function restoreAfter(bed: Bed, edit: string): Promise<void> {
  await bed.root(1, edit);
  const { confirm } = (await run(bed, {}, ...SNAPSHOT)).data;
  const { code, said } = await run(bed, {}, ...SNAPSHOT, '--execute', '--confirm', confirm);
  assert.equal(code, 0, said);
  await bed.waitHealthy();
  assert.deepEqual(await bed.readAll(1), { key: 'kept' });
}

describe('a restore of etcd with authentication', function () {
  this.timeout(400_000);
  const theBed = useBed({ product: 'etcd', hosts: 1 });
  const as = (password: string) => ({ ETCDCTL_USER: `root:${password}` });

  it('checks the password against the snapshot and the shipped log, and resets it on request', async () => {
    const bed = theBed();
    const etcdctl = (password: string | null, n: number, words: string) =>
      bed.laptop(`etcdctl --endpoints ${bed.endpoint(n)} ${words}`, { env: password === null ? {} : as(password) });
    await bed.put('key', 'kept');
    for (const words of ['user add root:first-word', 'auth enable']) await etcdctl(null, 1, words);
    await bed.cli(['snapshot', 'save', ...bed.hostFlags(), '-o', 'first.snap'], { env: as('first-word') });
    fs.writeFileSync(bed.laptopPath('first.snap.gz'), gzipSync(fs.readFileSync(bed.laptopPath('first.snap'))));
    const follow = ['snapshot', 'follow', ...bed.hostFlags(), '--repo', 'repo', '--verbose'];
    const certificate = await bed.laptop('openssl x509 -noout -subject -nameopt RFC2253 -in "$ETCDCTL_CERT"');
    const name = /CN=([^,\n]+)/.exec(certificate.stdout)![1];
    // The shipper logs in with its certificate, so that it outlasts the change of the password.
    for (const words of [`user add ${name} --no-password`, `user grant-role ${name} root`])
      assert.equal((await etcdctl('first-word', 1, words)).code, 0);
    const following = bed.spawnCli(follow);
    await following.waitForOutput(/"reason":"first"/);
    await bed.laptop(`echo second-word | etcdctl --endpoints ${bed.endpoint(1)} user passwd root --interactive=false`);
    const changedMs = Date.now();
    const isShipped = () =>
      following.stdout
        .split('\n')
        .some((line) => line.includes('"shipped"') && Date.parse(JSON.parse(line).time) > changedMs);
    await waitFor('the log to be shipped', isShipped, 60_000, 300);
    await following.kill('SIGTERM');
    await Promise.all(bed.members.map((n) => bed.wipe(n)));

    for (const [flags, right, wrong] of [
      [['--snapshot', 'first.snap.gz'], 'first-word', 'second-word'],
      [['--repo', 'repo'], 'second-word', 'first-word'],
    ] as const) {
      const [accepted, refused] = [await run(bed, as(right), ...flags), await run(bed, as(wrong), ...flags)];
      assert.deepEqual([accepted.code, refused.code], [0, 4], accepted.said + refused.said);
      assert.match(refused.error?.hint ?? '', /--reset-password/);
    }

    const flags = ['--repo', 'repo', '--reset-password', '--case', 'case'];
    const { data } = await run(bed, as('third-word'), ...flags);
    assert.match(data.loss.lines.join('\n'), /The replay ends/);
    const done = await run(bed, as('third-word'), ...flags, '--execute', '--confirm', data.confirm);
    assert.equal(done.code, 0, done.said);
    for (const n of bed.members) {
      assert.equal((await etcdctl('third-word', n, 'get key --print-value-only')).stdout, 'kept\n');
      assert.match((await etcdctl('second-word', n, 'get key')).stderr, /authentication failed/);
    }
    assert.doesNotMatch(done.said, /third-word/);
    for (const name of fs.readdirSync(bed.laptopPath('case'), { recursive: true, encoding: 'utf8' })) {
      const file = path.join(bed.laptopPath('case'), name);
      if (fs.statSync(file).isFile()) assert.ok(!fs.readFileSync(file).includes('third-word'), name);
    }
  });
});

describe('a restore of Nomad with ACLs', function () {
  this.timeout(400_000);
  const theBed = useBed({ product: 'nomad', hosts: 1 });

  it('is refused with a token that the backup lacks', async () => {
    const bed = theBed();
    await saveAndWipe(bed);
    const [known, other] = [
      await run(bed, {}, ...SNAPSHOT),
      await run(bed, { NOMAD_TOKEN: randomUUID() }, ...SNAPSHOT),
    ];
    assert.deepEqual([known.code, other.code], [0, 4], known.said + other.said);
    assert.doesNotMatch(known.data.risks.join('\n'), /token/);
    assert.match(other.error?.message ?? '', /the token is not in the backup/);
  });

  it('finds the address that the settings leave open, and the data directory of the server', async () => {
    const edit = `cd /etc/nomad.d; sed -i 's/rpc = "10.*/rpc = "{{ GetPrivateIP }}"/' nomad.hcl
      sed -i 's|^server {|server {\\n  data_dir = "/opt/nomad/data/own"|' server.hcl; install -d -o nomad /opt/nomad/data/own`;
    await restoreAfter(theBed(), edit);
  });
});

describe('a restore of Consul with ACLs', function () {
  this.timeout(400_000);
  const theBed = useBed({ product: 'consul', hosts: 1 });

  it('warns of a token that the backup lacks', async () => {
    const bed = theBed();
    await saveAndWipe(bed);
    const known = await run(bed, {}, ...SNAPSHOT);
    const other = await run(bed, { CONSUL_HTTP_TOKEN: randomUUID() }, ...SNAPSHOT);
    assert.deepEqual([known.code, other.code], [0, 0], known.said + other.said);
    assert.doesNotMatch(known.data.risks.join('\n'), /token is not/);
    assert.match(other.data.risks.join('\n'), /token is not in the backup/);
    assert.equal((await run(bed, {}, ...SNAPSHOT, '--reset-password')).code, 2);
  });

  it('finds the address that the settings leave open', async () => {
    await restoreAfter(theBed(), `sed -i '/^bind_addr/d' /etc/consul.d/*.hcl`);
  });
});

describe('a restore of Vault', function () {
  this.timeout(400_000);
  const theBed = useBed({ product: 'vault', hosts: 1 });

  it('stops no server if the unsealed copy does not know the token', async () => {
    const bed = theBed();
    await saveAndWipe(bed);
    const flags = [...SNAPSHOT, '--unseal-command', `vault write sys/unseal key=- <${UNSEAL_KEY_FILE}`];
    const preview = await run(bed, {}, ...flags);
    assert.match(preview.data.risks.join('\n'), /not known whether the token is in the backup/);
    assert.doesNotMatch(preview.data.risks.join('\n'), /skipped/);
    const sealed = await run(bed, {}, ...SNAPSHOT);
    assert.match(sealed.data.risks.join('\n'), /be recorded as skipped: without --unseal-command/);
    const execute = [...flags, '--execute', '--confirm', preview.data.confirm];
    const other = await run(bed, { VAULT_TOKEN: `hvs.${'a'.repeat(24)}` }, ...execute);
    assert.equal(other.code, 4, other.said);
    assert.deepEqual(
      other.data.events.map(({ step }) => step),
      ['rehearse'],
    );
    const known = await run(bed, {}, ...execute);
    assert.equal(known.code, 0, known.said);
    const rehearsal = known.data.events.findLast(({ step }) => step === 'rehearse');
    assert.equal(rehearsal?.status, 'done', rehearsal?.detail);
    assert.match(rehearsal.detail, /serves the state of the snapshot$/);
  });
});
