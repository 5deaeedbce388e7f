import crypto from 'node:crypto';

/** A write that sets a key, or deletes it. */
export interface Write {
  readonly key: string;
  readonly value: string | null;
}

export const KEYS = Array.from({ length: 30 }, (_, n) => `key-${n}`);

/** What every cluster is given: new keys, then overwrites and deletions. Some values span several pages. */
export const WRITES: readonly Write[] = Array.from({ length: 56 }, (_, n) => {
  const key = KEYS[n < KEYS.length ? n : (n * 7) % KEYS.length] as string;
  if (n >= KEYS.length && n % 9 === 0) return { key, value: null };
  const noise = crypto.createHash('shake256', { outputLength: n % 13 === 5 ? 4500 : 150 }).update(`${n}`);
  return { key, value: `write-${n}-${noise.digest('hex')}` };
});

/** The number of writes of which `values` is the exact result. Null if the cluster never had this state. */
export function writesIn(values: ReadonlyMap<string, string>): number | null {
  const state = new Map<string, string>();
  let found = values.size === 0 ? 0 : null;
  for (const [n, { key, value }] of WRITES.entries()) {
    if (value === null) state.delete(key);
    else state.set(key, value);
    if (state.size === values.size && [...state].every(([name, text]) => values.get(name) === text)) found = n + 1;
  }
  return found;
}

/** The number of writes of which `values` is the result except for a single bit of one value, or null. */
export function writesButForOneBit(values: ReadonlyMap<string, string>): number | null {
  for (const { key, value } of WRITES)
    if (value !== null && differsInOneBit(value, values.get(key) ?? ''))
      return writesIn(new Map(values).set(key, value));
  return null;
}

function differsInOneBit(written: string, served: string): boolean {
  const changes = Array.from(written, (_, at) => written.charCodeAt(at) ^ served.charCodeAt(at)).filter(Boolean);
  // A set highest bit is not valid UTF-8, and is read as the replacement character.
  const isOneBit = Number.isInteger(Math.log2(changes[0] ?? 0)) || served.includes('\ufffd');
  return written.length === served.length && changes.length === 1 && isOneBit;
}
