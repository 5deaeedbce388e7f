import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import { START_BLOCKER } from '../../../src/engine/system/start-blocker.ts';
import { type Bed, useBed, waitFor } from '../bed/bed.ts';
import { assertNotOnLaptop, breakPage, digestsOfFiles, fillEtcd, limitLink, SECRET } from '../data-on-hosts-helpers.ts';
import { previewAndExecute, recoverRun } from '../run-helpers.ts';

const DB = '/var/lib/etcd/member/snap/db';

/** Changes a text wherever a file of the stopped survivor holds it. */
function overwrite(bed: Bed, file: string, right: Buffer | string, wrong: Buffer | string): void {
  const bytes = fs.readFileSync(bed.path(3, file));
  assert.ok(bytes.includes(right));
  const fd = fs.openSync(bed.path(3, file), 'r+');
  for (let at = bytes.indexOf(right); at !== -1; at = bytes.indexOf(right, at + 1))
    fs.writeSync(fd, Buffer.from(wrong), 0, wrong.length, at);
  fs.closeSync(fd);
}

const DROP_INS = '/etc/systemd/system/etcd.service.d';

async function loseMajority(bed: Bed): Promise<void> {
  await bed.stopService(3);
  await Promise.all([bed.wipe(1), bed.wipe(2)]);
}

describe('recover run from a source of etcd with damage that only its log shows', function () {
  this.timeout(600_000);
  const theBed = useBed({ product: 'etcd', electionMs: 500 });
  const etcdctl = (n: number, ...words: string[]) =>
    theBed().client(['etcdctl', '--endpoints', theBed().endpoint(n), ...words]);
  const readShop = async (n: number) => (await etcdctl(n, 'get', '--prefix', '/registry/shop/')).trim().split('\n');
  let isUsed = false;
  beforeEach(async () => {
    if (isUsed) await theBed().reset();
    isUsed = true;
  });

  it('finds old damage after an interruption, names the keys, and prints a command that repairs only them', async () => {
    const bed = theBed();
    const [, lease = ''] = (await etcdctl(3, 'lease', 'grant', '3600')).split(' ');
    await bed.put('secret', SECRET, 3);
    await bed.put('/registry/shop/name', 'of the name', 3);
    await bed.put('/registry/shop/rate', 'RATE=1000', 3);
    await etcdctl(3, 'put', '--lease', lease, '/registry/shop/limit', 'LIMIT=1000');
    await fillEtcd(bed, 3, 12);
    await loseMajority(bed);
    overwrite(bed, DB, 'LIMIT=1', 'LIMIT=9');
    overwrite(bed, DB, 'RATE=1', 'RATE=9');
    overwrite(bed, DB, 'shop/name', 'shop/nome');
    await limitLink(bed, '20');

    const execute = ['--execute', '--confirm', (await recoverRun(bed)).data.confirm];
    const killed = bed.spawnCli(['recover', 'run', ...bed.hostFlags(), ...execute]);
    await killed.waitForOutput(/etcd-1 +join/, 240_000);
    await killed.killGroup('SIGKILL');
    await waitFor('the copies to be removed', () =>
      fs.readdirSync(bed.laptopPath('case-etcd-1')).every((name) => !name.includes('partial')),
    );
    await assertNotOnLaptop(bed, SECRET);
    assert.match((await recoverRun(bed)).data.owedCheck ?? '', /etcd-3 with its log has not ended/);

    const found = await waitFor(
      'the lock to end',
      async () => {
        const result = await recoverRun(bed, execute);
        return result.code !== 4 && result;
      },
      300_000,
    );
    assert.deepEqual([found.code, found.data.state, found.data.voters.healthy], [3, 'partial', 3], found.said);
    const keys = ['limit', 'name', 'nome', 'rate'].map((name) => `/registry/shop/${name}`);
    assert.deepEqual(found.data.sourceCheck?.keys.toSorted(), keys);
    await bed.put('/registry/shop/rate', 'RATE=2', 1);

    const repaired = await bed.laptop(found.next[0]!);
    assert.equal(repaired.code, 0, repaired.stdout + repaired.stderr);
    for (const n of bed.members)
      assert.deepEqual(await readShop(n), [keys[0], 'LIMIT=1000', keys[1], 'of the name', keys[3], 'RATE=2']);
    assert.match(await etcdctl(1, 'lease', 'timetolive', '--keys', lease), /shop\/limit/);
    await assertNotOnLaptop(bed, SECRET);
  });

  it('takes a start on a broken page back, also without a rehearsal, and recovers from all of the data with the printed command', async () => {
    const bed = theBed();
    await bed.put('secret', SECRET, 3);
    await bed.put('/registry/shop/limit', 'LIMIT=1000', 3);
    // The first comparison with the log must not reach the broken page.
    await fillEtcd(bed, 3, 12);
    await loseMajority(bed);
    await breakPage(bed, 3);
    await limitLink(bed, '20');
    const before = await digestsOfFiles(bed, 3);
    const rehearsed = await previewAndExecute(bed, 'recover');
    assert.match(rehearsed.error?.message ?? '', /panic/, rehearsed.said);
    assert.deepEqual(
      rehearsed.data.events.slice(-4).map(({ step, status }) => `${step} ${status}`),
      ['start failed', 'stop done', 'rehearse failed', 'take-back done'],
    );
    assert.equal(await digestsOfFiles(bed, 3), before);
    assert.doesNotMatch((await recoverRun(bed)).said, /were not read/);

    // Without the records of that run, the next one reads only parts again.
    await bed.laptop('rm -r case-*');
    await Promise.all(bed.members.map((n) => bed.root(n, 'rm -rf /var/lib/raft-inspector')));
    const failed = await previewAndExecute(bed, 'recover', ['--skip-rehearsal']);
    const last = failed.data.events.at(-1);
    assert.deepEqual([last?.step, last?.status], ['take-back', 'done'], failed.said);
    assert.equal(await digestsOfFiles(bed, 3), before);
    const done = await bed.laptop(failed.next.at(-1)!);
    assert.equal(done.code, 0, done.stdout + done.stderr);
    assert.deepEqual(await readShop(1), ['/registry/shop/limit', 'LIMIT=1000']);
    await assertNotOnLaptop(bed, SECRET);
  });

  it('finishes a take-back after a kill, with the files of the source half swapped', async () => {
    const bed = theBed();
    await bed.put('/registry/shop/limit', 'LIMIT=1000', 3);
    await fillEtcd(bed, 3, 12);
    await loseMajority(bed);
    await breakPage(bed, 3);
    await limitLink(bed, '20');
    // From the start of the server on, the script that moves a log waits there, and then dies.
    await bed.root(
      3,
      `printf %s "$1" >/etc/dying; mkdir -p ${DROP_INS}; printf %s "$2" >${DROP_INS}/dying.conf; systemctl daemon-reload`,
      '#!/bin/sh\ncase "$*" in *.wal*) rm /usr/local/bin/mv /etc/dying; sleep 3; kill -9 $PPID ;; *) exec /usr/bin/mv "$@" ;; esac\n',
      '[Service]\nExecStartPre=-+/usr/bin/install /etc/dying /usr/local/bin/mv\n',
    );
    const execute = ['--execute', '--confirm', (await recoverRun(bed)).data.confirm];
    const killed = bed.spawnCli(['recover', 'run', ...bed.hostFlags(), ...execute]);
    await waitFor('the swap back', () => !fs.existsSync(bed.path(3, '/etc/dying')), 240_000);
    await killed.killGroup('SIGKILL');
    assert.equal(await bed.root(3, `head -c 4096 ${DB}`), START_BLOCKER);

    const repeat = async () => {
      const result = await recoverRun(bed, execute);
      return result.code !== 4 && result;
    };
    const continued = await waitFor('the lock to end', repeat, 300_000);
    assert.equal(continued.data.events.at(-1)?.step, 'take-back', continued.said);
    const done = await bed.laptop(continued.next.at(-1)!);
    assert.equal(done.code, 0, done.stdout + done.stderr);
    assert.deepEqual(await readShop(1), ['/registry/shop/limit', 'LIMIT=1000']);
  });

  it('takes a start back that ends after its election, but none that has accepted a write', async () => {
    const bed = theBed();
    await bed.put('/registry/shop/limit', 'LIMIT=1000', 3);
    await fillEtcd(bed, 3, 4);
    await loseMajority(bed);
    const before = await digestsOfFiles(bed, 3);
    // The server runs where the tool does not see it, and ends after one request.
    const endAfter = (request: string) =>
      bed.root(
        3,
        `printf %s "$1" >/etc/brief.sh; mkdir -p ${DROP_INS}; printf %s "$2" >${DROP_INS}/brief.conf; systemctl daemon-reload`,
        'ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:12379 etcd &\n' +
          `until etcdctl --endpoints 127.0.0.1:12379 ${request}; do sleep 0.2; done; kill -9 $!; exit 1`,
        '[Service]\nRestart=no\nExecStartPre=/bin/sh /etc/brief.sh\n',
      );
    await endAfter('get a');
    const elected = await previewAndExecute(bed, 'recover', ['--skip-rehearsal']);
    assert.equal(elected.data.events.at(-1)?.step, 'take-back', elected.said);
    assert.equal(await digestsOfFiles(bed, 3), before);
    assert.match(fs.readFileSync(bed.laptopPath('case-etcd-1/report.html'), 'utf8'), /original files were put back/);

    await endAfter('put a b');
    const written = await previewAndExecute(bed, 'recover');
    assert.equal(written.data.events.at(-1)?.step, 'stop', written.said);
    assert.match(written.error?.hint ?? '', /may have accepted writes.*--no-data-on-hosts/);
    await bed.root(3, `rm ${DROP_INS}/brief.conf; systemctl daemon-reload`);
    const undo = written.next.find((line) => line.includes('recover undo')) ?? assert.fail(written.said);
    for (let line = undo, isUndone = false; !isUndone;) {
      const { code, stdout, stderr } = await bed.laptop(line);
      isUndone = code === 0 && line.includes('--execute');
      if (!isUndone) line = /^Next: (.*undo.*)$/m.exec(stdout + stderr)?.[1] ?? assert.fail(stdout + stderr);
    }
    const done = await previewAndExecute(bed, 'recover', ['--no-data-on-hosts']);
    assert.equal(done.code, 0, done.said);
    assert.deepEqual(await readShop(1), ['/registry/shop/limit', 'LIMIT=1000']);
  });
});

describe('recover run from a source of Vault with damage that only its log shows', function () {
  this.timeout(900_000);
  const theBed = useBed({ product: 'vault' });
  const UNSEAL = ['--unseal-command', 'vault operator unseal $(cat ~/unseal.key)'];

  it('names the key, and prints the commands that bring its true value back', async () => {
    const bed = theBed();
    const written: Record<string, string> = { victim: 'v'.repeat(300) };
    for (let at = 0; at < 100; at++) written[`z-filler-${at}`] = crypto.randomBytes(30_000).toString('hex');
    for (const [key, value] of Object.entries(written)) await bed.put(key, value, 3);
    await bed.waitHealthy();
    await loseMajority(bed);
    const file = (await bed.root(3, 'find /opt /var/lib -name vault.db')).trim();
    const bytes = fs.readFileSync(bed.path(3, file));
    const at = bytes.indexOf('/victim\0\0\0\x01') + 100;
    overwrite(bed, file, bytes.subarray(at, at + 16), crypto.randomBytes(16));
    await limitLink(bed, '20');

    const found = await previewAndExecute(bed, 'recover', UNSEAL);
    assert.equal(found.code, 3, found.said);
    assert.match(found.data.sourceCheck?.keys.join() ?? '', /^logical\/.*\/victim$/);
    for (const first of found.next) {
      let line: string | undefined = first;
      while (line !== undefined) {
        const typed: string = line.replace(/--unseal-command \S+/, `${UNSEAL[0]} '${UNSEAL[1]}'`);
        const { code, stdout, stderr } = await bed.laptop(typed);
        assert.ok(code === 0 || code === 7, `${typed}\n${stdout}${stderr}`);
        line = code === 0 && typed.includes('--execute') ? undefined : /^Next: (.*)$/m.exec(stdout + stderr)?.[1];
      }
    }
    await bed.waitHealthy();
    assert.deepEqual(await bed.readAll(1), written);
  });
});

describe('recover run from a source of Consul whose large snapshot is damaged', function () {
  this.timeout(900_000);
  const theBed = useBed({ product: 'consul' });

  it('takes the start back, and judges all of the data in the next run', async () => {
    const bed = theBed();
    await bed.put('limit', 'LIMIT=1000', 3);
    for (let at = 0; at < 100; at++) await bed.put(`filler-${at}`, crypto.randomBytes(45_000).toString('hex'), 3);
    await bed.waitHealthy();
    await bed.client(['consul', 'snapshot', 'save', '-stale', 'unused.snap'], {
      env: { CONSUL_HTTP_ADDR: bed.endpoint(3) },
    });
    await loseMajority(bed);
    const file = (await bed.root(3, 'find /opt /var/lib -name state.bin')).trim();
    overwrite(bed, file, 'LIMIT=1', 'LIMIT=9');
    await limitLink(bed, '20');
    const failed = await previewAndExecute(bed, 'recover');
    const last = failed.data.events.at(-1);
    assert.deepEqual([last?.step, last?.status], ['take-back', 'done'], failed.said);
    const judged = await bed.laptop(failed.next.at(-1)!);
    assert.equal(judged.code, 9, judged.stdout + judged.stderr);
    assert.match(judged.stdout + judged.stderr, /consul-3 +stopped, data damaged/);
  });
});
