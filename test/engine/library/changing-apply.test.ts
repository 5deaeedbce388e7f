import assert from 'node:assert/strict';
import { PracticeCluster } from '../../../src/engine/library/testing.ts';
import { CALL, LINEARIZABLE } from '../../helpers/embedded-members.ts';
import { until } from '../../helpers/lab.ts';
import { add, decode, DOUBLE, DoublingTally, encode, SwitchedTally, Tally } from './tallies.ts';

describe('library: a new version of apply', () => {
  let cluster: PracticeCluster;
  let Version: typeof Tally;
  let newest: Tally;
  async function start(members: number): Promise<void> {
    Version = Tally;
    cluster = await PracticeCluster.start({ machine: () => (newest = new Version()), members });
    await cluster.client.propose(add('a'), CALL);
  }
  afterEach(() => cluster.end());

  it('rewrites history if it treats old commands differently, even after a snapshot', async () => {
    await start(1);
    await cluster.client.takeSnapshot(CALL);
    Version = DoublingTally;
    await cluster.restart('n1');
    assert.deepEqual(decode((await cluster.client.query(encode({}), LINEARIZABLE)).result), { a: 2 });
  });

  it('keeps history through a rolling upgrade if a command switches it on', async () => {
    await start(3);
    Version = SwitchedTally;
    for (const id of cluster.ids) {
      await cluster.restart(id);
      await cluster.client.propose(add('a'), CALL);
    }
    for (const command of [DOUBLE, add('a'), add('end')]) await cluster.client.propose(command, CALL);
    for (const id of cluster.ids) {
      await cluster.restart(id);
      await until('the replay', () => newest.rows.has('end'));
      assert.equal(newest.rows.get('a')?.sum, 6);
    }
  });
});
