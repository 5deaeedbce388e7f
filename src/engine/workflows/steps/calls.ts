import { setMaxListeners } from 'node:events';
import { InspectorError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';

/** Closes the connection when `work` has finished or failed. */
export async function withConnection<T>(
  opening: Promise<LiveCluster>,
  work: (cluster: LiveCluster) => Promise<T>,
): Promise<T> {
  const cluster = await opening;
  try {
    return await work(cluster);
  } finally {
    await cluster.close();
  }
}

/** Resolves to the error if the call fails with an expected one. A bug is passed on. */
export function resultOrError<T>(call: Promise<T>): Promise<T | InspectorError> {
  return call.catch((error: unknown) => {
    if (error instanceof InspectorError) return error;
    throw error;
  });
}

/** Rejects as soon as the signal is aborted, without waiting for the work. */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(signal.reason as Error);
    // One signal may end the connections to all members.
    setMaxListeners(0, signal);
    signal.addEventListener('abort', giveUp, { once: true });
    if (signal.aborted) giveUp();
    void work.then(resolve, reject).finally(() => signal.removeEventListener('abort', giveUp));
  });
}
