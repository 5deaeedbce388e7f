import assert from 'node:assert/strict';
import { compareHosts, describeUnnamed, findReturned, placeHosts } from '../../../src/engine/cluster/named-hosts.ts';
import type { LiveMember } from '../../../src/engine/live/member-list.ts';
import type { ChangeRecord } from '../../../src/engine/model/change-record.ts';
import { down, listOf, member } from '../../helpers/fake-live-cluster.ts';

const at = (n: number) => ({ addresses: [`10.0.0.${n}:2380`] });
const up = (...numbers: number[]) => numbers.map((n) => member(`n${n}`, at(n)));
const server = (name: string) => ({ name: `host-of-${name}`, identity: { id: null, name, address: null } });
const recordOf = (command: string, args: string[], leaving: string[][], members = ['n1', 'n2', 'n3']) =>
  ({ command, args, leaving, members, voters: 3, isOpen: false }) as unknown as ChangeRecord;
const REPLACED = recordOf('member replace', ['n3', 'n4'], [['n3']]);

function compare(
  members: LiveMember[],
  examined: string[],
  unusable: string[],
  more?: Parameters<typeof compareHosts>[2],
) {
  const { unnamed, ...rest } = compareHosts(listOf(members), placeHosts(members, examined.map(server), unusable), more);
  return { unnamed: unnamed.map(({ id }) => id), ...rest };
}

describe('the named hosts and the members', () => {
  const SAME = { unnamed: [], retired: [], unneeded: [] };

  it('agree if each member has a host, whatever its name, and beside a spare', () => {
    assert.deepEqual(compare(up(1, 2, 3), ['n1', 'n2', 'n3', 'spare'], []), SAME);
    assert.deepEqual(compare(up(1, 2, 3), ['n1'], ['n2', '10.0.0.3']), SAME);
    assert.deepEqual(compare([...up(1, 2), down('n3', at(3))], ['n1', 'n2'], ['alias']), SAME);
  });

  it('differ by the members that have joined, also if the numbers are equal', () => {
    assert.deepEqual(compare(up(1, 2, 3, 4, 5), ['n1', 'n2', 'n3'], []).unnamed, ['n4', 'n5']);
    assert.deepEqual(compare(up(1, 2, 4), ['n1', 'n2', 'n3'], []).unnamed, ['n4']);
    assert.deepEqual(compare([...up(1, 2), down('n3', at(3))], ['n1', 'n2'], []).unnamed, ['n3']);
    assert.match(
      describeUnnamed(listOf(up(1, 2, 3, 4, 5)), up(5, 4)),
      /^2 of 5 members are not examined, .*: n4 and n5$/,
    );
  });

  it('do not need a silent host on which no missing member can be', () => {
    const members = [...up(1, 4, 5, 6), down('n2', at(2))];
    assert.deepEqual(compare(members, ['n1'], ['n2', 'n3']).unneeded, ['n3']);
    assert.deepEqual(compare(members, ['n1'], ['alias', 'n3']).unneeded, []);
    assert.deepEqual(compare(members, ['n1'], ['n2', 'n3'], { dropsMembers: true }).unneeded, []);
  });

  it('know a host as retired from the record, unless its member was to come back', () => {
    const retired = (record: ChangeRecord, members = up(1, 2, 4)) =>
      compare(members, ['n1', 'n2'], ['n3'], { record, dropsMembers: true }).retired;
    assert.deepEqual(retired(REPLACED), ['n3']);
    assert.deepEqual(retired(recordOf('member add', ['n5'], [['n3']], ['n1', 'n2', 'n4'])), ['n3']);
    assert.deepEqual(retired(REPLACED, up(1, 2, 3)), []);
    assert.deepEqual(retired(REPLACED, up(7, 8, 9)), [], 'the record is of another cluster');
    assert.deepEqual(retired(recordOf('member replace', ['n3', 'n3'], [['n3']])), []);
    assert.deepEqual(retired(recordOf('member add', ['n3'], [['n3']], ['n1', 'n2'])), []);
    assert.deepEqual(retired(recordOf('member remove', ['n5'], [['n3'], ['n5']])), [], 'it was a member again by then');
  });

  it('show a replaced voter that has joined again', () => {
    assert.equal(findReturned(listOf(up(1, 2, 3, 4)), REPLACED)?.id, 'n3');
    assert.equal(findReturned(listOf(up(1, 2, 4)), REPLACED), undefined);
    assert.equal(findReturned(listOf(up(1, 2, 3, 4)), { ...REPLACED, isOpen: true }), undefined);
    assert.equal(findReturned(listOf(up(1, 2, 3, 4)), recordOf('member add', ['n3'], [['n3']])), undefined);
  });
});
