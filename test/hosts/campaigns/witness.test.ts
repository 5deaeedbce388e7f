// The stories with an event during a change pass only as long as their witness sees no harm. Here the harm is planted.
import assert from 'node:assert/strict';
import { killServer } from '../../outages/real/servers.ts';
import { siteOnHosts } from '../../outages/real/changes/on-hosts.ts';
import { parseChangeStory } from '../../outages/real/changes/story.ts';
import { Witness } from '../../outages/real/changes/witness.ts';
import { makeStage } from '../../outages/real/stage.ts';
import { useBed, waitFor } from '../bed/bed.ts';

describe('the witness of a change', function () {
  this.timeout(300_000);
  const bed = useBed({ product: 'etcd', electionMs: 500 });

  it('accepts the stop of a spare voter, and reports the stop of one that the majority needs', async () => {
    const stage = makeStage(bed());
    const site = siteOnHosts(stage, parseChangeStory('restart/stop1/crash'));
    const witness = new Witness(site);
    const awaitWrites = (): Promise<unknown> => {
      const before = site.listAcknowledged().length;
      return waitFor('writes', () => site.listAcknowledged().length > before + 2);
    };
    try {
      await awaitWrites();
      await bed().stopService(1);
      await awaitWrites();
      await bed().startService(1);
      await awaitWrites();
      witness.expectFailure(2);
      await killServer(stage, 2);
      await awaitWrites();
      assert.deepEqual(witness.harms, []);

      await bed().stopService(3);
      await waitFor('the harm', () => witness.harms.length > 0, 60_000);
    } finally {
      await witness.end();
    }
    assert.deepEqual(witness.harms, ['the stop of etcd-3 has taken the majority of etcd-1, etcd-2, etcd-3 away']);
  });

  it('misses the acknowledged keys that no disk holds', async () => {
    const site = siteOnHosts(makeStage(bed()), parseChangeStory('restart/stop1/crash'));
    await Promise.all([2, 3].map((n) => bed().startService(n)));
    await waitFor('a write', () => site.write(1));
    assert.deepEqual(await site.listMissing(), []);
    await Promise.all([1, 2, 3].map((n) => bed().wipe(n)));
    assert.deepEqual(await site.listMissing(), site.listAcknowledged());
  });
});
