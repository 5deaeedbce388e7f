import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import { Encrypter, generateHybridIdentity, generateX25519Identity, identityToRecipient } from 'age-encryption';
import { openAgeFile, toAgeKey } from '../../src/engine/workflows/repository/age-segment.ts';

async function seal(plain: Buffer, identities: readonly string[]): Promise<Buffer> {
  const encrypter = new Encrypter();
  for (const identity of identities) encrypter.addRecipient(await identityToRecipient(identity));
  return Buffer.from(await encrypter.encrypt(plain));
}

describe('the quick way to open a segment, on files that the library of age has written', () => {
  let [own, other] = ['', ''];
  const open = (file: Buffer) => openAgeFile([toAgeKey(own)!], file);
  before(async () => void ([own, other] = [await generateX25519Identity(), await generateX25519Identity()]));

  for (const bytes of [0, 1, 65_535, 65_536, 65_537, 131_072, 200_000])
    it(`opens ${bytes} bytes with the second of two recipients`, async () => {
      const plain = crypto.randomBytes(bytes);
      assert.deepEqual(open(await seal(plain, [other, own])), plain);
    });

  it('opens nothing in which any bit is flipped, or that is cut or extended', async () => {
    const file = await seal(Buffer.from('an entry'), [other, own]);
    for (let bit = 0; bit < 8 * file.length; bit++) {
      const flipped = Buffer.from(file);
      flipped[bit >> 3]! ^= 1 << (bit & 7);
      assert.equal(open(flipped), null, `bit ${bit}`);
    }
    for (let length = 0; length < file.length; length++) assert.equal(open(file.subarray(0, length)), null);
    assert.equal(open(Buffer.concat([file, Buffer.of(0)])), null);
  });

  it('does not open a file that ends after a whole chunk too early', async () => {
    const file = await seal(Buffer.alloc(65_537), [own]);
    assert.equal(open(file.subarray(0, -17)), null);
  });

  it('leaves other keys to the library', async () => {
    const hybrid = await generateHybridIdentity();
    assert.equal(toAgeKey(hybrid), null);
    for (const identity of [other, hybrid]) assert.equal(open(await seal(Buffer.of(1), [identity])), null);
  });
});
