import { decode, type DecoderOptions } from '@msgpack/msgpack';

const PROTO = '__proto__';
/** What the key `__proto__` is called in a decoded value: an object that had it would get another prototype. */
export const PROTO_KEY = `\0${PROTO}`;

/** Takes over for keys of the one length that matters; the library decodes the others itself. */
const KEY_DECODER: NonNullable<DecoderOptions<undefined>['keyDecoder']> = {
  canBeCached: (byteLength) => byteLength === PROTO.length,
  decode: (bytes, offset, byteLength) => {
    const key = Buffer.from(bytes.buffer, bytes.byteOffset + offset, byteLength).toString('utf8');
    return key === PROTO ? PROTO_KEY : key;
  },
};

/**
 * Decodes msgpack as the library does, and also maps that have a key `__proto__`: Go writes and reads it like any
 * other, and the library refuses it. Such a key comes out as `PROTO_KEY`.
 * @throws {Error} When the bytes are not msgpack.
 */
export function decodeMsgpack(bytes: Uint8Array, options: DecoderOptions<undefined> = {}): unknown {
  try {
    return decode(bytes, options);
  } catch {
    return decode(bytes, { ...options, keyDecoder: KEY_DECODER }); // slower, so only where the usual way failed
  }
}
