import assert from 'node:assert/strict';
import { Generations } from '../../../../../../src/engine/products/etcd/disk/db/generations.ts';

describe('keys of an etcd db', () => {
  it('a row without a key, which a raised revision leaves, is no live key', () => {
    const generations = new Generations(0, 9);
    const bytes = new DataView(Uint8Array.of(1, 2).buffer);
    generations.add(bytes, 0, 1, 2, false, 0);
    generations.add(bytes, 1, 2, 3, false, 1);
    generations.add(bytes, 0, 0, 9, false, 2);
    assert.equal(generations.finish(), true);
    assert.equal(generations.liveKeys, 2);
  });
});
