import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { Evidence } from '../../../src/engine/model/evidence.ts';
import { describeStoredValues } from '../../../src/engine/workflows/recover/run/stored-values.ts';
import { type Bed, LAPTOP, useBed, waitFor } from '../bed/bed.ts';
import { assertNotOnLaptop, digestOfKeys, fillEtcd, SECRET } from '../data-on-hosts-helpers.ts';
import { previewAndExecute, recoverRun, type RunResult } from '../run-helpers.ts';

const FULL_COPY = '--no-data-on-hosts';

const DROP_IN =
  'd=/etc/systemd/system/etcd.service.d; mkdir -p $d; printf %s "$1" >$d/test.conf; systemctl daemon-reload';

/** Runs a command line on the laptop, and returns the first command that it suggests. */
async function nextOf(bed: Bed, line: string): Promise<string> {
  const { stdout, stderr } = await bed.laptop(line);
  return /^Next: (.*)$/m.exec(stdout + stderr)?.[1] ?? assert.fail(stdout + stderr);
}

describe('recover run with the data on the hosts of etcd', function () {
  this.timeout(900_000);
  this.bail(true);
  const theBed = useBed({ product: 'etcd', electionMs: 500 });
  let keys: string;
  async function loseMajority(): Promise<void> {
    const bed = theBed();
    await bed.put('secret', SECRET, 3);
    await fillEtcd(bed, 3, 4);
    keys = await digestOfKeys(bed, 3);
    await Promise.all([bed.wipe(1), bed.wipe(2)]);
  }
  before(loseMajority);

  async function assertRecovered(result: RunResult): Promise<void> {
    assert.deepEqual([result.code, result.data.voters.healthy], [0, 3], result.said);
    await theBed().waitHealthy();
    assert.equal(await digestOfKeys(theBed(), 1), keys);
  }

  it('leaves no stored value on the laptop if a signal ends the preview', async () => {
    const bed = theBed();
    const caseDir = bed.laptopPath('case-etcd-1');
    const holdsValues = (): boolean =>
      fs
        .readdirSync(caseDir, { recursive: true, encoding: 'utf8' })
        .some((file) => file.endsWith('snap/db') && fs.readFileSync(`${caseDir}/${file}`).includes('small-7'));
    for (const signal of ['SIGTERM', 'SIGHUP', 'SIGINT'] as const) {
      const preview = bed.spawnCli(['recover', 'run', ...bed.hostFlags()]);
      await waitFor('stored values in the case', holdsValues, 90_000, 5);
      const { code, stdout } = await preview.killGroup(signal);
      assert.notEqual(code, 0, stdout);
      assert.equal(holdsValues(), false, signal);
      assert.equal(describeStoredValues(caseDir), null, signal);
      await assertNotOnLaptop(bed, 'filler/4-30');
    }
  });

  it('says in the preview that the disk is too small for the result, and needs no room for a second copy', async () => {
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
    await leave(150);
    const result = await previewAndExecute(bed, 'recover');
    await assertRecovered(result);
    await leave(2000);
  });

  it('is continued by the Next of recover status, and its plan is refused by the single steps', async () => {
    const bed = theBed();
    // The commands below find the case only if there is one.
    await bed.client(['rm', '-r', 'case-etcd-1']);
    await loseMajority();
    await bed.root(3, DROP_IN, '[Service]\nRestart=no\nExecStartPre=/bin/false\n');
    const stopped = await previewAndExecute(bed, 'recover');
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
    [[FULL_COPY], []],
    [[], [FULL_COPY]],
  ])
    it(`continues a run ${first!.length > 0 ? 'with' : 'without'} a full copy in the other way`, async () => {
      const bed = theBed();
      await bed.reset();
      await loseMajority();
      const { confirm, caseDir } = (await recoverRun(bed)).data;
      const execute = ['--execute', '--confirm', confirm];
      const failing = ['--service-start', 'false', '--service-stop', 'systemctl stop etcd'];
      const stopped = await recoverRun(bed, [...first!, ...execute, ...failing]);
      assert.notEqual(stopped.code, 0, stopped.said);
      assert.equal(stopped.data.events.find(({ step }) => step === 'apply')?.status, 'done', stopped.said);
      const done = await bed.cli(['recover', 'run', ...bed.hostFlags(), ...second!, ...execute]);
      assert.equal(done.code, 0, done.stdout + done.stderr);
      await bed.waitHealthy();
      assert.equal(await digestOfKeys(bed, 1), keys);
      if (first!.length === 0) return;

      // The printed command removes the copy, which an undo does not need.
      await assert.rejects(assertNotOnLaptop(bed, SECRET));
      await bed.client(['sh', '-c', /^ +(rm -rf -- .*)$/m.exec(done.stdout)?.[1] ?? assert.fail(done.stdout)]);
      await assertNotOnLaptop(bed, SECRET);
      assert.equal(describeStoredValues(bed.laptopPath(caseDir)), null);
      const undone = await bed.laptop(await nextOf(bed, 'raft-inspector recover undo --execute'));
      assert.equal(undone.code, 0, undone.stdout + undone.stderr);
    });
});

describe('recover run with the data on two survivors of etcd', function () {
  this.timeout(900_000);
  const theBed = useBed({ product: 'etcd', hosts: 5, electionMs: 500 });

  it('fetches the log of the better one back to where the other ends, and recovers from it', async () => {
    const bed = theBed();
    await fillEtcd(bed, 4, 4);
    await bed.stopService(4);
    await fillEtcd(bed, 5, 2);
    const keys = await digestOfKeys(bed, 5);
    await Promise.all([1, 2, 3].map((n) => bed.wipe(n)));
    const result = await previewAndExecute(bed, 'recover');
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
