import assert from 'node:assert/strict';
import { LayeredState } from '../../../../src/engine/raft/machines/table/layered-state.ts';
import { MemoryKvStore } from '../../../helpers/memory-kv-store.ts';

describe('the layers of a state', () => {
  it('show the newest change of a key while an older one is being stored', async () => {
    const store = new MemoryKvStore();
    const state = new LayeredState(store, 'pairs');
    const key = Uint8Array.of(1);
    const revisions = (): unknown[] => [
      state.get(key)?.revision,
      ...[...state.range(new Uint8Array(0), undefined)].map(([, record]) => record.revision),
    ];
    state.set({ key, value: key, revision: 1 });
    const operations = state.beginStoring();
    assert.deepEqual(revisions(), [1, 1]);
    state.set({ key, value: key, revision: 2 });
    assert.deepEqual(revisions(), [2, 2]);
    state.delete(key);
    assert.deepEqual(revisions(), [undefined]);
    await store.transact(operations);
    state.endStoring();
    assert.deepEqual(revisions(), [undefined]);
  });
});
