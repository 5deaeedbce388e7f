import { CorruptDataError, InspectorError, RefusedError, UnreachableError, UnreadableError } from '../../../errors.ts';
import { HostError } from '../../../sites/host.ts';
import { isTransient, unlessFailed } from '../../../live/failures.ts';
import { sleep } from '../../../system/wait.ts';
import { readCatalog } from '../catalog.ts';
import { describeClock } from '../checked-clock.ts';
import { checkEncryptionChoice, findRecordedRecipients } from '../encryption-choice.ts';
import { encryptTo } from '../encryption.ts';
import { isFuture } from '../history/types.ts';
import { Lease, RENEW_MS } from '../lease.ts';
import { lookForOmission } from '../omission.ts';
import type { PinnedStore } from '../pinned-store.ts';
import type { Shipped } from '../record.ts';
import type { ClusterLink, WatchedCluster } from './cluster-link.ts';
import { CommitWatch } from './commit-watch.ts';
import { Joiner } from './joiner.ts';
import type { MemberChoice, ShippedMember } from './member.ts';
import { ReadBack } from './read-back.ts';
import { type Problem, readEntry, type Round, Shipper, type ShipperEvent, type ShipperOptions } from './shipper.ts';
import { isFollowing, type Proof } from './states.ts';
import { explainFullDisk } from '../../../system/full-disk.ts';

export const INTERVAL_MS = 1000;
/** A shipper that has got nowhere for this long gives its lease up. One that has proven nothing lets another take it. */
const STALL_MS = 10_000;
/** If the last proof is older than this, the lease says that the times of the segments promise too much. */
const STALE_PROOF_MS = 2000;
/** The log of an idle cluster on another machine is compared with the backup only this often. */
const IDLE_READ_MS = 8000;
/** The pause after a snapshot that failed leaves the lease to a standby. It grows, because a snapshot is costly. */
const FIRST_PAUSE_MS = 3000;
const MAX_PAUSE_MS = 60_000;
const TAKE_OVER = 'A shipper on another member can take over now';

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
  | { readonly event: 'reading'; readonly member: string }
  | { readonly event: 'caught-up'; readonly index: number };

/** The log does not go on where it is read, although the cluster does. */
class StalledError extends UnreachableError {}

/** Runs a shipper until it is stopped. It waits for servers and stores, and ends only at a mistake in the command. */
export class Follower {
  isActive = false;
  /** Whether another shipper had the repository in the last round. */
  isWaiting = false;
  hasWorked = false;
  failures = 0;
  /** Why it has not worked yet, or null once it has. */
  startFailure: InspectorError | null = null;
  /** Why the last round has failed, if it has. Each failure is a new object. */
  failure: { readonly error: InspectorError } | null = null;
  /** Why no log can be read. It then ships nothing, and leaves the lease alone. */
  obstacle: string | null = null;
  /** When the next round is due, by the monotonic clock. */
  nextRoundAt = 0;
  readonly shipper: Shipper;
  readonly joiner: Joiner;
  readonly readBack: ReadBack;

  private readonly lease: Lease;
  private readonly watch = new CommitWatch();
  private readonly intervalMs: number;
  private reported: { readonly message: string; readonly at: number } | null = null;
  private failedSnapshots = 0;
  private renewedAt = 0;
  private isLeaseBehind = false;
  private progressAt = performance.now();
  /** When the backup last became complete up to a later time, or the lease was taken. */
  private provenAt = performance.now();
  private lastRead = { place: '', position: '', at: 0 };
  /** Why its proofs cover only a part of the writes. */
  private doubt: Problem | undefined;
  /** What keeps it from working, while that is so. */
  private trouble: Problem | null = null;
  private isClockInDoubt = false;
  private hasShipped = false;
  private mayBegin = false;
  private leaseWork: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly store: PinnedStore,
    private readonly link: ClusterLink,
    private readonly members: MemberChoice,
    private readonly options: FollowOptions,
  ) {
    this.intervalMs = options.intervalMs ?? INTERVAL_MS;
    this.lease = new Lease(store, this.intervalMs);
    this.shipper = new Shipper(store, options);
    this.joiner = new Joiner(store, () => this.isActive, this.shipper.plain, options.joinedSegments);
    this.readBack = new ReadBack(store, () => this.isActive);
  }

  /** Whether it has stored and renewed all that shipping takes, or stands by for another shipper. */
  get isReady(): boolean {
    return this.hasShipped || this.isWaiting;
  }

  /** Resolves when the work beside the shipping has ended. */
  async settle(): Promise<void> {
    for (const { background } of [this.joiner, this.readBack, this.shipper.lookout]) await background.work;
  }

  /** What a restore would reach. A time that is not known is 0, so that it never looks recent. */
  get progress(): { index: number; newestEntryAtMs: number; completeAtMs: number } {
    const { history } = this.shipper;
    const known = (atMs: number | undefined): number => (atMs === undefined || isFuture(atMs, Date.now()) ? 0 : atMs);
    return {
      index: history?.cursor.index ?? 0,
      newestEntryAtMs: known(history?.atMs),
      completeAtMs: known(history?.complete?.atMs),
    };
  }

  /** @param stopped Ends it after one more round, so that a planned stop leaves nothing behind. */
  async *run(stopped: AbortSignal): AsyncGenerator<FollowEvent> {
    // A snapshot can take longer than the lease lasts. A failure here is met again in the next round.
    const timer = setInterval(
      () => void unlessFailed(this.isActive ? this.writeLease('renew') : this.noteWaiting()),
      RENEW_MS,
    );
    try {
      while (!stopped.aborted) {
        yield* this.step();
        await sleep(Math.max(0, this.nextRoundAt - performance.now()), stopped);
      }
      if (this.isActive && !this.shipper.needsSnapshot) yield* this.step();
    } finally {
      clearInterval(timer);
      await this.release();
      if (this.trouble !== null) await unlessFailed(this.inTurn(() => this.lease.noteWaiting(null)));
    }
  }

  /** Runs one round, and reports a failure as an event. */
  async *step(): AsyncGenerator<FollowEvent> {
    this.nextRoundAt = performance.now() + this.intervalMs;
    for (const part of [this.joiner, this.readBack]) {
      const problem = part.takeProblem();
      if (problem !== null) yield { event: 'problem', ...problem };
    }
    try {
      yield* this.connectAndShip();
      this.trouble = this.failure = null;
      const provenAt = this.shipper.history?.complete?.at ?? -Infinity;
      if (this.reported === null || provenAt < this.reported.at || this.isOlderThan(provenAt, STALL_MS)) return;
      this.failedSnapshots = 0;
      this.reported = null;
      yield { event: 'caught-up', index: this.progress.index };
    } catch (error) {
      this.lastRead.position = '';
      const event = this.judge(error);
      if (event.message !== this.reported?.message) yield event;
      this.reported = { message: event.message, at: performance.now() };
      this.trouble = event.event === 'problem' ? { message: event.message, hint: event.hint } : null;
      if (event.event === 'problem') await this.backOff();
    }
  }

  async release(): Promise<void> {
    await unlessFailed(this.writeLease('release'));
  }

  private async *connectAndShip(): AsyncGenerator<FollowEvent> {
    if (!this.hasWorked) await this.store.check();
    using borrowed = await this.link.borrow();
    try {
      if (!this.mayBegin) await this.checkStart(borrowed.cluster);
      this.obstacle = await this.members.findObstacle(borrowed.cluster);
      if (this.obstacle === null) yield* this.askAndShip(borrowed.cluster);
      else this.noteWork();
    } catch (error) {
      if (!isLeaseHeld(error)) borrowed.suspect();
      throw error;
    }
  }

  /** It comes before anything is stored. Later, none of these is a reason to stop a backup. @throws {RefusedError} */
  private async checkStart(cluster: WatchedCluster): Promise<void> {
    const inheritsKeys = await checkEncryptionChoice(this.store, cluster.kind, this.options.recipients);
    if (inheritsKeys) await encryptTo(findRecordedRecipients(await readCatalog(this.store)));
    const { refusal } = await lookForOmission(this.store, cluster, this.options.overrides);
    if (refusal !== null) throw refusal;
    this.mayBegin = true;
  }

  private async *askAndShip(source: WatchedCluster): AsyncGenerator<FollowEvent> {
    const at = performance.now();
    const { state, proof: given } = await this.watch.read(source, this.shipper.history?.base.clusterId ?? null);
    await this.shipper.clock.compare(source, state);
    const now = this.shipper.clock.read();
    const atMs = now.atMs - (performance.now() - at);
    if (now.aheadMs !== 0 && !this.isClockInDoubt) yield { event: 'problem', ...describeClock(now.aheadMs) };
    this.isClockInDoubt = now.aheadMs !== 0;
    const proof = given && {
      at: at - given.ageMs,
      atMs: Math.floor(atMs - given.ageMs),
      index: given.index,
      revision: state.revision,
      member: state.memberId ?? undefined,
      clockAheadMs: now.aheadMs,
    };
    const member = await this.members.choose(source, state);
    try {
      const round = { source, member, state };
      await this.holdLease(round, proof);
      this.shipper.checkRepository();
      yield* this.ship(round);
      if (given?.doubt !== undefined && this.doubt === undefined) yield { event: 'problem', ...given.doubt };
      if (given !== null) this.doubt = given.doubt;
      await this.vouch(round, proof);
    } catch (error) {
      if ([HostError, UnreadableError, StalledError].some((kind) => error instanceof kind)) this.members.avoid(member);
      throw error;
    }
  }

  /** A shipper that has failed takes the lease again only if it has a chance to work. */
  private async holdLease(round: Round, proof: Proof | null): Promise<void> {
    const { shipper, isActive } = this;
    const { member, state } = round;
    const wanted = Math.max(state.index, proof?.index ?? 0);
    if (isActive && performance.now() - this.renewedAt <= 2 * RENEW_MS) return;
    if (!isActive && shipper.needsSnapshot) await member.check();
    else if (!isActive && this.isStalled && !(await shipper.canAdvance(round, wanted))) throw this.stalled(member);
    await this.writeLease('take', async () => proof !== null && (await readEntry(member, proof.index)) !== null);
    this.isWaiting = false;
    if (!isActive) this.provenAt = performance.now();
  }

  private async *ship(round: Round): AsyncGenerator<FollowEvent> {
    const { shipper, lastRead } = this;
    const { place, isRemote } = round.member;
    const { clusterId, term, index, revision } = round.state;
    const position = [place, clusterId, term, index, revision].join();
    const isIdle = position === lastRead.position && shipper.state.name === 'shipping' && index === this.progress.index;
    if (isRemote && isIdle && !this.isOlderThan(lastRead.at, IDLE_READ_MS)) return;
    this.lastRead = { place, position, at: performance.now() };
    if (isRemote && place !== lastRead.place) yield { event: 'reading', member: place };
    for await (const event of shipper.advance(round)) {
      this.noteWork();
      this.progressAt = performance.now();
      if (event.event !== 'shipped') this.provenAt = this.progressAt;
      this.joiner.note(event, shipper.history);
      if (event.event === 'snapshot') this.readBack.begin(null, shipper.history?.base);
      if (event.event === 'resumed') this.readBack.begin(this.lease.readBack);
      yield event;
    }
  }

  /** The backup is complete up to a time only with the leader's proof, and in the repository that was written before. */
  private async vouch({ member, state }: Round, proof: Proof | null): Promise<void> {
    const { shipper } = this;
    if (!(await this.inTurn(() => this.lease.isUnchanged()))) return this.writeLease('take');
    const before = shipper.history?.complete;
    shipper.apply({ type: 'confirmed', proof });
    if (shipper.history?.complete !== before) this.provenAt = performance.now();
    const hasShippedAll = shipper.state.name === 'shipping' && this.progress.index >= (proof ?? state).index;
    if (hasShippedAll) this.progressAt = performance.now();
    if (this.isBehind !== this.isLeaseBehind || (hasShippedAll && !this.hasShipped)) await this.writeLease('renew');
    this.hasShipped ||= hasShippedAll;
    if (isFollowing(shipper.state)) this.readBack.runIfDue();
    if (shipper.history !== null && this.isStalled) throw this.stalled(member);
    if (!this.isUnproven) return;
    if (proof !== null) throw new StalledError(`${member.place} does not keep up with its leader`, TAKE_OVER);
    throw new UnreachableError(
      'no single leader confirms how far the cluster has committed, so later writes may be missing from the backup',
      `Name all members, and run doctor on them. ${TAKE_OVER}`,
    );
  }

  private async backOff(): Promise<void> {
    const { needsSnapshot } = this.shipper;
    const hasTried = this.isActive;
    if (needsSnapshot || this.isStalled) await this.release();
    if (hasTried) await unlessFailed(this.noteWaiting());
    if (!needsSnapshot) return;
    const pauseMs = Math.max(FIRST_PAUSE_MS, this.intervalMs) * (hasTried ? 2 ** this.failedSnapshots++ : 1);
    this.nextRoundAt = performance.now() + Math.min(MAX_PAUSE_MS, pauseMs);
  }

  /** Without this, the repository would show no difference from a shipper that has been stopped. */
  private noteWaiting(): Promise<void> {
    return this.inTurn(async () => {
      if (this.isActive || this.trouble === null) return;
      await this.lease.noteWaiting({ ...this.trouble, clockAheadMs: this.shipper.clock.read().aheadMs || undefined });
    });
  }

  private isOlderThan(at: number, limitMs: number): boolean {
    return performance.now() - at > limitMs + this.intervalMs;
  }

  private get isStalled(): boolean {
    return this.isOlderThan(this.progressAt, STALL_MS);
  }

  private get isUnproven(): boolean {
    return this.isOlderThan(this.provenAt, STALL_MS);
  }

  private get isBehind(): boolean {
    return this.isOlderThan(this.shipper.history?.complete?.at ?? -Infinity, STALE_PROOF_MS);
  }

  private stalled({ place, isRemote }: ShippedMember): StalledError {
    return new StalledError(
      `the cluster goes on, but no entry after ${this.progress.index} can be read from ${place}`,
      isRemote
        ? 'The other members are tried in turn. Run doctor on the same hosts'
        : `Check that this member runs and reaches its leader, and give --wal-dir if its log is elsewhere. ${TAKE_OVER}`,
    );
  }

  private noteWork(): void {
    this.hasWorked = true;
    this.startFailure = null;
  }

  /** A mistake in the command ends it at its start. So does a second shipper, unless this one is meant to wait. */
  private judge(thrown: unknown): FollowEvent & Problem {
    const error = explainFullDisk(thrown);
    if (!(error instanceof InspectorError)) throw error;
    this.isWaiting = isLeaseHeld(error);
    if (isLeaseHeld(error)) {
      if (this.options.isStandby !== true) throw error;
      this.noteWork();
      this.failure = null;
      return { event: 'standby', message: error.reason, hint: '' };
    }
    if (!this.hasWorked && isMistake(error)) throw error;
    if (!this.hasWorked) this.startFailure = error;
    this.failures++;
    this.failure = { error };
    return { event: 'problem', message: error.message, hint: error.hint };
  }

  /** Only `take` does anything without the lease. */
  private writeLease(action: 'take' | 'renew' | 'release', canProve?: () => Promise<boolean>): Promise<void> {
    return this.inTurn(async () => {
      if (action !== 'take' && !this.isActive) return;
      const isReleased = action === 'release';
      // A round that takes long, as for a snapshot, is no reason to hand over.
      const isYielding = this.isActive && this.reported !== null && this.isUnproven && isFollowing(this.shipper.state);
      const { isBehind, doubt } = this;
      const readBack = this.readBack.promise ?? undefined;
      try {
        const isUnbroken = await this.lease.write(this.describeShipped(), {
          isReleased,
          isYielding,
          canProve,
          readBack,
          doubt,
          clockAheadMs: this.shipper.clock.read().aheadMs || undefined,
        });
        if (!isUnbroken && !isReleased) this.shipper.apply({ type: 'lease-broken' });
        this.isActive = !isReleased;
        this.isLeaseBehind = isBehind || !isUnbroken;
        this.renewedAt = performance.now();
      } catch (error) {
        this.isActive = false;
        throw error;
      }
    });
  }

  /** One at a time, so that a late renewal cannot undo a release. */
  private inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.leaseWork.then(work);
    this.leaseWork = done.catch(() => undefined);
    return done;
  }

  private describeShipped(): Shipped | null {
    const { history } = this.shipper;
    if (history === null) return null;
    const { name, cursor, complete, appendedAtMs } = history;
    const completeAtMs = complete?.atMs ?? 0;
    return {
      history: name,
      index: cursor.index,
      completeAtMs,
      ...(complete?.member !== undefined && { member: complete.member }),
      ...(Boolean(complete?.clockAheadMs) && { clockAheadMs: complete?.clockAheadMs }),
      // Each entry after the last proof may have been a write.
      ...(complete?.revision != null && { revision: complete.revision + Math.max(0, cursor.index - complete.index) }),
      // A write that was acknowledged before an entry was appended comes before that entry.
      ...(this.isBehind && { provenToMs: Math.max(completeAtMs, appendedAtMs ?? 0) }),
    };
  }
}

function isLeaseHeld(error: unknown): error is RefusedError {
  return error instanceof RefusedError && error.rule === 'shipper-running';
}

/** A snapshot can arrive damaged, and the next one may be intact. */
export function isMistake(error: InspectorError): boolean {
  return !isTransient(error) && !(error instanceof CorruptDataError);
}
