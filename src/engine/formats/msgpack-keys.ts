import type { DecoderOptions } from '@msgpack/msgpack';

/**
 * What the key `__proto__` is called once decoded: as itself it would set the object's prototype, and the library
 * refuses it.
 */
export const PROTO_KEY = '__proto__ ';
const REFUSED = Buffer.from('__proto__');

/**
 * Lets maps with a key `__proto__` be decoded: to the servers it is a key like any other, and a user may have chosen
 * it. Give it to `decode` as its `keyDecoder`; all other keys are decoded as usual.
 */
export const anyKey: NonNullable<DecoderOptions['keyDecoder']> = {
  canBeCached: (byteLength) => byteLength === REFUSED.length,
  decode(bytes, offset, byteLength) {
    const key = Buffer.from(bytes.buffer, bytes.byteOffset + offset, byteLength);
    return key.equals(REFUSED) ? PROTO_KEY : key.toString('utf8');
  },
};
