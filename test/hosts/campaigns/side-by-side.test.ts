import assert from 'node:assert/strict';
import { useBed } from '../bed/bed.ts';
import { ownFlags } from '../recover-product.ts';
import { assertFullStrength, killRun, recoverRun, type RunResult, writeKeys } from '../run-helpers.ts';

function assertOverlap({ data }: RunResult): void {
  const [first, second] = data.events.filter(({ step }) => step === 'join');
  assert.ok(second!.startedAt < first!.endedAt!, JSON.stringify([first, second]));
}

for (const product of ['consul', 'nomad', 'vault'] as const)
  describe(`hosts: two servers of ${product} that join side by side`, function () {
    this.timeout(400_000);
    const bed = useBed({ product });
    let keys: Record<string, string> = {};
    let cases = 0;

    async function loseMajority(): Promise<string[]> {
      keys = { ...keys, ...(await writeKeys(bed(), `round-${(cases += 1)}`, 3)) };
      await bed().waitHealthy();
      await bed().readAll(3);
      await Promise.all([bed().wipe(1), bed().wipe(2)]);
      const flags = [...ownFlags(bed()), '--case', `case-${cases}`];
      const preview = await recoverRun(bed(), flags);
      assert.equal(preview.data?.situation, 'recover', preview.said);
      return [...flags, '--execute', '--confirm', preview.data.confirm];
    }

    it('make a majority without the source', async () => {
      const done = await recoverRun(bed(), await loseMajority());
      await assertFullStrength(bed(), done, keys);
      assertOverlap(done);
      await bed().stopService(3);
      await bed().put('without-source', (keys['without-source'] = 'kept'), 1);
      await bed().startService(3);
      await bed().waitHealthy();
    });

    it('are finished after a kill while one waits for the settings of the other', async () => {
      const line = await loseMajority();
      const isKilled = await killRun(bed(), line, /"step":"join"[^]*"step":"join"/);
      assert.ok(isKilled);
      await assertFullStrength(bed(), await recoverRun(bed(), line), keys);
    });

    it('are finished after a kill when both have just been started', async () => {
      const line = await loseMajority();
      const isKilled = await killRun(bed(), line, async () => {
        const asked = [1, 2].map((n) => bed().root(n, `systemctl show -p MainPID --value ${product}`));
        return (await Promise.all(asked)).every((pid) => Number(pid) > 0);
      });
      assert.ok(isKilled);
      await assertFullStrength(bed(), await recoverRun(bed(), line), keys);
    });
  });

describe('hosts: two lost servers of five', function () {
  this.timeout(400_000);
  const bed = useBed({ product: 'consul', hosts: 5 });

  it('are replaced side by side while the others serve', async () => {
    await Promise.all([bed().wipe(4), bed().wipe(5)]);
    const keys = await writeKeys(bed(), 'before', 1);
    const preview = await recoverRun(bed());
    assert.equal(preview.data?.situation, 'replace', preview.said);
    const done = await recoverRun(bed(), ['--execute', '--confirm', preview.data.confirm]);
    await assertFullStrength(bed(), done, keys);
    assertOverlap(done);
  });
});
