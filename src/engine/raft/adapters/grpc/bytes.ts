/** Returns a plain view of a Buffer. `slice` shares memory on a Buffer, but copies on a Uint8Array. */
export function toPlain(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
