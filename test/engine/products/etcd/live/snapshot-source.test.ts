import assert from 'node:assert/strict';
import type { EtcdStatus } from '../../../../../src/engine/products/etcd/live/merge-members.ts';
import { chooseSnapshotSource } from '../../../../../src/engine/products/etcd/live/snapshot-source.ts';

const at = (memberId: string, appliedIndex: number) =>
  ({ memberId, endpoint: memberId, appliedIndex, leader: 'a', term: 2, isLearner: false }) as EtcdStatus;
const choose = async (named: string[], later: EtcdStatus[] = []) =>
  (await chooseSnapshotSource([at('a', 9), at('b', 9), at('c', 7)], named, async () => later))?.memberId;

describe('the source of an etcd snapshot, among made statuses', () => {
  it('is a current follower if all are named', async () => assert.equal(await choose(['a', 'b', 'c']), 'b'));

  it('is the named member if it is current or catches up', async () => {
    assert.equal(await choose(['a']), 'a');
    assert.equal(await choose(['c'], [at('c', 9)]), 'c');
  });

  it('is another member if the named one stays behind', async () =>
    assert.equal(await choose(['c'], [at('c', 8)]), 'b'));
});
