import assert from 'node:assert/strict';
import { productNamed } from '../../../../src/engine/products/index.ts';
import {
  describeEarlierPods,
  describeReturningVoters,
  type ReturningVotersFacts,
} from '../../../../src/engine/workflows/recover/run/returning-voters.ts';

function advise(addresses: readonly string[], more: Partial<ReturningVotersFacts> = {}, blocked = 0): string[] {
  const voters = addresses.map((address, index) => ({
    id: `id-${index + 1}`,
    name: `id-${index + 1}`,
    addresses: [address],
  }));
  const product = productNamed('vault');
  const blocks = voters
    .slice(0, blocked)
    .map(({ id }, at) => ({ name: id, ip: `10.0.0.${at + 1}`, port: 8201, kind: 'lost' as const, isBlocked: true }));
  return describeReturningVoters({ product, voters, formerVoterCount: 3, rebuild: 'recover', ...more }, blocks);
}

describe('the advice on old voters that are unaccounted for', () => {
  it('is empty without such voters', () => {
    assert.deepEqual(advise([]), []);
  });

  it('names each voter, and says whether they are a majority', () => {
    const two = ['10.0.0.1:8201', '10.0.0.2:8201'];
    assert.match(advise(two)[0]!, /id-1 \(10\.0\.0\.1\) and id-2 \(10\.0\.0\.2\).*is a majority/);
    assert.match(advise(two, { formerVoterCount: 5 })[0]!, /Without a majority/);
  });

  it('says who is blocked, and what the others can do', () => {
    const two = ['10.0.0.1:8201', 'vault-2:8201'];
    assert.match(advise(two, {}, 2).join(), /blocks id-1 \(10\.0\.0\.1\) and id-2 \(10\.0\.0\.2\)/);
    assert.doesNotMatch(advise(two, {}, 2).join(), /depose/);
    assert.match(advise(two, {}, 1).at(-1)!, /only to id-2\. .*depose/);
    assert.match(advise(two).join(), /depose/);
  });

  it('speaks of volumes, and not of machines, if they were probably pods', () => {
    const voters = [{ id: '1472ede8-b818-4c11-9d6e-0c5f3a7b2e90', name: null, addresses: ['10.0.0.1:8300'] }];
    const facts = { product: productNamed('consul'), voters, formerVoterCount: 3, rebuild: 'recover' } as const;
    const advice = describeEarlierPods(facts, 'the StatefulSet consul');
    assert.match(advice, /old voter 10\.0\.0\.1\..*pod of the StatefulSet consul, never give its volume.*by gossip/);
    assert.doesNotMatch(advice, /switched off|machine/);
  });
});
