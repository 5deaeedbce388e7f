const SLAB_BYTES = 32 * 1024;

let slab = new ArrayBuffer(SLAB_BYTES);
let used = 0;

/**
 * Returns zeroed bytes. Small arrays share a pool, because separate allocations are slow to make and to collect. Use
 * `slice` on one that is kept for long, or it keeps the whole pool in memory.
 */
export function pooledBytes(length: number): Uint8Array {
  if (length > SLAB_BYTES / 8) return new Uint8Array(length);
  if (used + length > SLAB_BYTES) [slab, used] = [new ArrayBuffer(SLAB_BYTES), 0];
  used += length;
  return new Uint8Array(slab, used - length, length);
}

export function pooledCopy(bytes: Uint8Array): Uint8Array {
  const copy = pooledBytes(bytes.length);
  copy.set(bytes);
  return copy;
}
