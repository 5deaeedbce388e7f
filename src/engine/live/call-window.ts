// How many keys are worked on at once where a server takes only one key in a call.
import { UnreachableError } from '../errors.ts';
import { inParallel } from '../system/parallel.ts';

export const FEWEST_CALLS = 16;
/** The window covers the round trip at this rate, so a distant server gets no more load than a near one. */
const CALLS_PER_MS = 3;
/** A call that takes this long has waited for the link or the server, and more calls would only wait longer. */
const SLOW_MS = 2000;
const MOST_BYTES = 1 << 20;

export class CallWindow {
  width = FEWEST_CALLS;
  private fastestMs = Infinity;

  constructor(
    private most: number,
    private readonly nowMs = () => performance.now(),
  ) {}

  /** Adapts the width to the time of a call. After one that was rejected or cut off, it stays at its lowest. */
  async time<T>(call: () => Promise<T>): Promise<T> {
    const startedMs = this.nowMs();
    try {
      const result = await call();
      const tookMs = this.nowMs() - startedMs;
      this.fastestMs = Math.min(this.fastestMs, tookMs);
      const wanted = tookMs > SLOW_MS ? this.width - 1 : this.width + 1;
      this.width = Math.max(FEWEST_CALLS, Math.min(wanted, this.most, Math.ceil(this.fastestMs * CALLS_PER_MS)));
      return result;
    } catch (error) {
      if (error instanceof UnreachableError) this.width = this.most = FEWEST_CALLS;
      throw error;
    }
  }

  /** Like `inParallel`, with the present width. No item is begun after one has failed. */
  each<Item, Result>(
    items: Iterable<Item> | AsyncIterable<Item>,
    work: (item: Item) => Promise<Result>,
    bytesOf: (item: Item) => number = () => 0,
  ): AsyncGenerator<Result> {
    const busy = { items: 0, bytes: 0, hasFailed: false, wake: (): void => undefined };
    const isFull = (): boolean => busy.items >= (busy.bytes > MOST_BYTES ? FEWEST_CALLS : this.width);
    async function* admit(): AsyncGenerator<Item> {
      for await (const item of items) {
        while (isFull()) await new Promise<void>((resolve) => (busy.wake = resolve));
        if (busy.hasFailed) return;
        yield item;
      }
    }
    return inParallel(admit(), this.most, async (item) => {
      const bytes = bytesOf(item);
      busy.items += 1;
      busy.bytes += bytes;
      try {
        return await work(item);
      } catch (error) {
        busy.hasFailed = true;
        throw error;
      } finally {
        busy.items -= 1;
        busy.bytes -= bytes;
        busy.wake();
      }
    });
  }

  /** Keeps the order of the items. */
  async all<Item, Result>(items: Iterable<Item>, work: (item: Item) => Promise<Result>): Promise<Result[]> {
    const results: Result[] = [];
    for await (const result of this.each(items, work)) results.push(result);
    return results;
  }
}
