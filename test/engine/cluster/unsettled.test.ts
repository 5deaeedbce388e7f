import assert from 'node:assert/strict';
import { observed } from '../../../src/engine/cluster/fact.ts';
import { groupClusters } from '../../../src/engine/cluster/situation/members.ts';
import { isUnsettled } from '../../../src/engine/cluster/unsettled.ts';
import { provenCluster } from '../../../src/engine/cluster/view.ts';
import { Described } from './described-hosts.ts';

/** The states of the hosts a, b and c, in the words of test/testdata/courses. */
const CASES: [title: string, isAskedAgain: boolean, ...states: string[]][] = [
  ['all serve', false, 'serving', 'serving', 'serving'],
  ['one is stopped', false, 'serving down=c', 'serving down=c', 'stopped'],
  ['one is sealed', false, 'serving down=c', 'serving down=c', 'sealed'],
  ['one runs as another member', false, 'serving down=c', 'serving down=c', 'no-leader id=x'],
  ['the only survivor has no leader', false, 'stopped', 'empty', 'no-leader'],
  ['a read through one timed out', true, 'serving', 'serving', 'unconfirmed'],
  ['one did not answer', true, 'serving', 'serving', 'silent'],
  ['one serves, and was too slow for the list', true, 'serving down=c', 'serving', 'serving'],
  ['a majority runs, and may be electing', true, 'no-leader', 'no-leader', 'stopped'],
];

describe('the survey of recover run', () => {
  it('does not take a server that has not told its cluster id for another cluster', () => {
    const [a, ...others] = new Described('host a state=serving cluster=nomad\nhost b state=serving').facts.hosts;
    const clusters = groupClusters([
      { ...a!, cluster: observed({ ...provenCluster(a!)!, isUnnamed: true }) },
      ...others,
    ]);
    assert.deepEqual(
      clusters.map(({ list }) => list.clusterId),
      ['c1'],
    );
  });

  for (const [title, isAskedAgain, ...states] of CASES)
    it(`${isAskedAgain ? 'asks again' : 'decides at once'} if ${title}`, () => {
      const { hosts } = new Described(states.map((state, at) => `host ${'abc'[at]} state=${state}`).join('\n')).facts;
      assert.equal(isUnsettled(hosts, 3), isAskedAgain);
    });
});
