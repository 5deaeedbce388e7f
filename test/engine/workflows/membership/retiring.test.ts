import assert from 'node:assert/strict';
import { warnOfRejoin } from '../../../../src/engine/workflows/membership/retiring.ts';
import { listAdviceLines } from '../../../../src/cli/render/new-member.ts';
import { createStyle } from '../../../../src/cli/render/style.ts';
import { type MembershipRequest, planMembership } from '../../../../src/engine/operations/members/plan.ts';
import { down, listOf, member } from '../../../helpers/fake-live-cluster.ts';

describe('the preview of member remove', () => {
  it('warns of a running server that would rejoin, and of no other', () => {
    const list = listOf([member('n1'), member('n2'), member('n3'), member('n4'), down('n5')]);
    const warnings = (kind: 'consul' | 'nomad' | 'vault', id: string) =>
      warnOfRejoin(planMembership({ kind: 'remove', id }, list, kind), kind).map(({ message }) => message);
    for (const kind of ['consul', 'nomad'] as const)
      assert.deepEqual([warnings(kind, 'n2'), warnings(kind, 'n5')], [['n2 cannot be removed while it runs'], []]);
    assert.deepEqual(warnings('vault', 'n2'), []);
  });
});

describe('the result of member add', () => {
  it('reminds of the lists of hosts that the operator keeps', () => {
    const list = listOf([member('n1'), member('n2'), member('n3')]);
    const style = createStyle({ width: 200, terminal: false, verbose: false, colour: false });
    const advice = (request: MembershipRequest) =>
      [...listAdviceLines(planMembership(request, list, 'native'), style)].join(' ');
    assert.match(
      advice({ kind: 'add', id: 'n4', name: 'n4', address: '127.0.0.1:7004' }),
      /host of n4 to your profiles/,
    );
    assert.equal(advice({ kind: 'remove', id: 'n3' }), '');
  });
});
