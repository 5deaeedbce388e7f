import assert from 'node:assert/strict';
import { fileNameFor, hexNameFor } from '../../../src/engine/model/file-names.ts';

describe('identifiers as file names', () => {
  it('are distinct and short enough, whatever had to be replaced or cut', () => {
    const ids = ['a-b', 'a/b', 'a b', 'x'.repeat(32), 'x'.repeat(33), `${'x'.repeat(300)}1`, `${'x'.repeat(300)}2`];
    for (const names of [ids.map(fileNameFor), ids.map(hexNameFor)]) {
      assert.equal(new Set(names).size, ids.length);
      for (const name of names) assert.match(name, /^[\w.-]{1,120}$/);
    }
  });

  it('stay as they were for ordinary ids', () => {
    assert.deepEqual([fileNameFor('etcd-1'), hexNameFor('etcd-1')], ['etcd-1', '657463642d31']);
  });
});
