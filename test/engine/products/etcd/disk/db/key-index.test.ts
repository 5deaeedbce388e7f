import assert from 'node:assert/strict';
import { KeyIndex } from '../../../../../../src/engine/products/etcd/disk/db/key-index.ts';

const UPDATES = 1_000_000;
const KEY_OF_UPDATE: Record<string, (update: number) => number> = {
  'all keys are new': (update) => update,
  'there is one key': () => 7,
  'keys return': (update) => (update * 7919) % 150_001,
  'one key is hot among new ones': (update) => (update % 2 === 0 ? 0 : update),
};

describe('the index of user keys', () => {
  for (const [name, keyOf] of Object.entries(KEY_OF_UPDATE)) {
    it(`applies the updates of each key once and in order when ${name}`, () => {
      const last = new Int32Array(UPDATES + 1);
      let applied = 0;
      const index = new KeyIndex((before, note, update) => {
        assert.equal(before, last[keyOf(update)]);
        assert.ok(update > -before && note === update % 4);
        applied++;
        return (last[keyOf(update)] = -update);
      });
      const key = new DataView(new ArrayBuffer(7));
      for (let update = 1; update <= UPDATES; update++) {
        key.setUint32(3, keyOf(update));
        index.meet(key, 0, 7, update % 4, update);
      }
      const keys = new Set(Array.from({ length: UPDATES }, (_, i) => keyOf(i + 1))).size;
      assert.ok(UPDATES - applied < 2 * keys + 1000, 'the queue grows with the keys, not with the updates');
      index.finish();
      assert.equal(applied, UPDATES);
    });
  }
});
