import { PAGE_HEADER_BYTES } from '../../../src/engine/formats/bbolt/page.ts';
import type { SoundLeaf } from '../../../src/engine/formats/bbolt/remains.ts';

/** A leaf of bbolt that has been checked already, and so needs only its keys and values. */
export function leafOf(id: number, pairs: readonly (readonly [key: Buffer, value: Buffer])[]): SoundLeaf {
  const bytes = Buffer.concat([Buffer.alloc(PAGE_HEADER_BYTES), ...pairs.flat()]);
  const [keys, values, ends]: [number[], number[], number[]] = [[], [], []];
  for (const [key, value] of pairs) {
    keys.push(ends.at(-1) ?? PAGE_HEADER_BYTES);
    values.push(keys.at(-1)! + key.length);
    ends.push(values.at(-1)! + value.length);
  }
  const cells = { count: pairs.length, keys, values, ends, runBytes: bytes.length, run: () => bytes };
  return { page: { id, bytes, count: pairs.length }, cells } as unknown as SoundLeaf;
}
