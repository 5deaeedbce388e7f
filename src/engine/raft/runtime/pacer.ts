import type { Clock } from '../ports/clock.ts';

const MIN_SLICE_MS = 0.3;
const MAX_SLICE_MS = 8;
const REST_MS = 2;
/** A slice lasts this share of the pause before it, so that the work also advances when the event loop is full. */
const SHARE_OF_PAUSE = 0.15;
const MAX_PIECE_BYTES = 256 * 1024;

/**
 * Passes content on in short slices of time, which include the work of its producer and of its consumer. A write needs
 * several turns of the event loop, and would wait for a slice in each. So the pause is a timer, unless `isUrgent`.
 */
export async function* paced(
  content: AsyncIterable<Uint8Array>,
  clock: Clock,
  isUrgent: () => boolean,
): AsyncGenerator<Uint8Array> {
  let sliceEndsMs = clock.nowMs();
  for await (const bytes of content) {
    for (let at = 0; at < bytes.length; at += MAX_PIECE_BYTES) {
      yield bytes.subarray(at, at + MAX_PIECE_BYTES);
      const pausedAtMs = clock.nowMs();
      if (pausedAtMs < sliceEndsMs) continue;
      const hurries = isUrgent();
      await new Promise<void>((resolve) => (hurries ? clock.soon(resolve) : clock.after(REST_MS, resolve)));
      const sliceMs = (clock.nowMs() - pausedAtMs) * (hurries ? 1 : SHARE_OF_PAUSE);
      sliceEndsMs = clock.nowMs() + Math.min(MAX_SLICE_MS, Math.max(MIN_SLICE_MS, sliceMs));
    }
  }
}
