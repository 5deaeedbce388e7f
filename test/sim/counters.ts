/**
 * Proof that troubles really happened: what each counter counts is in its name, the list is the one a campaign must
 * fill. A zero anywhere after a campaign means that the simulator stopped testing something, and fails it.
 */
export const REQUIRED_COUNTERS = [
  'drop',
  'delay',
  'clog',
  'duplicate',
  'reorder',
  'queue-limit',
  'resend',
  'foreign-cluster',
  'foreign-generation',
  'foreign-addressee',
  'old-answer-again',
  'forgotten-acks',
  'isolated-when-elected',
  'isolated-as-candidate',
  'isolated-while-sending',
  'deaf-to-the-leader',
  'partition-isolate',
  'partition-halves',
  'partition-uniform',
  'partition-bridge',
  'partition-ring',
  'partition-one-way',
  'partition-swizzle',
  'watch-event',
  'watch-lost',
  'watch-compacted',
  'request-lost',
  'reply-lost',
  'disk-read-error',
  'disk-write-error',
  'disk-fsync-dropped',
  'disk-fsync-reverted',
  'disk-full',
  'short-write',
  'slow-sync',
  'file-bit-flip',
  'file-zeroed-sector',
  'file-misdirected-write',
  'commit-error-without-effect',
  'commit-error-with-effect',
  'committed-but-reported-failed',
  'map-full',
  'slow-commit',
  'record-bit-flip',
  'record-zeroed',
  'record-misdirected',
  'crash',
  'crash-at-call',
  'crash-at-start',
  'kill-all',
  'pause',
  'wipe',
  'rollback',
  'clock-rate',
  'clock-jump',
  'crash-lost-unsynced-data',
  'crash-tore-last-write',
  'crash-kept-unsynced-rename',
  'crash-lost-unsynced-rename',
  'crash-lost-create',
  'crash-mid-commit-kept',
  'crash-mid-commit-lost',
  'restart-as-follower',
  'restart-as-learner',
  'restart-as-candidate',
  'restart-as-leader',
  'crash-in-snapshot-write',
  'crash-in-snapshot-install',
  'crash-in-trim',
  'crash-in-config-change',
  'crash-in-transfer',
  'crash-in-bootstrap',
  'old-generation-refused',
  'restored',
  'restored-twice',
  'peer-refused-other-lineage',
  'peer-refused-other-founders',
  'peer-refused-other-machine',
  'peer-refused-storing-lineage',
  'foreign-client-refused',
  'wal-commit',
  'wal-replayed',
  'wal-wrapped',
  'wal-unavailable',
  'crash-in-checkpoint',
  'crash-kept-wal-commit',
  'crash-lost-wal-commit',
  'election',
  'election-contested',
  'pre-vote-refused',
  'check-quorum-step-down',
  'conflict-over-two-terms',
  'truncated-config',
  'append-clipped-at-commit',
  'stale-reply-dropped',
  'read-failed-by-term-change',
  'follower-read-waited',
  'snapshot-taken',
  'snapshot-installed',
  'snapshot-resumed',
  'log-trimmed',
  'learner-added',
  'learner-promoted',
  'member-removed',
  'removed-id-refused',
  'leader-removal-handed-over',
  'leadership-transferred',
  'leader-lost',
  'handed-over-in-calm',
  'lone-candidate',
  'damage-detected',
  'amnesia-detected',
  'older-disk-ended',
  'unknown-later-done',
  'unknown-later-never-done',
  'quorum-lost-and-regained',
  'session-done',
  'session-repeated',
  'session-evicted',
  'session-expired',
  'session-from-snapshot',
  'repeat-found-before-the-log',
  'increment-written',
  'increment-chain-broken',
  'feature-level-refused',
  'feature-level-raised',
] as const;

export class Counters {
  private readonly counts = new Map<string, number>();

  hit(name: string, by = 1): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + by);
  }

  get(name: string): number {
    return this.counts.get(name) ?? 0;
  }

  add(other: Readonly<Record<string, number>>): void {
    for (const [name, count] of Object.entries(other)) this.hit(name, count);
  }

  toRecord(): Record<string, number> {
    return Object.fromEntries([...this.counts].sort(([a], [b]) => (a < b ? -1 : 1)));
  }

  /** Required counters that are still zero. */
  zeros(): string[] {
    return REQUIRED_COUNTERS.filter((name) => this.get(name) === 0);
  }
}
