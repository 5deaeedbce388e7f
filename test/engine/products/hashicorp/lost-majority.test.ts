import assert from 'node:assert/strict';
import { HEALTH } from '../../../../src/engine/products/hashicorp/live/api.ts';
import { hasLostMajority } from '../../../../src/engine/products/hashicorp/live/lost-majority.ts';

describe('a Vault node that calls itself active', () => {
  /** The first server is the active node, and the first three are voters. */
  function judge(...contacts: string[]): boolean {
    const servers = contacts.map((lastcontact, at) => ({
      id: `v${at}`,
      voter: at < 3,
      leader: at === 0,
      healthy: at === 0,
      lastcontact,
      lastterm: 0,
      lastindex: 0,
    }));
    return hasLostMajority(servers, HEALTH.parse({ servers }).servers ?? []);
  }

  it('has lost its majority only if most voters have been silent for long', () => {
    assert.equal(judge('0s', '18.001s', '2m3s', '1s'), true);
    assert.equal(judge('0s', '18.001s', '4s', '1h0m0s'), false);
    assert.equal(judge('0s'), false);
  });
});
