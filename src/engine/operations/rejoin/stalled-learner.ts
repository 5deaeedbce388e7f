// A new member of etcd announces itself through the log, and serves once it has applied that entry. If the entry reaches
// it inside a snapshot, it does not notice, and tries again only after 7 s. A restart takes about one.
import { unlessFailed } from '../../live/failures.ts';
import type { JoinRules } from '../../live/join-rules.ts';
import { listData } from '../../sites/data/listing.ts';
import type { ClusterAccess } from '../../sites/servers/access.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { waitUntil } from '../../system/wait.ts';

/** A server that serves answers within this time. */
export const ANSWER_MS = 400;
/** Later, or with more data to load, a restart would take as long as the rest of the wait. */
const LATEST_MS = 3000;
const MOST_BYTES = 100_000_000;

export interface LearnerLook {
  /** The time since its start. */
  readonly waitedMs: number;
  /** The size of the snapshot that it has put in place, or null if it has none yet. */
  readonly snapshotBytes: number | null;
  /** What it has shown after that was seen. `mute`: it takes connections, and does not answer. */
  readonly answer: 'answered' | 'mute' | 'none';
}

export function judgeLearner({ waitedMs, snapshotBytes, answer }: LearnerLook): 'restart' | 'wait' | 'leave' {
  if (answer === 'answered' || waitedMs > LATEST_MS || (snapshotBytes ?? 0) > MOST_BYTES) return 'leave';
  return snapshotBytes !== null && answer === 'mute' ? 'restart' : 'wait';
}

/** Watches a learner that has just been started on an empty directory, and returns whether a restart gets it to serve sooner. */
export async function isStalled(
  server: HostServer,
  measureSnapshot: NonNullable<JoinRules['measureAppliedSnapshot']>,
  access: ClusterAccess,
): Promise<boolean> {
  const startedAt = performance.now();
  const look = async (): Promise<'restart' | 'leave' | null> => {
    const listing = await unlessFailed(listData(server.data));
    const { state, isMute } = await access.ask(server, ANSWER_MS);
    const verdict = judgeLearner({
      waitedMs: performance.now() - startedAt,
      snapshotBytes: listing && measureSnapshot(listing.files),
      answer: isMute === true ? 'mute' : ['closed', 'silent'].includes(state) ? 'none' : 'answered',
    });
    return verdict === 'wait' ? null : verdict;
  };
  return (await waitUntil(look, { timeoutMs: LATEST_MS })) === 'restart';
}
