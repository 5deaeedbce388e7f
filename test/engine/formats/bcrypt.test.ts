import assert from 'node:assert/strict';
import { makeBcrypt, matchesBcrypt } from '../../../src/engine/formats/bcrypt.ts';

const HEAD = '$2b$04$abcdefghijklmnopqrstu.';
/** What crypt(3) of libxcrypt gives for that salt. */
const DIGESTS = [
  ['', 'aiRfTPpGm91XijkB5TYc/96lykHIT5m'],
  ['a', 'dpjV4YGFcPf7flNhy.E3O4LDJC6gjEC'],
  ['pässwörd€', 'QG6Z03kRblAMSCqfF5AAAUwh5H5rDfi'],
  ['x'.repeat(72), 'XKJJS6vg2cGDgciaAr01yKV5aVAZh8q'],
] as const;

describe('bcrypt', () => {
  it('agrees with another implementation', () => {
    for (const [password, digest] of DIGESTS) {
      assert.equal(matchesBcrypt(HEAD + digest, password), true, password);
      assert.equal(matchesBcrypt(HEAD + digest, `!${password}`), false, password);
    }
  });

  it('gives no answer for another kind of text, or for a cost that would take hours', () => {
    const costly = HEAD.replace('04', '31') + DIGESTS[0][1];
    for (const hash of ['', 'secret', HEAD, costly]) assert.equal(matchesBcrypt(hash, ''), null);
  });

  it('draws a new salt, and never goes below the usual cost', () => {
    const [first, second] = [makeBcrypt('word', HEAD + DIGESTS[0][1]), makeBcrypt('word')];
    assert.notEqual(first, second);
    assert.match(first, /^\$2b\$10\$/);
    assert.equal(matchesBcrypt(first, 'word'), true);
  });
});
