import type { LiveCluster } from './cluster.ts';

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
