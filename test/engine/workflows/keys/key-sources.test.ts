import assert from 'node:assert/strict';
import { toKey } from '../../../../src/engine/disk/keys.ts';
import { parseKey } from '../../../../src/engine/workflows/keys/key-sources.ts';

describe('parseKey', () => {
  it('a key that is not UTF-8 is named as it is listed', () => {
    assert.equal(parseKey(String.raw`/\xff\x00`), toKey(Uint8Array.of(0x2f, 0xff, 0)));
  });

  it('any other key is taken literally', () => {
    for (const text of ['/café', String.raw`/units/a\x2db`, String.raw`/units/caf\xc3\xa9`])
      assert.equal(parseKey(text), toKey(text));
  });
});
