import assert from 'node:assert/strict';
import type { RunReport } from '../../src/engine/model/run-report.ts';
import { DirectoryStore } from '../../src/engine/workflows/repository/directory-store.ts';
import { readLease } from '../../src/engine/workflows/repository/lease.ts';
import { type Running, useBed, waitFor } from './bed/bed.ts';
import { envelopeOf } from './drill-on-bed.ts';
import { ATTESTED } from './run-helpers.ts';

for (const product of ['etcd', 'vault', 'consul', 'nomad'] as const)
  describe(`hosts: recover run on a repository of ${product} that a shipper feeds`, function () {
    this.timeout(300_000);
    this.bail(true);
    const bed = useBed({ product, hosts: 1, spares: 1 });
    let shipper: Running;
    let isWriting = true;
    let writes: Promise<void> | undefined;

    async function findWarning(host: number, ...words: string[]): Promise<string | undefined> {
      const answer = await bed().cli([
        'recover',
        'run',
        ...bed().hostFlags([host]),
        '--repo',
        'repo',
        '--json',
        ...words,
      ]);
      const { data, error } = envelopeOf<RunReport>(answer);
      assert.ok(data?.risks, answer.stdout);
      if (error?.message.startsWith('original-serves') !== true)
        return data.risks.find((risk) => risk.includes('drill run restore'));
      assert.equal(answer.code, 4);
      return `${error.message} ${error.hint}`;
    }

    const lease = async () => (await readLease(new DirectoryStore(bed().laptopPath('repo'))))!;

    before(async () => {
      await bed().put('first', 'kept');
      shipper = bed().spawnCli(['snapshot', 'follow', ...bed().hostFlags(), '--repo', 'repo']);
      await waitFor('the shipper', () => shipper.stdout.includes('"snapshot"'), 120_000, 300);
      await waitFor('a proof', async () => ((await lease()).shipped?.completeAtMs ?? 0) > 0);
    });
    after(async () => {
      isWriting = false;
      await writes;
    });

    it('refuses on a spare, names the drill, and goes on with an override', async () => {
      const warning = (await findWarning(2)) ?? '';
      assert.match(warning, /^original-serves: another cluster still serves and feeds this repository/);
      assert.equal(warning.includes('revokes leases'), product === 'vault');
      assert.match((await findWarning(2, '--override', 'original-serves')) ?? '', /^Another cluster still serves/);
    });

    it('does not warn on the cluster that feeds it, also in a rewind while clients write', async () => {
      assert.equal(await findWarning(1), undefined);
      const { index = 0 } = (await lease()).shipped ?? {};
      writes = (async () => {
        // oxlint-disable-next-line no-unmodified-loop-condition -- the test ends the loop
        for (let n = 0; isWriting; n++) await bed().put('busy', String(n));
      })();
      await waitFor('more entries', async () => ((await lease()).shipped?.index ?? 0) > index);
      assert.equal(await findWarning(1, '--until', String(index), '--replace', bed().name(1)), undefined);
      isWriting = false;
      await writes;
    });

    it('does not warn right after the loss of that cluster, although the shipper runs', async () => {
      await bed().stopService(1);
      assert.equal(await findWarning(2), undefined);
      assert.notEqual((await lease()).isReleased, true);
    });

    if (product === 'etcd')
      it('counts a restore as a proof, and warns on a spare that serves an earlier copy', async () => {
        const restore = ['recover', 'run', ...bed().hostFlags([2]), '--repo', 'repo', '--json', ...ATTESTED];
        const { confirm } = envelopeOf<RunReport>(await bed().cli(restore)).data;
        const restored = await bed().cli([...restore, '--execute', '--confirm', String(confirm)]);
        assert.equal(restored.code, 0, restored.stdout);
        assert.match((await bed().cli(['doctor', '--repo', 'repo'])).stdout, /a restore was last proven/);
        await bed().startService(1);
        for (let n = 0; n < 20; n++) await bed().put('later', String(n));
        const sinceMs = Date.now();
        await waitFor('a new proof', async () => ((await lease()).shipped?.completeAtMs ?? 0) > sinceMs);
        assert.match((await findWarning(2)) ?? '', /^Another cluster still serves/);
      });
  });
