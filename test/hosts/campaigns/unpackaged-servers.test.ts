// The main journeys on the servers that no package has. CONTRIBUTING.md lists the variables that name their programs.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { etcdBinaries, type EtcdMinor, laterPatch } from '../../helpers/etcd-binaries.ts';
import { skipSaying } from '../../helpers/skip-without.ts';
import { METRICS, readCompleteMs } from '../backup-helpers.ts';
import { type Bed, type BedOptions, LAPTOP, type Running, useBed, waitFor } from '../bed/bed.ts';
import type { Installer } from '../bed/installer.ts';
import { etcdInstaller } from '../bed/products/etcd.ts';
import { callApi } from '../bed/products/hashicorp.ts';
import { UNPACKAGED_INSTALLERS } from '../bed/products/index.ts';
import { olderOpenbaoInstaller, openbaoInstaller, shareOpenBao } from '../bed/products/openbao.ts';
import { UNSEAL_KEY_FILE } from '../bed/products/vault.ts';
import { CLIENT_TLS, installTool } from '../bed/system.ts';
import { ownFlags } from '../recover-product.ts';
import { assertFullStrength, assertSurvivesRestart, previewAndExecute, writeKeys } from '../run-helpers.ts';

const UNSEAL = ['--unseal-command', `bao write sys/unseal key=- <${UNSEAL_KEY_FILE}`];

function useUnpackaged(options: BedOptions & { product: Installer }, ...others: Installer[]): () => Bed {
  before(function () {
    const missing = [options.product, ...others].map((each) => each.missing()).find((reason) => reason !== null);
    if (missing !== undefined) skipSaying(this, missing);
  });
  const bed = useBed(options);
  afterEach(async function () {
    if (this.currentTest?.isFailed() === true) for (const n of bed().members) console.error(await bed().log(n, 15));
  });
  return bed;
}

async function run(bed: Bed, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await bed.cli(words);
  if (process.env['RAFT_INSPECTOR_SCENARIO_LOG']) console.log(`$ ${words.join(' ')}\n${stderr}${stdout}`);
  assert.equal(code, 0, `${words.join(' ')}\n${stdout}${stderr}`);
  return stdout;
}

/** Starts the shipper on the first host, with the laptop's credentials. */
function followOnHost(bed: Bed): Running {
  for (const file of Object.values(CLIENT_TLS)) {
    fs.mkdirSync(path.dirname(bed.path(1, file)), { recursive: true });
    fs.copyFileSync(bed.laptopPath(file), bed.path(1, file));
  }
  const words = ['snapshot', 'follow', bed.installer.dataDir, '--repo', '/srv/repo', '--endpoint', bed.endpoint(1)];
  return bed.spawn(1, 'root', ['raft-inspector', ...words, '--metrics', METRICS], {
    env: bed.installer.credentials(bed),
  });
}

/** Writes keys after the shipper's first snapshot, and stops it once it calls the backup complete beyond them. */
async function shipKeys(bed: Bed, machine: number, shipper: Running, meanwhile = async () => {}) {
  const until = async (what: string, holds: () => boolean | Promise<boolean>): Promise<void> => {
    const failure = await waitFor(what, async () => shipper.hasEnded || holds(), 40_000).then(() => '', String);
    assert.ok(failure === '' && !shipper.hasEnded, `${failure}\n${shipper.stdout}${shipper.stderr}`);
  };
  try {
    await until('a snapshot', () => shipper.stdout.includes('"event":"snapshot"'));
    await meanwhile();
    const keys = await writeKeys(bed, `shipped-on-${bed.name(machine)}`, 1);
    const writtenAtMs = Date.now();
    await until('a complete backup', async () => (await readCompleteMs(bed, machine)) > writtenAtMs);
    return keys;
  } finally {
    await shipper.kill();
  }
}

/** Only the active node can do this. */
async function rotateUnsealKeys(bed: Bed): Promise<void> {
  const n = await findActive(bed);
  const route = bed.installer.name === 'openbao' ? 'sys/rotate/root' : 'sys/rekey';
  const call = async (step: string, body: object) => {
    const answer = await callApi<any>(bed, n, `${route}/${step}`, body);
    return answer.data ?? answer;
  };
  const { nonce } = await call('init', { secret_shares: 1, secret_threshold: 1 });
  const { keys } = await call('update', { nonce, key: bed.secret('unseal-key') });
  fs.writeFileSync(bed.laptopPath(UNSEAL_KEY_FILE), bed.keepSecret('unseal-key', keys[0]));
}

async function findActive(bed: Bed): Promise<number> {
  const { leader_address: address } = await callApi<any>(bed, 1, 'sys/leader');
  return bed.members.find((n) => bed.endpoint(n) === address)!;
}

/** The databases are lost, and the logs go on from a snapshot across a rotation. Only the new key is left. */
async function restoreAcrossRotation(bed: Bed, unseal: readonly string[]): Promise<void> {
  await run(bed, 'snapshot', 'save', '-o', 'first.snap', ...bed.hostFlags());
  await Promise.all(bed.members.map((n) => bed.wipe(n)));
  // After a restore, no log begins with the first entry, so none could replace the snapshot.
  const restored = await previewAndExecute(bed, 'restore', ['--snapshot', 'first.snap', ...unseal]);
  await assertFullStrength(bed, restored, await bed.readAll(1));
  await run(bed, 'snapshot', 'save', '-o', 'night.snap', ...bed.hostFlags());
  await rotateUnsealKeys(bed);
  const keys = { ...(await bed.readAll(1)), ...(await writeKeys(bed, 'rotated', 1)) };
  await Promise.all(bed.members.map((n) => bed.stopService(n)));
  for (const n of bed.members) await bed.root(n, 'rm "$1/vault.db"', bed.installer.dataDir);
  const salvage = await run(bed, 'recover', 'run', ...bed.hostFlags(), '--snapshot', 'night.snap', ...unseal);
  assert.match(salvage, /All keys are taken from the backup night\.snap/);
  const replay = ['--snapshot', 'night.snap', '--override', 'history-unproven'];
  const flags = [...replay, ...unseal];
  const preview = await run(bed, 'recover', 'run', ...bed.hostFlags(), ...flags);
  assert.match(preview, /made\s+at\s+entry/);
  assert.doesNotMatch(preview, /skipped/);
  const sealed = await run(bed, 'recover', 'run', ...bed.hostFlags(), ...replay);
  assert.match(sealed, /the\s+copy\s+stays\s+sealed/);
  const result = await previewAndExecute(bed, 'restore', flags);
  await assertFullStrength(bed, result, keys);
  await assertSurvivesRestart(bed, keys);
  const rehearsal = result.data.events.findLast(({ step }) => step === 'rehearse');
  assert.equal(rehearsal?.status, 'done', rehearsal?.detail);
  assert.match(rehearsal.detail, /(?:runs on|serves the state of) the snapshot/);
  assert.doesNotMatch(rehearsal.detail, /Not checked/);
}

async function issueBackupToken(bed: Bed): Promise<string> {
  const policy = 'path "sys/storage/raft/snapshot" { capabilities = ["read"] }';
  await callApi(bed, 1, 'sys/policies/acl/backup', { policy });
  return (await callApi<any>(bed, 1, 'auth/token/create', { policies: ['backup'] })).auth.client_token;
}

async function keepLog(bed: Bed, n: number, name: string): Promise<void> {
  const directory = process.env['RAFT_INSPECTOR_KEEP_LOGS'];
  if (directory) fs.writeFileSync(path.join(directory, `${name}-lost-majority.txt`), await bed.log(n, 2000));
}

/** A standby of OpenBao answers reads without an active node, and may refuse a narrow token by itself. */
async function assertLoneStandby(bed: Bed, narrowToken: string): Promise<void> {
  const endpoint = ['--endpoint', bed.endpoint(3), '--cluster-kind', 'vault'];
  for (const token of [bed.secret('token'), narrowToken])
    await waitFor(
      'the standby to give up its leader',
      async () => {
        const { stdout } = await bed.cli(['doctor', ...endpoint], { env: { BAO_TOKEN: token } });
        assert.match(stdout, /no[ -]leader/);
        assert.doesNotMatch(stdout, /serving/);
      },
      20_000,
    );
  const saved = await bed.cli(['snapshot', 'save', '-o', 'stale.snap', ...endpoint], {
    env: { BAO_TOKEN: narrowToken },
  });
  assert.notEqual(saved.code, 0, saved.stdout);
}

async function assertNamedOpenBao(bed: Bed, n: number): Promise<void> {
  fs.writeFileSync(bed.laptopPath('/home/sre/server.log'), await bed.log(n, 2000));
  for (const words of [
    ['inspect', 'member', `${bed.name(n)}:${bed.installer.dataDir}`],
    ['doctor', '--log', 'server.log'],
  ]) {
    const { stdout, stderr } = await bed.cli(words);
    assert.match(stdout, /^.* openbao {2}/m, stdout + stderr);
  }
}

for (const [name, product] of Object.entries(UNPACKAGED_INSTALLERS))
  describe(`${name} on three hosts`, function () {
    this.timeout(280_000);
    const isOpenBao = name === 'openbao';
    const unseal = isOpenBao ? UNSEAL : [];
    const theBed = useUnpackaged({
      product,
      customize: (disk, n) => (n === 1 ? installTool(disk, '/opt/raft-inspector') : undefined),
    });
    let keys: Record<string, string> = {};

    async function restoreAll(...source: string[]): Promise<void> {
      const bed = theBed();
      await Promise.all(bed.members.map((n) => bed.wipe(n)));
      await assertFullStrength(bed, await previewAndExecute(bed, 'restore', [...source, ...unseal]), keys);
    }

    it('is called healthy by doctor, under its own name', async () => {
      const bed = theBed();
      keys = await writeKeys(bed, 'first', 1);
      const screen = await run(bed, 'doctor', ...bed.hostFlags());
      assert.match(screen.split('\n')[0]!, isOpenBao ? /openbao {2}cluster/ : /etcd {2}cluster/);
    });

    it('is recovered after two hosts were replaced', async () => {
      const bed = theBed();
      keys = { ...keys, ...(await writeKeys(bed, 'kept', 3)) };
      await waitFor('the third host', async () => assert.deepEqual(await bed.readAll(3), keys));
      const narrowToken = isOpenBao ? await issueBackupToken(bed) : null;
      await Promise.all([1, 2].map((n) => bed.wipe(n)));
      if (narrowToken !== null) await assertLoneStandby(bed, narrowToken);
      const diagnosis = await bed.cli(['doctor', ...bed.hostFlags()]);
      assert.equal(diagnosis.code, 3, diagnosis.stdout + diagnosis.stderr);
      assert.match(diagnosis.stdout, /recover run/);
      const preview = await run(bed, 'recover', 'run', ...bed.hostFlags());
      assert.doesNotMatch(preview, /does not cover|Vault/);
      await keepLog(bed, 3, name);
      if (isOpenBao) await assertNamedOpenBao(bed, 3);
      await assertFullStrength(bed, await previewAndExecute(bed, 'recover', unseal), keys);
    });

    it('is restored from what a shipper on a host has stored', async () => {
      const bed = theBed();
      keys = { ...keys, ...(await shipKeys(bed, 1, followOnHost(bed))) };
      await bed.client(['sh', '-c', `ssh ${bed.name(1)} sudo tar cf - -C /srv repo | tar xf -`]);
      await run(bed, 'snapshot', 'verify', '--repo', 'repo');
      await restoreAll('--repo', 'repo');
    });

    it('is restored from what a shipper outside has stored', async () => {
      const bed = theBed();
      const shipper = bed.spawnCli([
        'snapshot',
        'follow',
        ...bed.hostFlags(),
        '--repo',
        'outside',
        '--metrics',
        METRICS,
      ]);
      const meanwhile = isOpenBao ? () => rotateUnsealKeys(bed) : undefined;
      keys = { ...keys, ...(await shipKeys(bed, LAPTOP, shipper, meanwhile)) };
      await run(bed, 'snapshot', 'verify', '--repo', 'outside');
      await restoreAll('--repo', 'outside');
    });

    if (!isOpenBao) return;

    it('is restored across a rotation of its unseal keys, with only the new ones', () =>
      restoreAcrossRotation(theBed(), unseal));

    it('takes a snapshot from the active node, although a standby would give its own', async () => {
      const bed = theBed();
      const active = await findActive(bed);
      const standby = (active % 3) + 1;
      const countSnapshots = async (n: number) => (await bed.log(n, 2000)).split('starting snapshot').length;
      const before = await Promise.all([active, standby].map(countSnapshots));
      await run(bed, 'snapshot', 'save', '-o', 'active.snap', '--endpoint', bed.endpoint(standby));
      await waitFor('the log', async () => (await countSnapshots(active)) > before[0]!);
      assert.equal(await countSnapshots(standby), before[1]);
    });
  });

describe('an upgrade of OpenBao on three hosts', function () {
  this.timeout(280_000);
  const theBed = useUnpackaged(
    { product: olderOpenbaoInstaller, customize: (disk) => shareOpenBao(disk, '/opt/next') },
    openbaoInstaller,
  );

  it('ends in the new version, with all keys, straight after a change of leader', async () => {
    const bed = theBed();
    const release = (text: string) => /\d+\.\d+\.\d+/.exec(text)![0];
    const readVersions = () =>
      Promise.all(bed.members.map(async (n) => release((await callApi<any>(bed, n, 'sys/seal-status')).version)));
    const keys = await writeKeys(bed, 'kept', 1);
    const to = release(await bed.root(1, '/opt/next/bao version'));
    assert.ok(!(await readVersions()).includes(to), 'the older program has the same version');
    await run(bed, 'leader', 'stepdown', ...bed.hostFlags(), '--execute');
    await run(bed, 'upgrade', 'plan', '--soak', '0s', '--to', to, '-o', 'up.yaml', ...bed.hostFlags());
    for (const n of bed.members) await bed.root(n, 'ln -sfn /opt/next/bao /usr/bin/bao');
    assert.match(await run(bed, 'upgrade', 'run', 'up.yaml', '--execute', ...UNSEAL), /DONE .* all 3 members/);
    await bed.waitHealthy();
    assert.deepEqual(await readVersions(), [to, to, to]);
    const all = { ...keys, ...(await writeKeys(bed, 'upgraded', 1)) };
    for (const n of bed.members) await waitFor('all keys', async () => assert.deepEqual(await bed.readAll(n), all));
    await run(bed, 'doctor', ...bed.hostFlags());
  });

  it('calls no member down after a change of leader', async () => {
    const bed = theBed();
    for (const flags of [bed.hostFlags(), ['--endpoint', bed.endpoint(1)], bed.hostFlags()]) {
      await run(bed, 'leader', 'stepdown', ...flags, '--execute');
      assert.match(await run(bed, 'member', 'list', ...flags), /^HEALTHY .* openbao {2}cluster/s);
    }
  });
});

describe('Vault on three hosts', function () {
  this.timeout(280_000);
  const theBed = useBed({ product: 'vault' });

  it('is restored across a rotation of its unseal keys, with only the new ones', () =>
    restoreAcrossRotation(theBed(), ownFlags(theBed())));
});

for (const [from, to] of [
  ['sid', '3.6'],
  ['3.6', '3.7'],
] satisfies EtcdMinor[][])
  describe(`an upgrade to etcd ${to} on three hosts`, function () {
    this.timeout(280_000);
    before(function () {
      const patch = from === 'sid' ? laterPatch() : {};
      if ('missing' in patch) skipSaying(this, String(patch.missing));
    });
    const theBed = useUnpackaged(
      { product: etcdInstaller(from!), customize: (disk) => disk.share(etcdBinaries(to!), '/opt/next') },
      etcdInstaller(to!),
    );

    it('ends in the new version, with all keys', async () => {
      const bed = theBed();
      const keys = await writeKeys(bed, 'kept', 1);
      const version = /\d+\.\d+\.\d+/.exec(await bed.root(1, '/opt/next/etcd --version'))![0];
      // Debian has no 3.5 that is as new as the upgrade guide asks for.
      const override = from === 'sid' ? ['--override', 'patch-too-old'] : [];
      await run(
        bed,
        'upgrade',
        'plan',
        '--soak',
        '0s',
        '--to',
        version,
        '-o',
        'up.yaml',
        ...bed.hostFlags(),
        ...override,
      );
      for (const n of bed.members) await bed.root(n, 'ln -sfn /opt/next/etcd /usr/bin/etcd');
      assert.match(await run(bed, 'upgrade', 'run', 'up.yaml', '--execute'), /DONE .* all 3 members/);
      await bed.waitHealthy();
      for (const n of bed.members) assert.deepEqual(await bed.readAll(n), keys);
      assert.ok((await run(bed, 'doctor', ...bed.hostFlags())).includes(version));
    });
  });
