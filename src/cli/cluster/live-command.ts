import { EXIT, InspectorError, UsageError } from '../../engine/errors.ts';
import type { LiveCluster } from '../../engine/live/cluster.ts';
import type { Answer } from '../frame/answer.ts';
import { type LiveFlagValues, openCluster, type OpenedCluster } from './live-flags.ts';

/**
 * Opens the cluster that the flags name, and closes it however the work ends. `looks`: nothing is changed, so the server
 * of this host will do.
 */
export async function withCluster<T>(
  flags: LiveFlagValues,
  work: (opened: OpenedCluster) => Promise<T>,
  { looks = false } = {},
): Promise<T> {
  const opened = await openCluster(flags, { looks });
  return work(opened).finally(() => opened.cluster.close());
}

/** `withCluster` for a command that changes nothing. Without an endpoint, it uses the server on this host. */
export function readCluster<T>(flags: LiveFlagValues, work: (opened: OpenedCluster) => Promise<T>): Promise<T> {
  return withCluster(flags, work, { looks: true });
}

/** The same for an answer that goes on after it was given: the cluster is closed when the stream has ended. */
export async function withStream<T>(
  flags: LiveFlagValues,
  work: (opened: OpenedCluster) => Promise<Answer<T> & Required<Pick<Answer<T>, 'live'>>>,
): Promise<Answer<T>> {
  const opened = await openCluster(flags, { looks: true });
  const { cluster } = opened;
  const { live, ...answer } = await work(opened).catch(async (error: unknown) => {
    await cluster.close();
    throw error;
  });
  const rows = () => closing(live.rows(), cluster);
  return { ...answer, live: { mode: live.mode, rows, frames: (style) => closing(live.frames(style), cluster) } };
}

async function* closing<T>(items: AsyncIterable<T>, cluster: LiveCluster): AsyncGenerator<T> {
  try {
    yield* items;
  } finally {
    await cluster.close();
  }
}

/** Rules that `--override` names have to be ones that this command can lift. @throws {UsageError} For any other. */
export function checkOverrides(given: readonly string[], liftable: readonly string[]): Set<string> {
  for (const rule of given) {
    if (!liftable.includes(rule)) {
      throw new UsageError(
        `--override ${rule}: this command has no such rule to lift`,
        liftable.length === 0 ? 'None of its refusals can be lifted' : `It can lift ${liftable.join(', ')}`,
      );
    }
  }
  return new Set(given);
}

/** Whether an error means that nothing was changed, for sure. */
export function changedNothing(error: Error): boolean {
  return (
    error instanceof InspectorError &&
    (error.exitCode === EXIT.refused || error.exitCode === EXIT.usage || error.code === 'UNREACHABLE')
  );
}
