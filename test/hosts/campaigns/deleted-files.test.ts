// Replaces the files of real servers while they run, and types what doctor prints.
import assert from 'node:assert/strict';
import { shellQuote } from '../../../src/engine/model/shell-quote.ts';
import type { Diagnosis } from '../../../src/engine/model/troubles.ts';
import { type Bed, useBed, waitFor } from '../bed/bed.ts';
import { installTool } from '../bed/system.ts';
import { KUBEADM_BED } from '../kubeadm-helpers.ts';
import { ownFlags } from '../recover-product.ts';
import { recoverRun } from '../run-helpers.ts';

// Both keep the directories in place, or nearly so. etcd lists them every 30 seconds, and ends if one is missing then.
/** As a restore without a stop does. */
const REPLACE =
  'cd "$1" && files=$(find . -type f) && for f in $files; do cp -a "$f" .copy && mv .copy "$f" || exit; done';
const RENAME = 'cd "$1" && cp -a member member.new && mv member member.old && mv member.new member';

interface Answer {
  readonly code: number | null;
  readonly data: {
    diagnosis?: Diagnosis | null;
    confirm?: string;
    clusterId?: string;
    state?: string;
  };
  readonly next: string[];
  readonly said: string;
}

/** Runs a command of the tool as it is printed. */
async function type(bed: Bed, line: string): Promise<Answer> {
  const { code, stdout, stderr } = await bed.laptop(`${line} --json`);
  return { ...(JSON.parse(stdout) as Answer), code, said: `${line}\n${stderr}${stdout}` };
}

const onHosts = (bed: Bed, words: string): Promise<Answer> =>
  type(bed, `raft-inspector ${words} ${bed.hostFlags().join(' ')}`);

async function replaceFiles(bed: Bed, n: number, script = REPLACE): Promise<void> {
  await bed.put('first', 'on the disk', n);
  await bed.root(n, script, bed.installer.dataDir);
  for (const key of ['second', 'third', 'last']) await bed.put(key, 'acknowledged', n);
}

async function diagnose(bed: Bed, n: number): Promise<Answer> {
  const found = await onHosts(bed, 'doctor');
  assert.equal(found.data.diagnosis?.cause, 'deleted-files', found.said);
  assert.deepEqual(found.data.diagnosis.servers, [bed.name(n)]);
  assert.notEqual(found.code, 0);
  return found;
}

async function followAdvice(bed: Bed, n: number): Promise<string> {
  const { code, next } = await diagnose(bed, n);
  const [save = '', recover = ''] = next;
  assert.equal(code, 3);
  assert.match(save, /^raft-inspector snapshot save /);
  await bed.laptop('rm -f rescued.snap');
  const saved = await type(bed, save);
  assert.equal(saved.code, 0, saved.said);
  const preview = await type(bed, recover);
  assert.equal(preview.code, 0, preview.said);
  const more = ownFlags(bed).map(shellQuote).join(' ');
  const done = await type(bed, `${recover} ${more} --execute --confirm ${preview.data.confirm}`);
  assert.equal(done.code, 0, done.said);
  await assertKept(bed, n);
  return recover;
}

async function assertKept(bed: Bed, n: number): Promise<void> {
  assert.doesNotMatch((await onHosts(bed, 'doctor')).said, /deleted-files/);
  await bed.restart(n);
  await bed.waitHealthy();
  assert.equal((await bed.readAll(n))['last'], 'acknowledged');
}

function assertRefused({ code, said }: Pick<Answer, 'code' | 'said'>): void {
  assert.match(said, /deleted-files/);
  assert.notEqual(code, 0, said);
}

const pidOf = (bed: Bed, n: number) => bed.root(n, 'systemctl show -p MainPID "$1"', bed.installer.service);

for (const product of ['etcd', 'consul', 'nomad', 'vault', 'native'] as const)
  describe(`the only member of ${product}, on replaced files`, function () {
    this.timeout(300_000);
    const bed = useBed({ product, hosts: 1 });

    it('is not restarted before its snapshot, and keeps its last write', async () => {
      assert.doesNotMatch((await onHosts(bed(), 'doctor')).said, /deleted-files/);
      await replaceFiles(bed(), 1);
      const checked = await onHosts(bed(), 'doctor host --no-write');
      assert.equal(checked.code, 3, checked.said);
      assert.deepEqual(checked.next, [`raft-inspector snapshot save -o rescued.snap --host ${bed().name(1)}`]);
      assertRefused(await recoverRun(bed(), ['--execute']));
      assert.match(await followAdvice(bed(), 1), /--snapshot rescued.snap --replace/);
    });
  });

describe('the only member of etcd', function () {
  this.timeout(300_000);
  const bed = useBed({
    product: 'etcd',
    hosts: 1,
    customize: (disk, n) => void (n === 1 && installTool(disk, '/opt/tool')),
  });
  afterEach(() => bed().reset());

  it('is not restored from a snapshot that lacks its last write, and not undone', async () => {
    assert.equal((await onHosts(bed(), 'snapshot save -o old.snap')).code, 0);
    await replaceFiles(bed(), 1);
    const before = await pidOf(bed(), 1);
    const restore = await recoverRun(bed(), ['--snapshot', 'old.snap', '--replace', 'etcd-1']);
    assertRefused(restore);
    assert.match(restore.said, /The snapshot may lack its newest writes/);
    assertRefused(await type(bed(), 'raft-inspector snapshot restore old.snap --into etcd-1:/var/lib/etcd'));
    assert.equal(await pidOf(bed(), 1), before);

    await followAdvice(bed(), 1);
    await replaceFiles(bed(), 1);
    const undo = 'raft-inspector recover undo --override data-moved-on';
    const { data } = await type(bed(), undo);
    assertRefused(await type(bed(), `${undo} --execute --confirm ${data.confirm}`));
  });

  it('is saved on its own machine, and no command there advises a stop', async () => {
    await replaceFiles(bed(), 1);
    const here = (words: string) => bed().tryRoot(1, `cd /root && raft-inspector ${words}`);
    const checked = await here('doctor host --no-write --json');
    assert.equal(checked.code, 3, checked.stdout + checked.stderr);
    assert.deepEqual((JSON.parse(checked.stdout) as Answer).next, ['raft-inspector snapshot save -o rescued.snap']);
    assert.match((await here('snapshot save -o rescued.snap')).stdout, /^SAVED/);
    assert.match((await here('inspect keys rescued.snap')).stdout, /last/);
    assert.match((await here('recover plan /var/lib/etcd')).stderr, /Do not stop it: it runs on a deleted/);
  });

  it('is not saved from the file that has taken the place of its own, while a client writes', async () => {
    await replaceFiles(bed(), 1);
    let isWriting = true;
    const writing = (async () => {
      for (let count = 0; isWriting; count += 1) await bed().put('busy', String(count), 1);
    })();
    const saved = await onHosts(bed(), 'snapshot save -o busy.snap').finally(() => (isWriting = false));
    await writing;
    if (saved.code === 0) assert.match((await type(bed(), 'raft-inspector inspect keys busy.snap')).said, /last/);
    else assert.match(saved.said, /Stop its clients/);
  });

  for (const [what, script] of Object.entries({
    'a renamed member directory': RENAME,
    'a file system that is mounted over it': 'cp -a "$1" /tmp/copy && mount --bind /tmp/copy "$1"',
    'a deleted log': 'rm "$1"/member/wal/*.wal',
  }))
    it(`keeps its last write after ${what}`, async () => {
      await replaceFiles(bed(), 1, script);
      await followAdvice(bed(), 1);
    });

  it('is not accused after a defragmentation', async () => {
    await bed().put('first', 'on the disk', 1);
    await bed().client(['etcdctl', '--endpoints', bed().endpoint(1), 'defrag']);
    const { code, said } = await onHosts(bed(), 'doctor');
    assert.equal(code, 0, said);
    assert.doesNotMatch(said, /deleted-files/);
  });
});

describe('a Vault that cannot give a snapshot', function () {
  this.timeout(300_000);
  const bed = useBed({ product: 'vault', hosts: 1 });

  it('has its open files copied', async () => {
    await replaceFiles(bed(), 1);
    await bed().client(['vault', 'operator', 'seal', `-address=${bed().endpoint(1)}`]);
    const [copy = ''] = (await diagnose(bed(), 1)).next;
    const copied = await bed().laptop(copy);
    assert.equal(copied.code, 0, copy + copied.stderr);
    await bed().stopService(1);
    const putBack = 'cd "$1" && mv rescued-*/vault.db . && mv rescued-*/raft/raft.db raft';
    await bed().root(1, putBack, bed().installer.dataDir);
    await bed().startService(1);
    await bed().waitHealthy();
    await assertKept(bed(), 1);
  });
});

describe('a Consul whose data directory was renamed', function () {
  this.timeout(300_000);
  const bed = useBed({ product: 'consul', hosts: 1 });

  it('is well again once that is moved back', async () => {
    const move =
      'sed -i "s|$1|$1/own|" /etc/consul.d/*.* && cd "$1" && install -d -o consul own && mv node-id raft serf own';
    await bed().stopService(1);
    await bed().root(1, move, bed().installer.dataDir);
    await bed().startService(1);
    await replaceFiles(bed(), 1, 'cd "$1" && mv own old && cp -a old own');
    const { data, next } = await diagnose(bed(), 1);
    assert.match(data.diagnosis?.repair ?? '', /move its directory back .* from \S+\/old to \S+\/own/);
    assert.equal((await type(bed(), next[0] ?? '')).code, 0);
    await bed().root(1, 'cd "$1" && mv own aside && mv old own', bed().installer.dataDir);
    await assertKept(bed(), 1);
  });
});

describe('one of three members of etcd, on replaced files', function () {
  this.timeout(300_000);
  const bed = useBed({ product: 'etcd', spares: 1 });
  const pids = () => Promise.all(bed().members.map((n) => pidOf(bed(), n)));
  const replaceSecond = () =>
    type(bed(), `raft-inspector member replace etcd-2 etcd-4 ${bed().hostFlags([1, 2, 3, 4]).join(' ')}`);

  it('is restarted by no upgrade and no drill, and is replaced', async () => {
    const version = /\d+\.\d+\.\d+/.exec(await bed().root(1, 'etcd --version'))?.[0];
    const planned = await onHosts(bed(), `upgrade plan --to ${version} -o restart.json`);
    assert.equal(planned.code, 0, planned.said);
    await replaceFiles(bed(), 2);
    const before = await pids();
    const confirm = `--execute --confirm ${(await onHosts(bed(), 'member list')).data.clusterId}`;
    assertRefused(await onHosts(bed(), `upgrade run restart.json ${confirm}`));
    assertRefused(await onHosts(bed(), `drill run failover ${confirm}`));
    assert.deepEqual(await pids(), before);
    const allowed = await replaceSecond();
    assert.deepEqual([allowed.code, allowed.data.state], [0, 'preview'], allowed.said);
    assert.match(await followAdvice(bed(), 2), /--replace etcd-2$/);
  });

  it('is not replaced while no other has its files, and all are restored', async () => {
    const before = await pids();
    await Promise.all(bed().members.map((n) => bed().root(n, REPLACE, bed().installer.dataDir)));
    await bed().put('last', 'newer');
    assert.deepEqual(await pids(), before, 'a member has restarted, and so has its files again');
    assertRefused(await replaceSecond());
    assertRefused(await recoverRun(bed(), ['--replace', 'etcd-2']));
    const [save = '', recover = ''] = (await onHosts(bed(), 'doctor')).next;
    await bed().laptop('rm -f rescued.snap');
    assert.equal((await type(bed(), save)).code, 0);
    const done = await type(bed(), `${recover} --execute --confirm ${(await type(bed(), recover)).data.confirm}`);
    assert.equal(done.code, 0, done.said);
    await waitFor('the last write', async () => (await bed().readAll(2))['last'] === 'newer');
  });
});

describe('the static pod of kubeadm, on replaced files', function () {
  this.timeout(600_000);
  const bed = useBed({ ...KUBEADM_BED, hosts: 1 });

  it('is found, and is saved or asks for its clients to be stopped', async () => {
    await replaceFiles(bed(), 1, RENAME);
    const [save = ''] = (await diagnose(bed(), 1)).next;
    const first = await type(bed(), save);
    if (first.code !== 0) {
      assert.match(first.said, /Stop its clients/);
      await bed().root(1, 'mv /etc/kubernetes/manifests/kube-*.yaml /root');
      await waitFor('a snapshot', async () => (await type(bed(), save)).code === 0, 120_000, 1000);
    }
    assert.match((await type(bed(), 'raft-inspector inspect keys rescued.snap --prefix /test/')).said, /test\/last/);
  });
});
