import assert from 'node:assert/strict';
import { withRows } from '../../../src/engine/cluster/endpoints.ts';
import { endpointState } from '../../../src/engine/live/endpoint-state.ts';

describe('the version of a sealed member', () => {
  function versionAfter(own: string): string | null | undefined {
    const list = { leader: 'b', members: [{ id: 'a', name: 'a', addresses: ['a:8201'], version: '1.15.2' }] };
    const row = { ...endpointState('a:8200', { state: 'sealed', memberId: 'a', version: own }), host: 'a' };
    return withRows(list as never, [row]).members[0]?.version;
  }

  it('does not differ from the others by an edition that only the server itself tells', () => {
    assert.equal(versionAfter('1.15.2+ent'), '1.15.2');
  });

  it('is its own after an upgrade', () => {
    assert.equal(versionAfter('1.16.0+ent'), '1.16.0+ent');
  });
});
