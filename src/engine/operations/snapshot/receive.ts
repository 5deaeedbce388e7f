// How long a snapshot may take to arrive. It grows with the data, so only silence or the operator's limit ends it.
import { UnreachableError } from '../../errors.ts';
import type { SnapshotOffer } from '../../live/cluster.ts';
import { SEE_MEMBERS } from '../../live/failures.ts';
import { showDuration, showSize } from '../../model/measure-words.ts';

/** Consul, Nomad and Vault may write the whole snapshot to their disk before they send its first byte. */
export const SILENCE_MS = 5 * 60_000;
/** A call that has the same limit can say better what was slow, so it gets to fail first. */
const LEAD_MS = 250;
const LONGEST_TIMER_MS = 2 ** 31 - 1;

export interface ReceiveLimits {
  /** The operator's limit for the whole download. It also takes the place of the limit on silence. */
  readonly timeoutMs?: number | undefined;
  readonly silenceMs?: number;
}

/** The bytes of a snapshot. The time that the caller spends between two chunks is no silence. @throws {UnreachableError} */
export async function* receiveSnapshot(
  offer: SnapshotOffer,
  { timeoutMs, silenceMs = SILENCE_MS }: ReceiveLimits = {},
): AsyncGenerator<Uint8Array> {
  const stop = new AbortController();
  const endsAt = timeoutMs === undefined ? null : performance.now() + timeoutMs;
  let bytes = 0;
  let timer: NodeJS.Timeout | undefined;
  const explain = (): UnreachableError => {
    const call = `download a snapshot of ${offer.memberName ?? offer.member}`;
    if (timeoutMs === undefined)
      return new UnreachableError(
        `${call}: nothing has arrived for ${showDuration(silenceMs)}, after ${showSize(bytes)}`,
        SEE_MEMBERS,
      );
    return new UnreachableError(
      `${call}: no complete answer in time, only ${showSize(bytes)} within ${showDuration(timeoutMs)}`,
      'Give a longer --timeout. Without one, a download goes on for as long as data arrives',
    );
  };
  const chunks = offer.chunks({ signal: stop.signal, onProgress: () => endsAt ?? timer?.refresh() });
  const iterator = chunks[Symbol.asyncIterator]();
  try {
    for (;;) {
      const leftMs = endsAt === null ? silenceMs : endsAt - performance.now();
      if (leftMs < -LEAD_MS) throw explain();
      const next = await new Promise<IteratorResult<Uint8Array>>((resolve, reject) => {
        timer = setTimeout(() => reject(explain()), Math.min(leftMs + LEAD_MS, LONGEST_TIMER_MS));
        iterator.next().then(resolve, reject);
      }).finally(() => clearTimeout(timer));
      if (next.done === true) return;
      bytes += next.value.length;
      yield next.value;
    }
  } finally {
    stop.abort();
    // A stream that is silent would not answer this.
    iterator.return?.().catch(() => undefined);
  }
}
