import { asBuffer } from '../native/counter.ts';
import type { KvPut, KvRange, KvReader } from '../ports/kv-store.ts';

type Row = readonly [key: Uint8Array, value: Uint8Array];

/** Puts that a store does not hold yet, the newest of each key, and the store as it will be with them. */
export class UnstoredPuts implements KvReader {
  constructor(
    private readonly store: KvReader,
    private readonly puts = new Map<string, KvPut>(),
  ) {}

  get isEmpty(): boolean {
    return this.puts.size === 0;
  }

  all(): KvPut[] {
    return [...this.puts.values()];
  }

  add(puts: readonly KvPut[]): void {
    for (const put of puts) this.puts.set(nameOf(put.database, put.key), put);
  }

  /** The store holds these now. What was put over them meanwhile stays. */
  stored(puts: readonly KvPut[]): void {
    for (const put of puts) {
      const name = nameOf(put.database, put.key);
      if (this.puts.get(name) === put) this.puts.delete(name);
    }
  }

  /** The puts of this moment, over a view of the store. */
  over(view: KvReader): UnstoredPuts {
    return new UnstoredPuts(view, new Map(this.puts));
  }

  get(database: string, key: Uint8Array): Uint8Array | undefined {
    const put = this.puts.get(nameOf(database, key));
    return put === undefined ? this.store.get(database, key) : new Uint8Array(put.value);
  }

  *range(database: string, range: KvRange = {}): Generator<Row, void, void> {
    let left = range.limit ?? Infinity;
    for (const row of this.merged(database, range)) {
      if (left-- <= 0) return;
      yield row;
    }
  }

  databases(): string[] {
    return [...new Set([...this.store.databases(), ...this.all().map(({ database }) => database)])].sort();
  }

  private *merged(database: string, range: KvRange): Generator<Row, void, void> {
    const { from, until } = range;
    const order = (a: Uint8Array, b: Uint8Array): number => (range.reverse === true ? -1 : 1) * Buffer.compare(a, b);
    const waiting = this.all()
      .filter((put) => put.database === database)
      .filter(({ key }) => (!from || Buffer.compare(key, from) >= 0) && (!until || Buffer.compare(key, until) < 0))
      .map(({ key, value }): Row => [new Uint8Array(key), new Uint8Array(value)])
      .sort(([a], [b]) => order(b, a));
    for (const row of this.store.range(database, range)) {
      let isReplaced = false;
      for (let next = waiting.at(-1); next !== undefined && order(next[0], row[0]) <= 0; next = waiting.at(-1)) {
        isReplaced = order(next[0], row[0]) === 0;
        waiting.pop();
        yield next;
      }
      if (!isReplaced) yield row;
    }
    yield* waiting.reverse();
  }
}

function nameOf(database: string, key: Uint8Array): string {
  return `${database}/${asBuffer(key).toString('latin1')}`;
}
