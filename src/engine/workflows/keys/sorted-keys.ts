import type { Key } from '../../disk/keys.ts';
import { findFirst } from '../../model/collections.ts';

/** An insertion moves at most this many keys. */
const BLOCK_KEYS = 512;

/** A set of keys from which a range can be taken without looking at the others. */
export class SortedKeys {
  /** None is empty. */
  private readonly blocks: Key[][] = [];

  add(key: Key): void {
    const number = Math.min(this.findBlock(key), this.blocks.length - 1);
    const block = this.blocks[number];
    if (block === undefined) return void this.blocks.push([key]);
    const at = findFirst(block, (each) => each >= key);
    if (block[at] !== key) block.splice(at, 0, key);
    if (block.length > BLOCK_KEYS) this.blocks.splice(number + 1, 0, block.splice(BLOCK_KEYS / 2));
  }

  /** Removes the keys from `from` up to but not including `end`, and returns them. */
  take(from: Key, end: Key): Key[] {
    const taken: Key[] = [];
    for (let number = this.findBlock(from); ;) {
      const block = this.blocks[number];
      if (block === undefined || (block[0] as Key) >= end) return taken;
      const [first = 0, last = 0] = [from, end].map((bound) => findFirst(block, (each) => each >= bound));
      taken.push(...block.splice(first, last - first));
      if (block.length === 0) this.blocks.splice(number, 1);
      else number++;
    }
  }

  private findBlock(key: Key): number {
    return findFirst(this.blocks, (block) => (block.at(-1) as Key) >= key);
  }
}
