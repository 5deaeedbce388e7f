import assert from 'node:assert/strict';
import { productNamed } from '../../../../src/engine/products/index.ts';
import {
  describeEarlierPods,
  describeReturningVoters,
  isBlockCommand,
  type ReturningVotersFacts,
} from '../../../../src/engine/workflows/recover/run/returning-voters.ts';

function advise(addresses: readonly string[], more: Partial<ReturningVotersFacts> = {}): string[] {
  const voters = addresses.map((address, index) => ({ id: `id-${index + 1}`, name: null, addresses: [address] }));
  const product = productNamed('vault');
  return describeReturningVoters({ product, voters, formerVoterCount: 3, rebuild: 'recover', ...more });
}

const commands = (lines: readonly string[]): string[] => lines.filter(isBlockCommand);

describe('the advice on old voters that are unaccounted for', () => {
  it('is empty without such voters', () => {
    assert.deepEqual(advise([]), []);
  });

  it('names each voter, and says whether they are a majority', () => {
    const two = ['10.0.0.1:8201', '10.0.0.2:8201'];
    assert.match(advise(two)[0]!, /id-1 \(10\.0\.0\.1\) and id-2 \(10\.0\.0\.2\).*is a majority/);
    assert.match(advise(two, { formerVoterCount: 5 })[0]!, /Without a majority/);
  });

  it('blocks addresses and names', () => {
    const lines = commands(advise(['10.0.0.1:8201', 'https://[fd00::2]:8201', 'vault-3.example.org:8201']));
    assert.equal(lines.length, 3);
    assert.match(lines[0]!, /^sudo ip rule add .* to 10\.0\.0\.1$/);
    assert.match(lines[1]!, /^sudo ip -6 rule add .* to fd00::2$/);
    assert.match(lines[2]!, /getent ahostsv4 vault-3\.example\.org /);
  });

  it('never blocks a member of the new cluster, loopback, or what is not an address', () => {
    const members = [{ host: 'vault-4', address: 'https://10.0.0.1:8201' }];
    const lines = advise(['10.0.0.1:8301', 'vault-4:8201', '127.0.0.1:8201', '$(id):1', '-x:1', '0/0'], { members });
    assert.deepEqual(commands(lines), []);
    assert.match(lines.at(-1)!, /id-1, id-2, id-3, id-4, id-5 or id-6/);
  });

  it('speaks of volumes, and not of machines, if they were probably pods', () => {
    const voters = [{ id: 'id-1', name: null, addresses: ['10.0.0.1:8300'] }];
    const facts = { product: productNamed('consul'), voters, formerVoterCount: 3, rebuild: 'recover' } as const;
    const advice = describeEarlierPods(facts, 'the StatefulSet consul');
    assert.match(advice, /id-1 \(10\.0\.0\.1\).*pod of the StatefulSet consul, never give its volume.*by gossip/);
    assert.doesNotMatch(advice, /switched off|machine/);
  });

  it('has no commands where the new cluster rejects old voters', () => {
    assert.equal(advise(['10.0.0.1:7000'], { product: productNamed('native') }).length, 1);
  });
});
