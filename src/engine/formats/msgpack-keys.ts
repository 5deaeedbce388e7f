import type { DecoderOptions } from '@msgpack/msgpack';

/**
 * The decoded name of the key `__proto__`. The library refuses the real name, which would set the object's prototype.
 */
export const PROTO_KEY = '__proto__ ';
const REFUSED = Buffer.from('__proto__');

/** A `keyDecoder` that accepts the key `__proto__`, which servers treat like any other and a user may have chosen. */
export const anyKey: NonNullable<DecoderOptions['keyDecoder']> = {
  canBeCached: (byteLength) => byteLength === REFUSED.length,
  decode(bytes, offset, byteLength) {
    const key = Buffer.from(bytes.buffer, bytes.byteOffset + offset, byteLength);
    return key.equals(REFUSED) ? PROTO_KEY : key.toString('utf8');
  },
};
