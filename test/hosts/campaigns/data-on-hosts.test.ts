import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import type { Evidence } from '../../../src/engine/model/evidence.ts';
import { describeStoredValues } from '../../../src/engine/workflows/recover/run/stored-values.ts';
import { type Bed, LAPTOP, type ProductName, useBed, waitFor } from '../bed/bed.ts';
import { assertNotOnLaptop, breakPage, digestOfKeys, fillEtcd, limitLink, SECRET } from '../data-on-hosts-helpers.ts';
import { assertControlPlaneWorks, deploy, KUBEADM_BED, reinstall, revisionOf } from '../kubeadm-helpers.ts';
import { recover } from '../recover-product.ts';
import { previewAndExecute, recoverRun, type RunResult } from '../run-helpers.ts';

const FLAG = '--data-on-hosts';
const FULL_COPY = '--no-data-on-hosts';
const DIGESTS = 'cd /var/lib/etcd && find member -type f ! -name "*.tmp" | sort | xargs sha256sum';

const DROP_IN =
  'd=/etc/systemd/system/etcd.service.d; mkdir -p $d; printf %s "$1" >$d/test.conf; systemctl daemon-reload';

/** Runs a command line on the laptop, and returns the first command that it suggests. */
async function nextOf(bed: Bed, line: string): Promise<string> {
  const { stdout, stderr } = await bed.laptop(line);
  return /^Next: (.*)$/m.exec(stdout + stderr)?.[1] ?? assert.fail(stdout + stderr);
}

function rehearsalOf({ data }: Pick<RunResult, 'data'>) {
  return data.events.findLast(({ step }) => step === 'rehearse');
}

describe('recover run with --data-on-hosts on etcd', function () {
  this.timeout(900_000);
  const theBed = useBed({ product: 'etcd', electionMs: 1000 });
  let [isUsed, keys] = [false, ''];
  beforeEach(async () => {
    const bed = theBed();
    if (isUsed) await bed.reset();
    isUsed = true;
    await bed.put('secret', SECRET, 3);
    await fillEtcd(bed, 3, 4);
    keys = await digestOfKeys(bed, 3);
    await Promise.all([bed.wipe(1), bed.wipe(2)]);
  });

  async function assertRecovered(result: RunResult): Promise<void> {
    assert.deepEqual([result.code, result.data.voters.healthy], [0, 3], result.said);
    await theBed().waitHealthy();
    assert.equal(await digestOfKeys(theBed(), 1), keys);
  }

  it('meets damage that it has not read in the rehearsal, and then rebuilds the database from all of the data', async () => {
    const bed = theBed();
    // The first comparison with the log must not reach the broken page.
    await bed.reset();
    await bed.put('secret', SECRET, 3);
    await fillEtcd(bed, 3, 12);
    keys = await digestOfKeys(bed, 3);
    await Promise.all([bed.wipe(1), bed.wipe(2)]);
    await limitLink(bed, '20');
    await bed.stopService(3);
    await breakPage(bed, 3);
    const before = await bed.root(3, DIGESTS);
    const failed = await previewAndExecute(bed, 'recover', [FLAG]);
    assert.match(failed.error?.message ?? '', /the rehearsal on etcd-3 failed: .*panic/, failed.said);
    assert.equal(await bed.root(3, DIGESTS), before);
    assert.equal(await bed.root(3, 'find /var/lib/etcd -path "*.raft-inspector*" -type f'), '');
    await assertRecovered(await previewAndExecute(bed, 'recover', [FLAG]));
    await assertNotOnLaptop(bed, SECRET);
  });

  it('says in the preview that the disk is too small for the result, or for the rehearsal', async () => {
    const bed = theBed();
    const leave = (megabytes: number) =>
      bed.root(
        3,
        `mount -o remount,size=$(($(df -m --output=used /var/lib/etcd | tail -n 1) + ${megabytes}))m /var/lib/etcd`,
      );
    await leave(2);
    const pid = await bed.root(3, 'systemctl show -p MainPID etcd');
    for (const full of [await recoverRun(bed), await recoverRun(bed, ['--execute', '--confirm', 'any'])]) {
      assert.equal(full.code, 4, full.said);
      assert.match(full.error?.message ?? '', /etcd-3 has .* free in \/var\/lib\/etcd and needs/);
    }
    assert.equal(await bed.root(3, 'systemctl show -p MainPID etcd'), pid);
    // This is enough only because the server removes its spare log segment when it stops.
    await leave(230);
    assert.doesNotMatch((await recoverRun(bed)).said, /The rehearsal will be skipped/);
    await leave(150);
    assert.match((await recoverRun(bed)).said, /The rehearsal will be skipped: etcd-3 has .* free/);
    const result = await previewAndExecute(bed, 'recover', [FLAG]);
    assert.equal(rehearsalOf(result)?.status, 'skipped');
    await assertRecovered(result);
  });

  it('keeps a full copy with --no-data-on-hosts, and prints a command that removes it', async () => {
    const bed = theBed();
    const result = await previewAndExecute(bed, 'recover', [FULL_COPY]);
    await assertRecovered(result);
    await assert.rejects(assertNotOnLaptop(bed, SECRET));
    const caseDir = bed.laptopPath(result.data.caseDir);
    await bed.client([
      'sh',
      '-c',
      describeStoredValues(caseDir)!.removeCommand.replaceAll(caseDir, result.data.caseDir),
    ]);
    await assertNotOnLaptop(bed, SECRET);
    assert.equal(describeStoredValues(caseDir), null);
    const refused = await bed.cli(['recover', 'undo', '--execute', '--json']);
    const undone = await bed.laptop((JSON.parse(refused.stdout) as { next: string[] }).next[0]!);
    assert.equal(undone.code, 0, undone.stdout + undone.stderr);
  });

  it('leaves no stored value on the laptop if a signal ends the preview', async () => {
    const bed = theBed();
    const caseDir = bed.laptopPath('case-etcd-1');
    const holdsValues = (): boolean =>
      fs
        .readdirSync(caseDir, { recursive: true, encoding: 'utf8' })
        .some((file) => file.endsWith('snap/db') && fs.readFileSync(`${caseDir}/${file}`).includes('small-7'));
    for (const signal of ['SIGTERM', 'SIGHUP', 'SIGINT'] as const) {
      const preview = bed.spawnCli(['recover', 'run', ...bed.hostFlags(), FLAG]);
      await waitFor('stored values in the case', holdsValues, 90_000, 5);
      const { code, stdout } = await preview.killGroup(signal);
      assert.notEqual(code, 0, stdout);
      assert.equal(holdsValues(), false, signal);
      assert.equal(describeStoredValues(caseDir), null, signal);
      await assertNotOnLaptop(bed, 'filler/4-30');
    }
  });

  it('is continued by the Next of recover status, and its plan is refused by the single steps', async () => {
    const bed = theBed();
    await bed.root(3, DROP_IN, '[Service]\nRestart=no\nExecStartPre=/bin/false\n');
    const stopped = await previewAndExecute(bed, 'recover', [FLAG]);
    assert.equal(stopped.data.events.find(({ step }) => step === 'apply')?.status, 'done', stopped.said);
    await bed.root(3, DROP_IN, '');
    const preview = await nextOf(bed, 'raft-inspector recover status');
    const done = await bed.laptop(await nextOf(bed, preview));
    assert.equal(done.code, 0, done.stdout + done.stderr);
    await bed.waitHealthy();
    assert.equal(await digestOfKeys(bed, 1), keys);
    const reported = await bed.laptop(await nextOf(bed, 'raft-inspector recover status'));
    assert.equal(reported.code, 0, reported.stdout + reported.stderr);
    await assertNotOnLaptop(bed, SECRET);

    await Promise.all(bed.members.map((n) => bed.stopService(n)));
    const undo = await bed.laptop(
      'raft-inspector recover undo case-etcd-1/plan.json --override data-moved-on --execute ' +
        `--confirm ${stopped.data.confirm}`,
    );
    assert.equal(undo.code, 0, undo.stdout + undo.stderr);
    const before = bed.traffic(LAPTOP).received;
    for (const words of [['apply'], ['apply', '--into', 'result'], ['rehearse']]) {
      const { code, stdout } = await bed.cli(['recover', ...words, '--json']);
      const { error } = JSON.parse(stdout) as { error: { rule: string; hint: string } };
      assert.deepEqual([code, error.rule], [4, 'plan-partial'], stdout);
      assert.match(error.hint, /recover run/);
    }
    assert.ok(bed.traffic(LAPTOP).received - before < 500_000);
    await assertNotOnLaptop(bed, SECRET);
  });

  for (const [first, second] of [
    [[], [FULL_COPY]],
    [[FULL_COPY], []],
  ])
    it(`continues a run ${first!.length > 0 ? 'with' : 'without'} a full copy in the other way`, async () => {
      const bed = theBed();
      const { confirm } = (await recoverRun(bed)).data;
      const execute = ['--execute', '--confirm', confirm];
      const stopped = await recoverRun(bed, [
        ...first!,
        ...execute,
        '--service-start',
        'false',
        '--service-stop',
        'systemctl stop etcd',
      ]);
      assert.notEqual(stopped.code, 0, stopped.said);
      assert.equal(stopped.data.events.find(({ step }) => step === 'apply')?.status, 'done', stopped.said);
      await assertRecovered(await recoverRun(bed, [...second!, ...execute]));
    });
});

describe('recover run with --data-on-hosts and two survivors of etcd', function () {
  this.timeout(900_000);
  const theBed = useBed({ product: 'etcd', hosts: 5 });

  it('fetches the log of the better one back to where the other ends, and recovers from it', async () => {
    const bed = theBed();
    await fillEtcd(bed, 4, 4);
    await bed.stopService(4);
    await fillEtcd(bed, 5, 2);
    const keys = await digestOfKeys(bed, 5);
    await Promise.all([1, 2, 3].map((n) => bed.wipe(n)));
    const result = await previewAndExecute(bed, 'recover', [FLAG]);
    assert.deepEqual([result.code, result.data.source], [0, 'etcd-5'], result.said);
    assert.doesNotMatch(result.said, /MaxListenersExceededWarning/);
    const logOf = (host: string): { firstIndex: number; lastIndex: number } => {
      const text = fs.readFileSync(bed.laptopPath(`${result.data.caseDir}/evidence/${host}.json`), 'utf8');
      return (JSON.parse(text) as Evidence).report.log;
    };
    const [ahead, behind] = [logOf('etcd-5'), logOf('etcd-4')];
    assert.ok(ahead.firstIndex < behind.lastIndex, JSON.stringify([ahead, behind]));
    await bed.waitHealthy();
    assert.equal(await digestOfKeys(bed, 4), keys);
  });
});

for (const product of ['vault', 'consul', 'nomad', 'native'] satisfies ProductName[])
  describe(`recover run with --data-on-hosts on ${product}`, function () {
    this.timeout(900_000);
    const theBed = useBed({ product });

    it('recovers from the only survivor, and leaves no data on the laptop', async () => {
      const bed = theBed();
      const written: Record<string, string> = { secret: SECRET };
      for (let at = 0; at < 16; at++) written[`filler-${at}`] = crypto.randomBytes(25_000).toString('hex');
      for (const [key, value] of Object.entries(written)) await bed.put(key, value, 3);
      await bed.waitHealthy();
      await Promise.all([bed.wipe(1), bed.wipe(2)]);
      if (product === 'vault') assert.match((await recoverRun(bed)).said, /of vault\.db were not read/);
      const report = await recover(bed, 'recover', FLAG);
      await bed.waitHealthy();
      assert.deepEqual(await bed.readAll(1), written);
      assert.equal(describeStoredValues(bed.laptopPath(report.caseDir)), null);
      await assertNotOnLaptop(bed, SECRET);
    });
  });

describe('recover run with --data-on-hosts on a kubeadm control plane', function () {
  this.timeout(1_800_000);
  const theBed = useBed(KUBEADM_BED);

  it('rehearses with the program of the container, and raises the revision', async () => {
    const bed = theBed();
    await deploy(bed, 3, 'kept');
    // An empty member that reaches the survivor may take its old place again, and then the cluster has a majority.
    await bed.cut(3);
    await Promise.all([reinstall(bed, 1), reinstall(bed, 2)]);
    await waitFor('the first host to found a cluster', async () => (await revisionOf(bed, 1)) > 150, 180_000, 1000);
    await bed.reconnect(3);
    const result = await previewAndExecute(bed, 'recover', [FLAG]);
    assert.deepEqual([rehearsalOf(result)?.status, rehearsalOf(result)?.host], ['done', 'cp-3'], result.said);
    await assertControlPlaneWorks(bed, result, ['kept']);
    assert.ok((await revisionOf(bed, 1)) > 1_000_000_000);
  });
});
