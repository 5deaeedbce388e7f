import { LEAF_ELEMENT_BYTES, PAGE_HEADER_BYTES, type Page } from './page.ts';

/**
 * Where the elements of one leaf page lie: key `i` from `keys[i]` to `values[i]`, its value from there to `ends[i]`.
 * Filled anew for every page, so that a walk over hundreds of millions of elements makes no object for any of them.
 */
export class LeafCells {
  count = 0;
  keys = new Uint32Array(256);
  values = new Uint32Array(256);
  ends = new Uint32Array(256);

  /**
   * Takes over a page as bbolt writes it (node.go `write`): no bucket in it, no empty key, keys and values in one run
   * without gaps, keys strictly ascending. False for any other; what is wrong with that one, if anything, is told
   * element by element.
   */
  fill({ bytes, count }: Page): boolean {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    if (count > this.keys.length) this.grow(count);
    const { keys, values, ends } = this;
    this.count = count;
    let end = PAGE_HEADER_BYTES + count * LEAF_ELEMENT_BYTES;
    for (let i = 0, at = PAGE_HEADER_BYTES; i < count; i++, at += LEAF_ELEMENT_BYTES) {
      const key = at + view.getUint32(at + 4, true);
      const value = key + view.getUint32(at + 8, true);
      if (view.getUint32(at, true) !== 0 || key !== end || value === key) return false;
      end = value + view.getUint32(at + 12, true);
      if (end > bytes.length) return false;
      if (i > 0 && !isBefore(view, keys[i - 1] as number, values[i - 1] as number, key, value)) return false;
      keys[i] = key;
      values[i] = value;
      ends[i] = end;
    }
    return true;
  }

  /** All keys and values of the page, one after the other; empty when it has none. */
  run({ bytes }: Page): Buffer {
    return this.count === 0 ? bytes.subarray(0, 0) : bytes.subarray(this.keys[0], this.ends[this.count - 1]);
  }

  private grow(count: number): void {
    const size = 2 ** Math.ceil(Math.log2(count));
    this.keys = new Uint32Array(size);
    this.values = new Uint32Array(size);
    this.ends = new Uint32Array(size);
  }
}

/** As Buffer.compare, four bytes at a time. */
function isBefore(view: DataView, a: number, aEnd: number, b: number, bEnd: number): boolean {
  const shared = Math.min(aEnd - a, bEnd - b);
  let i = 0;
  for (; i + 4 <= shared; i += 4) {
    const left = view.getUint32(a + i);
    const right = view.getUint32(b + i);
    if (left !== right) return left < right;
  }
  for (; i < shared; i++) {
    const difference = view.getUint8(a + i) - view.getUint8(b + i);
    if (difference !== 0) return difference < 0;
  }
  return aEnd - a < bEnd - b;
}
