import assert from 'node:assert/strict';
import { type ClusterView, groupByCluster } from '../../../src/engine/live/mixed-clusters.ts';

describe('endpoints by cluster', () => {
  const view = (
    endpoint: string,
    memberIds: string[],
    leader: string | null,
    clusterId: string | null = 'c',
  ): ClusterView => ({
    endpoint,
    clusterId,
    memberIds,
    addresses: memberIds.map((id) => `${id}:8300`),
    leader,
  });
  const ALL = ['s1', 's2', 's3'];

  function groups(...views: ClusterView[]): string[] {
    const found = groupByCluster(views);
    assert.deepEqual(groupByCluster(views.toReversed()), found, 'the order does not matter');
    return found.map(({ endpoints }) => endpoints.join(' '));
  }

  it('are one cluster during an election, and beside a server that knows nothing yet', () => {
    assert.deepEqual(
      groups(view('a', ALL, 's1'), view('b', ALL, 's2'), view('c', ALL, null), view('d', [], null, null)),
      ['a b c'],
    );
  });

  it('are two where the ids differ, although the members have the same names', () => {
    assert.deepEqual(groups(view('a', ALL, 's1'), view('b', ALL, 's1', 'd')), ['a', 'b']);
  });

  it('are two where a recovered member and its former cluster each have a leader', () => {
    assert.deepEqual(groups(view('a', ['s1'], 's1'), view('b', ALL, 's2'), view('c', ALL, 's2')), ['a', 'b c']);
  });
});
