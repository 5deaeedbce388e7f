import assert from 'node:assert/strict';
import type { CleanReport } from '../../../src/engine/workflows/recover/clean/leftover.ts';
import { useBed, waitFor } from '../bed/bed.ts';
import { HostOperator } from '../command-cases.ts';
import { ownFlags } from '../recover-product.ts';
import { previewAndExecute, writeKeys } from '../run-helpers.ts';

for (const product of ['consul', 'nomad', 'vault'] as const)
  describe(`recover clean on ${product}`, function () {
    this.timeout(400_000);
    const theBed = useBed({ product });

    it('proves that the cluster has the writes of a replaced member, and removes its data', async () => {
      const bed = theBed();
      const operator = new HostOperator(bed);
      const keys = await writeKeys(bed, 'kept', 1);
      await bed.stopService(3);
      const replaced = await previewAndExecute(bed, 'replace', ['--replace', bed.name(3), ...ownFlags(bed)]);
      assert.equal(replaced.code, 0, replaced.said);
      await bed.waitHealthy();
      const findKept = () => bed.root(3, 'find "$1" -path "*/.raft-inspector*/data/*"', bed.installer.dataDir);
      assert.notEqual(await findKept(), '');

      const { items, clusterId } = await waitFor('a preview', () => operator.run<CleanReport>('recover clean'));
      const verdicts = items.filter(({ kind }) => ['set-aside', 'case', 'unknown'].includes(kind));
      assert.deepEqual(
        verdicts.map(({ kind, action }) => `${action} ${kind}`),
        ['remove set-aside', 'remove case'],
        JSON.stringify(items),
      );
      await operator.run('recover clean', '--execute', '--confirm', clusterId!);
      assert.equal(await findKept(), '');
      await bed.restart(3);
      await bed.waitHealthy();
      assert.deepEqual(await bed.readAll(3), keys);
    });
  });
