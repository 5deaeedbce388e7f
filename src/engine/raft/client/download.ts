import { CallError } from '../../model/calls.ts';
import { crc32c } from '../../system/crc32c.ts';
import { METHODS } from '../adapters/grpc/client-methods.ts';
import { LIMITS } from '../adapters/grpc/limits.ts';
import type { Link } from './link.ts';
import type { Deadline } from './retry.ts';

/**
 * Only one window arrives in each round trip, so a distant member needs a wide one. But the pings of a connection wait
 * behind its window, and on a slow link they are then taken for lost. Such a download is repeated with the next one.
 */
const WINDOWS_BYTES = [16 << 20, 1 << 20, 64 << 10];
const CONNECT_MS = 30_000;

/** The pieces of a snapshot file, each checked against its sum. @throws {CallError} */
export async function* downloadFrom(
  member: Link,
  id: string | null,
  deadline: Deadline,
  signal: AbortSignal | undefined,
): AsyncGenerator<Uint8Array> {
  const limitMs = (): number => (signal === undefined ? Math.max(1, deadline.remainingMs) : LIMITS.timeoutMs);
  // The newest snapshot may be another one at the next attempt.
  if (id === null) return yield* readPieces(member, id, limitMs(), signal);
  let passedBytes = 0;
  for (const windowBytes of WINDOWS_BYTES) {
    const link = member.withWindow(windowBytes);
    let offset = 0;
    try {
      await link.vouch(Math.min(limitMs(), CONNECT_MS));
      for await (const piece of readPieces(link, id, limitMs(), signal)) {
        const fresh = piece.subarray(Math.max(0, passedBytes - offset));
        offset += piece.length;
        passedBytes += fresh.length;
        if (fresh.length > 0) yield fresh;
      }
      return;
    } catch (error) {
      const isCut = error instanceof CallError && error.rule === 'unreachable' && signal?.aborted !== true;
      if (!isCut || windowBytes === WINDOWS_BYTES.at(-1)) throw error;
    } finally {
      link.close();
    }
  }
}

async function* readPieces(
  link: Link,
  id: string | null,
  timeoutMs: number,
  signal: AbortSignal | undefined,
): AsyncGenerator<Uint8Array> {
  const { stream, toError } = link.serverStream(
    METHODS.readSnapshot,
    (header) => ({ header, id: id ?? undefined }),
    timeoutMs,
  );
  const cancel = (): void => stream.cancel();
  if (signal?.aborted === true) cancel();
  signal?.addEventListener('abort', cancel);
  let offset = 0;
  try {
    for await (const piece of stream as AsyncIterable<{ content: Uint8Array; crc32c: number }>) {
      if (crc32c(piece.content) !== piece.crc32c)
        throw new CallError(
          'failed',
          'unreachable',
          `${link.address}: the snapshot was damaged on the way, at byte ${offset}: download it again`,
        );
      offset += piece.content.length;
      yield piece.content;
    }
  } catch (error) {
    throw toError(error);
  } finally {
    signal?.removeEventListener('abort', cancel);
    cancel();
  }
}
