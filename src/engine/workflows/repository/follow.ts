import { CorruptDataError, InspectorError, RefusedError, UnreachableError, UsageError } from '../../errors.ts';
import { mayPass, unlessFailed } from '../../live/failures.ts';
import { sleep } from '../../system/wait.ts';
import { CommitWatch } from './commit-watch.ts';
import { isFuture } from './history/types.ts';
import { JOINED_BYTES, JOINED_SEGMENTS, joinSegments } from './join.ts';
import { Lease, RENEW_MS } from './lease.ts';
import type { ObjectStore } from './object-store.ts';
import type { Shipped } from './record.ts';
import { Shipper, type ShipperEvent, type ShipperOptions } from './shipper.ts';
import type { BackedUpCluster, ShippedMember } from './source.ts';

export const INTERVAL_MS = 1000;
/** A shipper that has got nowhere for this long gives its lease up, so that a standby can take over. */
const STALL_MS = 10_000;
/** The pause after a snapshot that failed leaves the lease to a standby. It grows, because a snapshot is costly. */
const FIRST_PAUSE_MS = 3000;
const MAX_PAUSE_MS = 60_000;

export interface FollowOptions extends ShipperOptions {
  readonly intervalMs?: number | undefined;
  /** Waits while another shipper has the repository, instead of failing. */
  readonly isStandby?: boolean;
  /** The number of segments that are joined into one object. */
  readonly joinedSegments?: number;
}

export type FollowEvent =
  | ShipperEvent
  | { readonly event: 'problem' | 'standby'; readonly message: string; readonly hint: string }
  | { readonly event: 'caught-up'; readonly index: number };

/** Runs a shipper until it is stopped. It waits for servers and stores, and ends only at a mistake in the command. */
export class Follower {
  isActive = false;
  failures = 0;
  /** Why it has not worked yet, or null once it has. */
  startFailure: InspectorError | null = null;
  /** When the next round is due, by the monotonic clock. */
  nextRoundAt = 0;
  /** Resolves when no segments are being joined. */
  joining: Promise<void> | null = null;

  private readonly lease: Lease;
  private connected: { readonly shipper: Shipper; readonly watch: CommitWatch } | null = null;
  /** The last time at which the repository was known to hold all that the cluster had committed. */
  private complete: Asked | null = null;
  private previous: Asked | null = null;
  private hasWorked = false;
  private reported: string | null = null;
  private failedSnapshots = 0;
  private renewedAt = 0;
  private progressAt = performance.now();
  private leaseWork: Promise<unknown> = Promise.resolve();
  private unjoined = { segments: 0, bytes: 0 };
  private joinFailure: { error: unknown } | null = null;

  /** @param connect It is called until it succeeds. */
  constructor(
    private readonly store: ObjectStore,
    private readonly member: ShippedMember,
    private readonly connect: () => Promise<BackedUpCluster>,
    private readonly options: FollowOptions,
  ) {
    this.lease = new Lease(store);
  }

  /** What a restore would reach. A time that is not known is 0, so that it never looks recent. */
  get progress(): { index: number; newestEntryAtMs: number; completeAtMs: number } {
    const history = this.connected?.shipper.history;
    const known = (atMs: number | undefined): number => (atMs === undefined || isFuture(atMs, Date.now()) ? 0 : atMs);
    return {
      index: history?.cursor.index ?? 0,
      newestEntryAtMs: known(history?.atMs),
      completeAtMs: known(history == null ? undefined : this.complete?.atMs),
    };
  }

  /** @param stopped Ends it after one more round, so that a planned stop leaves nothing behind. */
  async *run(stopped: AbortSignal): AsyncGenerator<FollowEvent> {
    // A snapshot can take longer than the lease lasts. A failure here is met again in the next round.
    const timer = setInterval(() => void unlessFailed(this.writeLease('renew')), RENEW_MS);
    try {
      while (!stopped.aborted) {
        yield* this.step();
        await sleep(Math.max(0, this.nextRoundAt - performance.now()), stopped);
      }
      if (this.isActive && this.connected?.shipper.needsSnapshot === false) yield* this.step();
    } finally {
      clearInterval(timer);
      await this.release();
    }
  }

  /** Runs one round, and reports a failure as an event. */
  async *step(): AsyncGenerator<FollowEvent> {
    const { intervalMs = INTERVAL_MS } = this.options;
    this.nextRoundAt = performance.now() + intervalMs;
    const { complete, joinFailure } = this;
    this.joinFailure = null;
    if (joinFailure !== null) yield describeJoinFailure(joinFailure.error);
    try {
      yield* this.round();
      if (this.complete === complete) return;
      this.failedSnapshots = 0;
      if (this.reported !== null) yield { event: 'caught-up', index: this.progress.index };
      this.reported = null;
    } catch (error) {
      const event = this.judge(error);
      if (event.message !== this.reported) yield event;
      this.reported = event.message;
      if (event.event === 'standby') return;
      const [needsSnapshot, hasTried] = [this.connected?.shipper.needsSnapshot === true, this.isActive];
      if (needsSnapshot || this.isStalled) await this.release();
      if (!needsSnapshot) return;
      const pauseMs = Math.max(FIRST_PAUSE_MS, intervalMs) * (hasTried ? 2 ** this.failedSnapshots++ : 1);
      this.nextRoundAt = performance.now() + Math.min(MAX_PAUSE_MS, pauseMs);
    }
  }

  async release(): Promise<void> {
    await unlessFailed(this.writeLease('release'));
  }

  /** Ships what the cluster has committed by now. */
  private async *round(): AsyncGenerator<FollowEvent> {
    const { shipper, watch } = (this.connected ??= await this.open());
    const [at, atMs] = [performance.now(), Date.now()];
    const state = await watch.read();
    // Without this, a shipper that has lost its member would vouch for an idle cluster.
    this.member.detect();
    // A shipper that has failed takes the lease again only if it has a chance to work.
    if (!this.isActive && shipper.needsSnapshot) await this.member.check();
    else if (!this.isActive && this.isStalled && !shipper.canAdvance(state)) throw this.stalled();
    if (!this.isActive || at - this.renewedAt > 2 * RENEW_MS) await this.writeLease('take');
    for await (const event of shipper.advance(state)) {
      [this.hasWorked, this.startFailure, this.progressAt] = [true, null, performance.now()];
      if (event.event !== 'shipped') [this.complete, this.previous] = [null, null];
      this.considerJoining(event);
      yield event;
    }
    // Under load, the member is always a few entries behind its leader.
    const asked = { at, atMs, index: state.index, revision: state.revision };
    for (const each of [this.previous, asked]) if (each !== null && shipper.holds(each.index)) this.complete = each;
    this.previous = asked;
    this.progressAt = Math.max(this.progressAt, this.complete?.at ?? 0);
    if (shipper.history !== null && this.isStalled) throw this.stalled();
  }

  private async open() {
    const source = await this.connect();
    const { directory, product } = this.member;
    if (product.name !== source.kind)
      throw new UsageError(
        `${directory} holds data of ${product.title}, and the endpoint does not answer like it`,
        `Check the endpoint, or add --cluster-kind ${product.name}`,
      );
    return { shipper: new Shipper(this.store, source, this.member, this.options), watch: new CommitWatch(source) };
  }

  private get isStalled(): boolean {
    return performance.now() - this.progressAt > STALL_MS + (this.options.intervalMs ?? 0);
  }

  private stalled(): UnreachableError {
    return new UnreachableError(
      `the cluster goes on, but no entry after ${this.progress.index} can be read from ${this.member.directory}`,
      'Check that this member runs, and give --wal-dir if its log is elsewhere. A shipper on another member can take over now',
    );
  }

  /** A mistake in the command ends it at its start. So does a second shipper, unless this one is meant to wait. */
  private judge(error: unknown): FollowEvent & { message: string } {
    if (!(error instanceof InspectorError)) throw error;
    if (error instanceof RefusedError && error.rule === 'shipper-running') {
      if (this.options.isStandby !== true) throw error;
      [this.hasWorked, this.startFailure] = [true, null];
      return { event: 'standby', message: error.reason, hint: '' };
    }
    // A snapshot can arrive damaged, and one of etcd 3.4 is not usable before the first write.
    if (!this.hasWorked && !mayPass(error) && !(error instanceof CorruptDataError)) throw error;
    if (!this.hasWorked) this.startFailure = error;
    this.failures++;
    return { event: 'problem', message: error.message, hint: error.hint };
  }

  /** Joins segments beside the shipping. A log that is resumed may have segments left from an earlier shipper. */
  private considerJoining(event: ShipperEvent): void {
    const { joinedSegments = JOINED_SEGMENTS } = this.options;
    const history = this.connected?.shipper.history?.name;
    if (event.event === 'shipped')
      this.unjoined = { segments: this.unjoined.segments + 1, bytes: this.unjoined.bytes + event.bytes };
    const { segments, bytes } = this.unjoined;
    const isDue = event.event === 'resumed' || segments >= joinedSegments || bytes >= JOINED_BYTES;
    if (!isDue || history === undefined || this.joining !== null) return;
    this.unjoined = { segments: 0, bytes: 0 };
    this.joining = joinSegments(this.store, history, joinedSegments, () => this.isActive)
      .then(
        () => undefined,
        (error: unknown) => void (this.joinFailure = { error }),
      )
      .finally(() => (this.joining = null));
  }

  /** One at a time, so that a late renewal cannot undo a release. Only `take` does anything without the lease. */
  private writeLease(action: 'take' | 'renew' | 'release'): Promise<void> {
    const work = async (): Promise<void> => {
      if (action !== 'take' && !this.isActive) return;
      try {
        const isUnbroken = await this.lease.write(this.describeShipped(), { isReleased: action === 'release' });
        if (!isUnbroken && action !== 'release') this.connected?.shipper.forget();
        this.isActive = action !== 'release';
        this.renewedAt = performance.now();
      } catch (error) {
        this.isActive = false;
        throw error;
      }
    };
    const done = this.leaseWork.then(work);
    this.leaseWork = done.catch(() => undefined);
    return done;
  }

  private describeShipped(): Shipped | null {
    const { complete } = this;
    const history = this.connected?.shipper.history;
    if (history == null) return null;
    const revision = complete?.revision == null ? {} : { revision: complete.revision };
    return { history: history.name, index: history.cursor.index, completeAtMs: complete?.atMs ?? 0, ...revision };
  }
}

/** What the cluster had applied at one moment, by the monotonic clock and by the wall clock. */
interface Asked {
  readonly at: number;
  readonly atMs: number;
  readonly index: number;
  readonly revision: number | null;
}

function describeJoinFailure(error: unknown): FollowEvent {
  if (!(error instanceof InspectorError)) throw error;
  const hint =
    'Nothing is lost, and shipping goes on. Joining needs the right to delete objects, and snapshot prune does it too';
  return { event: 'problem', message: `old segments could not be joined or removed: ${error.message}`, hint };
}
