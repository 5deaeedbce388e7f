const PARTS = new WeakMap<object, readonly object[]>();
const MAX_PARTS = 16;

/** Merges two configuration blocks of one name, and remembers them for settings that may be repeated. */
export function mergeBlocks<Block extends object>(before: Block, next: Block): Block {
  const merged = { ...before, ...next };
  PARTS.set(merged, [...separateBlocks(before), next].slice(0, MAX_PARTS));
  return merged;
}

/** Returns the blocks as they were written. */
export function separateBlocks<Block extends object>(block: Block): readonly Block[] {
  return (PARTS.get(block) as readonly Block[] | undefined) ?? [block];
}
