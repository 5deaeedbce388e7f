/** A file that can be read at any offset. Sizes and offsets are in bytes. */
export interface ByteSource {
  /** The name of the file in messages. */
  readonly name: string;
  /** The size when the file was opened. Nothing beyond it is read. */
  readonly size: number;
  /** Fills `into` from `offset`; returns the bytes read, fewer only at the end of the file. */
  readInto(into: Uint8Array, offset: number): number;
}

/** An inconsistency in a file. `byteOffset` is the start of the page or node. */
export interface PageDamage {
  readonly byteOffset: number;
  readonly problem: string;
}
