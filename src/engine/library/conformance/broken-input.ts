const OTHER_VALUES: readonly unknown[] = [null, true, 0, -1, 0.5, '', 'x', [], [null], {}];
/** These bound the work for a large sample. */
const MAX_POSITIONS = 32;
const MAX_FIELDS = 32;
const MAX_ITEMS = 3;

/** What a faulty client could send in place of this command or query. */
export function* breakInput(sample: Uint8Array): Generator<Uint8Array> {
  yield* [new Uint8Array(0), Uint8Array.of(0), Uint8Array.of(0xff, 0xfe)];
  yield* [sample.subarray(0, sample.length >> 1), sample.subarray(0, -1)];
  yield Buffer.concat([sample, Uint8Array.of(0)]);
  yield Uint8Array.from(sample, (byte) => byte ^ 0x55);
  const json = parseJson(sample);
  if (json !== undefined) {
    for (const value of breakValue(json)) yield Buffer.from(JSON.stringify(value));
    return;
  }
  for (let at = 0; at < Math.min(sample.length, MAX_POSITIONS); at++)
    yield* [sample.subarray(0, at), sample.with(at, 0), sample.with(at, 0xff)];
}

/** Replaces the value, and then drops or replaces each of its parts in turn, at any depth. */
function* breakValue(value: unknown): Generator {
  yield* OTHER_VALUES;
  if (Array.isArray(value)) {
    // A short array may be a tuple, in which each position has its own meaning.
    for (const [at, item] of value.slice(0, value.length > MAX_FIELDS ? MAX_ITEMS : MAX_FIELDS).entries()) {
      yield value.toSpliced(at, 1);
      for (const broken of breakValue(item)) yield value.with(at, broken);
    }
  } else if (typeof value === 'object' && value !== null) {
    yield { ...value, unknownField: 1 };
    for (const [name, field] of Object.entries(value).slice(0, MAX_FIELDS)) {
      yield { ...value, [name]: undefined };
      for (const broken of breakValue(field)) yield { ...value, [name]: broken };
    }
  }
}

function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(bytes).toString());
  } catch {
    return undefined;
  }
}
