import assert from 'node:assert/strict';
import { listAtJoin } from '../../../../../src/engine/workflows/recover/run/choose.ts';

describe('the members against which a join is forecast', () => {
  it('have used up the id of the member that is replaced, unless its join is continued', () => {
    const [kept, replaced] = ['a', 'b'].map((id) => ({ id, name: id, addresses: [`${id}:1`] }));
    const joiner = { identity: { id: 'b', name: 'b', address: 'b:1' } };
    const list = { members: [kept, replaced], removedIds: [] };
    assert.deepEqual(listAtJoin(list, joiner, [joiner], false), { members: [kept], removedIds: ['b'] });
    assert.deepEqual(listAtJoin(list, joiner, [joiner], true), { members: [kept], removedIds: [] });
  });
});
