import assert from 'node:assert/strict';
import { useBed } from '../bed/bed.ts';
import { etcdInstaller } from '../bed/products/etcd.ts';
import { assertFullStrength, assertSurvivesRestart, killRun, recoverRun, writeKeys } from '../run-helpers.ts';

const MOST_ROUNDS = 12;

for (const minor of ['3.5', '3.4'] as const)
  describe(`hosts: learners of etcd ${minor} that get a snapshot`, function () {
    this.timeout(900_000);
    const bed = useBed({ product: etcdInstaller(minor) });
    let keys: Record<string, string>;

    before(async () => {
      keys = await writeKeys(bed(), 'saved', 1);
      const saved = await bed().cli(['snapshot', 'save', '-o', 'night.snap', ...bed().hostFlags()]);
      assert.equal(saved.code, 0, saved.stdout + saved.stderr);
    });

    async function loseAll(name: string): Promise<string[]> {
      await Promise.all(bed().members.map((n) => bed().wipe(n)));
      const flags = ['--snapshot', 'night.snap', '--case', name];
      const preview = await recoverRun(bed(), flags);
      assert.equal(preview.code, 0, preview.said);
      return [...flags, '--execute', '--confirm', preview.data.confirm];
    }

    // Whether a learner stalls is a race within etcd, so both tests restore until one has.
    it("serve without waiting for etcd's time-out", async () => {
      let logs = '';
      for (let round = 1; !logs.includes('Stopped etcd'); round++) {
        assert.ok(round <= MOST_ROUNDS, 'no learner was restarted');
        await assertFullStrength(bed(), await recoverRun(bed(), await loseAll(`whole-${round}`)), keys);
        logs = (await Promise.all([2, 3].map((n) => bed().log(n, 2000)))).join('');
        assert.doesNotMatch(logs, /failed to publish|publish error/);
      }
      await assertSurvivesRestart(bed(), keys);
    });

    it('are finished after a kill between the stop and the start', async () => {
      // This keeps the server down for long enough to be seen.
      const slow = `mkdir -p /run/systemd/system/etcd.service.d; cd /run/systemd/system/etcd.service.d
printf '[Service]\\nExecStopPost=/bin/sleep 3\\n' >slow.conf; systemctl daemon-reload`;
      const isStopped = 'ls /var/lib/etcd/member/snap/*.snap && [ "$(systemctl show -p MainPID --value etcd)" = 0 ]';
      const ask = async (n: number): Promise<boolean> => (await bed().tryRoot(n, isStopped)).code === 0;
      for (let round = 1; round <= MOST_ROUNDS; round++) {
        const line = await loseAll(`killed-${round}`);
        await Promise.all([2, 3].map((n) => bed().root(n, slow)));
        if (await killRun(bed(), line, async () => (await Promise.all([2, 3].map(ask))).includes(true)))
          return assertFullStrength(bed(), await recoverRun(bed(), line), keys);
      }
      assert.fail('no learner was restarted');
    });
  });
