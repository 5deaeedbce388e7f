/** A file that can be read at any offset. Sizes and offsets are in bytes. */
export interface ByteSource {
  /** The name of the file in messages. */
  readonly name: string;
  /** The size when the file was opened. Nothing beyond it is read. */
  readonly size: number;
  /** Fills `into` from `offset`; returns the bytes read, fewer only at the end of the file. */
  readInto(into: Uint8Array, offset: number): number;
}

/** A source over bytes in memory. */
export function memorySource(name: string, bytes: Uint8Array): ByteSource {
  return {
    name,
    size: bytes.length,
    readInto(into, offset) {
      const part = bytes.subarray(Math.min(offset, bytes.length), Math.min(offset + into.length, bytes.length));
      into.set(part);
      return part.length;
    },
  };
}

/** An inconsistency in a file. `byteOffset` is the start of the page or node. */
export interface PageDamage {
  readonly byteOffset: number;
  readonly problem: string;
}
