// Whether a cluster that serves is feeding a repository. A held lease does not show that, because a shipper outlives its
// cluster. Only its proofs do: each needs a leader with a majority.
import { unlessFailed } from '../../live/failures.ts';
import { waitUntil } from '../../system/wait.ts';
import { LEASE_MS, readHeldLease, RENEW_MS } from './lease.ts';
import type { ObjectStore } from './object-store.ts';

/** A proof that was older than the shipper's interval by this much when its lease was renewed belongs to the past. */
const STALE_MS = 10_000;
const WAIT_MS = 3 * RENEW_MS;
const POLL_MS = 250;

/** What the lease of a running shipper says. The times are by its own clock. */
interface Feed {
  readonly host: string;
  /** The last entry that was shipped. */
  readonly index: number;
  readonly provenAtMs: number;
  readonly renewedAtMs: number;
  readonly intervalMs: number;
}

export interface WatchedFeed {
  /** The last entry that had been shipped when the watch began. */
  readonly shippedIndex: number;
  awaitNewProof(): ReturnType<typeof awaitNewProof>;
}

/** Returns nothing unless a shipper runs, and has recently proven the backup complete. */
export async function watchFeed(store: ObjectStore): Promise<WatchedFeed | undefined> {
  const feed = await readFeed(store);
  if (feed === null) return undefined;
  return { shippedIndex: feed.index, awaitNewProof: () => awaitNewProof(() => readFeed(store)) };
}

async function readFeed(store: ObjectStore): Promise<Feed | null> {
  const lease = await unlessFailed(readHeldLease(store));
  // A shipper without a format takes the word of its own member, which may be cut off, for a proof.
  if (lease?.shipped == null || lease.format === undefined) return null;
  const { host, shipped, expiresAtMs, intervalMs = 0 } = lease;
  const renewedAtMs = expiresAtMs - LEASE_MS;
  if (renewedAtMs - shipped.completeAtMs > intervalMs + STALE_MS) return null;
  return { host, index: shipped.index, provenAtMs: shipped.completeAtMs, renewedAtMs, intervalMs };
}

/**
 * Waits for a proof that is made after this call, because the cluster may have been lost a moment ago. Returns null if
 * the proofs have ended, and the last one with `isNew` false if the shipper's next round is too far away.
 */
async function awaitNewProof(read: () => Promise<Feed | null>): Promise<(Feed & { readonly isNew: boolean }) | null> {
  const first = await read();
  if (first === null) return null;
  // Whatever the clock of this machine says, that of the shipper is now between two renewals.
  const nowMs = Math.min(Math.max(Date.now(), first.renewedAtMs), first.renewedAtMs + RENEW_MS);
  let last: Feed | null = first;
  const isDecided = async (): Promise<boolean> => {
    const [earlier, feed] = [last ?? first, await read()];
    const hasMissedRounds = feed !== null && feed.renewedAtMs - earlier.renewedAtMs > 2 * feed.intervalMs + POLL_MS;
    last = hasMissedRounds && feed.provenAtMs === earlier.provenAtMs ? null : feed;
    return last === null || last.provenAtMs > nowMs;
  };
  if (first.intervalMs < WAIT_MS) await waitUntil(isDecided, { timeoutMs: WAIT_MS, intervalMs: POLL_MS });
  return last && { ...last, isNew: last.provenAtMs > nowMs };
}
