import assert from 'node:assert/strict';
import type { EndpointFacts } from '../../../../src/engine/live/endpoint-state.ts';
import { askAgent } from '../../../../src/engine/products/hashicorp/live/ask-endpoint.ts';

/** The state of a stand-in for a server without a leader. It does not answer the calls that are left out. */
async function stateOf(bodies: Record<string, unknown>): Promise<EndpointFacts['state']> {
  const all: Record<string, unknown> = { '/v1/status/leader?stale': '', ...bodies };
  const get = async (path: string) =>
    path in all ? { status: 200, headers: {}, body: JSON.stringify(all[path]) } : null;
  let facts: EndpointFacts = {};
  await askAgent('consul', get, (more) => (facts = { ...facts, ...more }));
  return facts.state;
}

const self = (term: string) => ({ '/v1/agent/self': { Member: { Tags: {} }, Stats: { raft: { term } } } });

describe('a Consul or Nomad server without a leader', () => {
  it('is empty if it says that it has no peers, or no term', async () => {
    for (const bodies of [{ '/v1/status/peers?stale': [] }, { '/v1/status/peers?stale': null }, self('0')])
      assert.equal(await stateOf(bodies), 'empty');
  });

  it('is not called empty because its answers are late', async () => {
    assert.equal(await stateOf({}), 'no-leader');
    assert.equal(await stateOf(self('7')), 'no-leader');
  });
});
