import assert from 'node:assert/strict';
import { PinnedStore } from '../../src/engine/workflows/repository/pinned-store.ts';
import { MemoryStore } from './model/memory-store.ts';

describe('the repository of a process that keeps running', () => {
  for (const how of ['found', 'written'])
    it(`stores nothing in plain form after it has ${how} an encrypted snapshot, even if that is lost`, async () => {
      const inner = new MemoryStore();
      const store = new PinnedStore(inner);
      await (how === 'found' ? inner : store).put('snapshots/1.snap.age', []);
      await store.check();
      inner.objects.delete('snapshots/1.snap.age');
      for (const name of ['snapshots/2.snap', 'log/2/1.gz']) await assert.rejects(store.put(name, []), /was encrypted/);
      for (const name of ['snapshots/2.snap.age', 'log/2/1.gz.age', 'log/2/1.tgz']) await store.put(name, []);
    });
});
