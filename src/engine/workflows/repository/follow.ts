import { InspectorError, RefusedError, UnreachableError } from '../../errors.ts';
import { unlessFailed } from '../../live/failures.ts';
import { sleep } from '../../system/wait.ts';
import { CommitWatch } from './commit-watch.ts';
import { Lease, RENEW_MS } from './lease.ts';
import type { ObjectStore } from './object-store.ts';
import type { BackedUpCluster } from './save.ts';
import { Shipper, type ShipperEvent, type ShipperOptions } from './shipper.ts';

export const INTERVAL_MS = 1000;
/** A shipper that has got nowhere for this long gives its lease up, so that a standby can take over. */
const STALL_MS = 10_000;
/** A snapshot is costly for the cluster, so the pause after one that failed grows up to this. */
const MAX_PAUSE_MS = 60_000;

export interface FollowOptions extends ShipperOptions {
  readonly intervalMs?: number | undefined;
  /** Waits while another shipper has the repository, instead of failing. */
  readonly isStandby?: boolean;
}

export type FollowEvent =
  | ShipperEvent
  | { readonly event: 'problem' | 'standby'; readonly message: string; readonly hint: string }
  | { readonly event: 'caught-up'; readonly index: number };

/** Runs a shipper until it is stopped. Once it has shipped anything, it reports failures and tries again. */
export class Follower {
  readonly startedAtMs = Date.now();
  /** The last time at which the repository was known to hold all that the cluster had committed. */
  completeAtMs: number | null = null;
  isActive = false;
  failures = 0;
  private hasWorked = false;
  private renewedAtMs = 0;
  private progressAtMs = Date.now();
  private previous: { index: number; askedAtMs: number } | null = null;

  private constructor(
    readonly shipper: Shipper,
    private readonly lease: Lease,
    private readonly watch: CommitWatch,
    private readonly options: FollowOptions,
  ) {}

  static async open(store: ObjectStore, source: BackedUpCluster, options: FollowOptions): Promise<Follower> {
    return new Follower(await Shipper.open(store, source, options), new Lease(store), new CommitWatch(source), options);
  }

  /** @param stopped Ends it after one more round, so that a planned stop leaves nothing behind. */
  async *run(stopped: AbortSignal): AsyncGenerator<FollowEvent> {
    const { intervalMs = INTERVAL_MS } = this.options;
    // A snapshot can take longer than the lease lasts. A failure here is met again in the next round.
    const timer = setInterval(() => void (this.isActive && unlessFailed(this.renew())), RENEW_MS);
    let [reported, failedSnapshots] = [null as string | null, 0];
    try {
      for (let isLast = false; !isLast;) {
        isLast = stopped.aborted;
        if (isLast && (!this.isActive || this.shipper.needsSnapshot)) break;
        let nextAtMs = Date.now() + intervalMs;
        const wasCompleteAtMs = this.completeAtMs;
        try {
          yield* this.round();
          failedSnapshots = 0;
          if (reported !== null && this.completeAtMs !== wasCompleteAtMs) {
            reported = null;
            yield { event: 'caught-up', index: this.shipper.history?.cursor.index ?? 0 };
          }
        } catch (error) {
          const event = this.judge(error);
          if (event.message !== reported) yield event;
          reported = event.message;
          if (this.shipper.needsSnapshot)
            nextAtMs = Date.now() + Math.min(MAX_PAUSE_MS, intervalMs * 2 ** failedSnapshots++);
        }
        await sleep(Math.max(0, nextAtMs - Date.now()), stopped);
      }
    } finally {
      clearInterval(timer);
      await this.release();
    }
  }

  /** Ships what the cluster has committed by now. */
  private async *round(): AsyncGenerator<FollowEvent> {
    const askedAtMs = Date.now();
    const state = await this.watch.read().catch(async (error: unknown) => {
      if (askedAtMs - this.progressAtMs > STALL_MS) await this.release();
      throw error;
    });
    if (!this.isActive && this.isStalled && !this.shipper.canAdvance(state)) throw this.stalled();
    if (!this.isActive || askedAtMs - this.renewedAtMs > 2 * RENEW_MS) await this.renew();
    for await (const event of this.shipper.advance(state)) {
      [this.hasWorked, this.progressAtMs] = [true, Date.now()];
      yield event;
    }
    // Under load, the member is always a few entries behind its leader.
    for (const asked of [this.previous, (this.previous = { index: state.index, askedAtMs })])
      if (asked !== null && this.shipper.holds(asked.index)) this.completeAtMs = asked.askedAtMs;
    this.progressAtMs = Math.max(this.progressAtMs, this.completeAtMs ?? 0);
    if (!this.isStalled) return;
    await this.release();
    throw this.stalled();
  }

  private get isStalled(): boolean {
    return this.shipper.history !== null && Date.now() - this.progressAtMs > STALL_MS + (this.options.intervalMs ?? 0);
  }

  private stalled(): UnreachableError {
    return new UnreachableError(
      `the cluster goes on, but no entry after ${this.shipper.history?.cursor.index} can be read from ${this.options.directory}`,
      'Check that this member runs, and give --wal-dir if its log is elsewhere. A shipper on another member can take over now',
    );
  }

  /** A mistake in the command ends it at once. So does a second shipper, unless this one is meant to wait. */
  private judge(error: unknown): FollowEvent & { message: string } {
    if (!(error instanceof InspectorError)) throw error;
    const isTaken = error instanceof RefusedError && error.rule === 'shipper-running';
    if (isTaken ? this.options.isStandby !== true : !this.hasWorked) throw error;
    this.hasWorked = true;
    if (isTaken) return { event: 'standby', message: error.reason, hint: '' };
    this.failures++;
    return { event: 'problem', message: error.message, hint: error.hint };
  }

  private async renew(forMs?: number): Promise<void> {
    const { history } = this.shipper;
    const shipped = history && {
      history: history.name,
      index: history.cursor.index,
      completeAtMs: this.completeAtMs ?? 0,
    };
    try {
      const isUnbroken = await this.lease.renew(shipped, forMs);
      if (forMs === 0) return;
      if (!isUnbroken) this.shipper.forget();
      [this.isActive, this.renewedAtMs] = [true, Date.now()];
    } catch (error) {
      this.isActive = false;
      throw error;
    }
  }

  private async release(): Promise<void> {
    if (!this.isActive) return;
    this.isActive = false;
    await unlessFailed(this.renew(0));
  }
}
