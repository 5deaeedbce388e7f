// What takes the place of a scan inside a loop.

/** Binary search for the first index at which `holds` is true. It must be true for all later indexes too. */
export function lowerBound(count: number, holds: (index: number) => boolean): number {
  let [low, high] = [0, count];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** Like `lowerBound`, for the items of a list. Returns its length if `holds` is true for none. */
export function findFirst<Item>(sorted: ArrayLike<Item>, holds: (item: Item) => boolean): number {
  return lowerBound(sorted.length, (at) => holds(sorted[at] as Item));
}

/** `Map.groupBy`, which Node 20 lacks. The groups and their items keep their order. */
export function groupBy<Item, Key>(items: Iterable<Item>, keyOf: (item: Item) => Key): Map<Key, [Item, ...Item[]]> {
  const groups = new Map<Key, [Item, ...Item[]]>();
  for (const item of items) addToGroup(groups, keyOf(item), item);
  return groups;
}

export function addToGroup<Key, Item>(groups: Map<Key, Item[]>, key: Key, item: Item): void {
  if (groups.get(key)?.push(item) === undefined) groups.set(key, [item]);
}

/** `Math.max`, for more numbers than a call can have arguments. */
export function maxOf(numbers: readonly number[]): number {
  return numbers.reduce((a, b) => Math.max(a, b), -Infinity);
}

export function minOf(numbers: readonly number[]): number {
  return numbers.reduce((a, b) => Math.min(a, b), Infinity);
}
