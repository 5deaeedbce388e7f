import { ByteBuilder, ByteCursor } from './byte-cursor.ts';
import { decoded, undecodable, type Decoded } from './decoded.ts';
import { type ContentKey, frameContent, unframeContent } from './content-frame.ts';

/** A stretch of content: new bytes, or a place in the content of the base. */
export type Piece = Uint8Array | { readonly baseOffset: number; readonly length: number };

const NEW = 0;
const OF_BASE = 1;

/**
 * An increment holds a patch where a full snapshot holds a chunk. Its pieces, one after another, give that chunk.
 *
 * ```text
 *  patch, body of its frame:    new bytes:                     bytes of the base, in rising order:
 *  | number | pieces |          | 0  | length n | n bytes |    | 1  | length | offset |
 *  |  u32   |        |          | u8 |   u32    |         |    | u8 |  u32   |  u64   |
 * ```
 */
export function encodePatch(number: number, pieces: readonly Piece[], key: ContentKey | null = null): Buffer {
  const out = new ByteBuilder();
  for (const piece of pieces) {
    if (piece instanceof Uint8Array) out.u8(NEW).bytes(piece);
    else out.u8(OF_BASE).u32(piece.length).u64(piece.baseOffset);
  }
  return frameContent('patch', number, out.build(), key);
}

/** The pieces of a patch that is exactly `bytes`. They fill its chunk, and none reaches beyond the base. */
export function decodePatch(
  bytes: Uint8Array,
  expected: { readonly number: number; readonly chunkBytes: number; readonly baseBytes: number },
  key: ContentKey | null = null,
): Decoded<Piece[]> {
  const body = unframeContent('patch', expected.number, bytes, key);
  if (!body.ok) return body;
  const from = new ByteCursor(body.value);
  const pieces: Piece[] = [];
  let [filled, baseEnd] = [0, 0];
  try {
    while (from.remaining > 0) {
      const kind = from.u8();
      if (kind !== NEW && kind !== OF_BASE) throw new RangeError(`a piece of kind ${kind}`);
      const piece = kind === NEW ? from.bytes() : { length: from.u32(), baseOffset: from.u64() };
      pieces.push(piece);
      filled += piece.length;
      if (piece instanceof Uint8Array) continue;
      if (piece.baseOffset < baseEnd) throw new RangeError('its pieces are out of order');
      baseEnd = piece.baseOffset + piece.length;
    }
    if (baseEnd > expected.baseBytes)
      throw new RangeError(`it needs ${baseEnd} bytes of a base of ${expected.baseBytes}`);
    if (filled !== expected.chunkBytes) throw new RangeError(`it gives ${filled} bytes, not ${expected.chunkBytes}`);
    return decoded(pieces);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return undecodable('record-invalid', `patch ${expected.number}: ${error.message}`);
  }
}
