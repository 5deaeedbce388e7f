import assert from 'node:assert/strict';
import { useBed } from '../bed/bed.ts';
import { ownFlags } from '../recover-product.ts';
import { assertFullStrength, killRun, recoverRun, writeKeys } from '../run-helpers.ts';

for (const product of ['etcd', 'vault'] as const)
  describe(`hosts: a serving cluster of ${product} that is rewound`, function () {
    this.timeout(400_000);
    const bed = useBed({ product });

    it('loses its leader last, and is finished after a kill before that stop', async () => {
      const keys = await writeKeys(bed(), 'saved', 1);
      const saved = await bed().cli(['snapshot', 'save', '-o', 'night.snap', ...bed().hostFlags()]);
      assert.equal(saved.code, 0, saved.stdout + saved.stderr);
      const rewind = async (name: string): Promise<string[]> => {
        await bed().put('later', 'is given up', 1);
        const flags = [
          ...ownFlags(bed()),
          '--snapshot',
          'night.snap',
          '--replace',
          bed().hostFlags()[1]!,
          '--case',
          name,
        ];
        const preview = await recoverRun(bed(), flags);
        assert.equal(preview.code, 0, preview.said);
        return [...flags, '--execute', '--confirm', preview.data.confirm];
      };

      const { data } = JSON.parse((await bed().cli(['member', 'list', ...bed().hostFlags(), '--json'])).stdout);
      const leader = data.members.find(({ isLeader }) => isLeader).name;
      const done = await recoverRun(bed(), await rewind('whole'));
      await assertFullStrength(bed(), done, keys);
      const stops = done.data.events.filter(({ step }) => step === 'stop');
      console.log(stops.map(({ host, startedAt, endedAt }) => `      ${host}: ${startedAt} to ${endedAt}`).join('\n'));
      assert.deepEqual([stops.length, stops.at(-1)?.host], [3, leader]);

      const line = await rewind('killed');
      const isKilled = await killRun(bed(), line, /"event":"step-ended","step":"stop"/);
      assert.ok(isKilled);
      await assertFullStrength(bed(), await recoverRun(bed(), line), keys);
    });
  });
