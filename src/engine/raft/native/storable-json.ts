const MAX_DEPTH = 256;

/**
 * Returns the reason why parsed JSON cannot be written back unchanged, or null. The depth has a fixed limit, because
 * `JSON.stringify` recurses and the stack size differs between members.
 */
export function whyNotStorable(value: unknown): string | null {
  for (let [level, depth] = [[value], 0]; level.length > 0; depth++) {
    if (depth > MAX_DEPTH) return `is nested more than ${MAX_DEPTH} levels deep`;
    if (level.includes(Infinity) || level.includes(-Infinity)) return 'holds a number that is too large';
    level = level.flatMap((item): unknown[] => (typeof item === 'object' && item !== null ? Object.values(item) : []));
  }
  return null;
}
