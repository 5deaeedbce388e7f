// The whole of `snapshot follow`: a shipper, the periodic tasks beside it, and the care of its token.
import { Readable } from 'node:stream';
import { InspectorError, UnreachableError, UsageError } from '../../../errors.ts';
import { resultOrError, unlessFailed } from '../../../live/failures.ts';
import { showDuration } from '../../../model/measure-words.ts';
import { productNamed } from '../../../products/index.ts';
import { sleep } from '../../../system/wait.ts';
import { type Destination, describeDestination } from '../destination.ts';
import { chooseRecipients } from '../encryption-choice.ts';
import type { Retention } from '../history/retention.ts';
import { isFuture, isUsable } from '../history/types.ts';
import { findWeakness } from '../history/weakness.ts';
import { lookForOmission } from '../omission.ts';
import type { PinnedStore } from '../pinned-store.ts';
import { saveToRepository } from '../save.ts';
import type { ClusterLink } from '../shipping/cluster-link.ts';
import { Follower, type FollowEvent, type FollowOptions, isMistake } from '../shipping/follow.ts';
import type { MemberChoice } from '../shipping/member.ts';
import { HealthWatch } from './health-watch.ts';
import { isOwnBackup } from './owner.ts';
import { consultHistory } from './proofs.ts';
import { runPrune } from './pruning.ts';
import { findLacks, type RehearsalPlan, rehearse } from './rehearsal.ts';
import { Scheduler, type Task } from './scheduler.ts';
import { findNewestSnapshot } from './status.ts';
import type { TaskResult } from './tasks.ts';
import { TokenKeeper } from './token-keeper.ts';
import { RepositoryView } from './view.ts';

const TICK_MS = 1000;
/** The pause between two questions about the owner of the repository doubles from a tick up to this. */
const ASK_OWNER_MS = 60_000;
const SNAPSHOTS_ALONE_MS = 3_600_000;
/** A store that damages every snapshot must not be sent one after the other. */
const REPLACE_MS = 30_000;
const ASK_OMISSION_MS = 60_000;
const PRUNE_MS = 86_400_000;
const RETRY_MS = { snapshot: 5000, prune: 60_000, rehearsal: 15 * 60_000 } as const;
/** A task gets this long to end after a stop. All of them can be interrupted anywhere. */
const END_MS = 3000;

export interface ProtectOptions extends FollowOptions {
  readonly snapshotEveryMs: number | undefined;
  /** Takes the place of `snapshotEveryMs` where no log can be read. */
  readonly snapshotsOnlyEveryMs?: number | undefined;
  /** Nothing is pruned without it. */
  readonly retention: Retention | undefined;
  readonly rehearsal: RehearsalPlan | undefined;
  readonly logsIn: boolean;
  /** Set if the metrics are served, which show the health of the cluster. */
  readonly watchesHealth?: boolean;
  /** Without a log, it is then ready only after a snapshot of its own. An earlier one proves no token and no right to write. */
  readonly provesStart?: boolean;
}

export type ProtectEvent =
  | FollowEvent
  | ({ readonly event: 'destination' } & Destination)
  | { readonly event: 'snapshot'; readonly reason: 'scheduled'; readonly object: string; readonly index: number }
  | { readonly event: 'snapshots-only'; readonly message: string; readonly hint: string }
  | { readonly event: 'pruned' | 'rehearsed'; readonly message: string };

export class Protector {
  readonly follower: Follower;
  readonly scheduler: Scheduler;
  readonly tokens: TokenKeeper;
  readonly view: RepositoryView;
  readonly healthWatch: HealthWatch;
  /** Whether the cluster holds data that no backup does, and nobody has accepted that. */
  isPartial = false;

  private readonly events = new Readable({ objectMode: true, read() {} });
  private readonly ending = new AbortController();
  /** The last message on each subject, which is not repeated. */
  private readonly said = new Map<string, string>();
  private overrides: readonly string[];
  /** When it last stored a scheduled snapshot, by the monotonic clock. */
  private storedAt: number | null = null;
  private snapshotFailure: InspectorError | null = null;
  private hasLookedForLacks = false;
  /** Until the backups are known to be of this cluster, they do not count, and nothing is pruned or recorded. */
  private isOwner = false;
  private taskFailure: { readonly error: InspectorError } | null = null;
  private ownerQuestion = { at: 0, pauseMs: TICK_MS };
  /** When the servers were last asked about omitted data, by the monotonic clock. */
  private omissionAt = -Infinity;
  private rehearsing: Promise<void> | null = null;
  private readonly failures: unknown[] = [];

  constructor(
    readonly store: PinnedStore,
    private readonly link: ClusterLink,
    members: MemberChoice,
    private readonly options: ProtectOptions,
  ) {
    this.follower = new Follower(store, link, members, options);
    this.scheduler = new Scheduler(store, () => this.isOwner);
    this.tokens = new TokenKeeper(link, options.logsIn);
    this.view = new RepositoryView(store);
    this.healthWatch = new HealthWatch(link);
    this.overrides = options.overrides;
  }

  get isSnapshotsOnly(): boolean {
    return this.follower.obstacle !== null;
  }

  get progress(): Follower['progress'] {
    if (!this.isSnapshotsOnly) return this.follower.progress;
    const { catalog } = this.view;
    const { index = 0, atMs = 0 } = (this.isOwner && catalog && findNewestSnapshot(catalog)) || {};
    return { index, newestEntryAtMs: atMs, completeAtMs: atMs };
  }

  get hasWorked(): boolean {
    return this.isSnapshotsOnly ? this.progress.completeAtMs > 0 : this.isOwner && this.follower.hasWorked;
  }

  get isReady(): boolean {
    return this.hasWorked && (this.isSnapshotsOnly ? !this.owesProof : this.follower.isReady);
  }

  private get owesProof(): boolean {
    return this.options.provesStart === true && this.isSnapshotsOnly && this.storedAt === null;
  }

  /** What the repository holds for this cluster. Null while that is not known. */
  get holdings(): RepositoryView['holdings'] {
    return this.isOwner ? this.view.holdings : null;
  }

  /** Why it has not worked yet, or null once it has. */
  get startFailure(): InspectorError | null {
    if (!this.isSnapshotsOnly || this.storedAt !== null) return this.follower.startFailure;
    if (this.snapshotFailure !== null || this.hasWorked) return this.snapshotFailure;
    return new UnreachableError('no snapshot was stored before the command ended', 'Give it more time with --timeout');
  }

  /** What has kept the last attempt from working, or null. Each attempt that fails gives another object. */
  get lastFailure(): { readonly error: InspectorError } | null {
    return this.follower.failure ?? this.taskFailure;
  }

  async *run(stopped: AbortSignal): AsyncGenerator<ProtectEvent> {
    const { ending, events, failures } = this;
    stopped.addEventListener('abort', () => ending.abort());
    if (stopped.aborted) ending.abort();
    const fail = (error: unknown): void => this.fail(error);
    const beside = [this.repeat(() => this.runTasks()), this.repeat(() => this.watchCredentials())].map((loop) =>
      loop.catch(fail),
    );
    // Nothing waits for its end, because it only reads.
    if (this.options.watchesHealth === true) void this.repeat(() => this.watchHealth());
    // The destination is said first, unless the repository is slow to name its keys.
    const shipping = Promise.race([unlessFailed(this.announceDestination()), sleep(TICK_MS, ending.signal)])
      .then(() => this.ship())
      .catch(fail)
      .finally(() => events.push(null));
    try {
      yield* events as AsyncIterable<ProtectEvent>;
    } finally {
      ending.abort();
      await shipping;
      await Promise.race([Promise.all([...beside, this.rehearsing]), sleep(END_MS)]);
    }
    if (failures.length > 0) throw failures[0];
  }

  /** Ends `run` with this error. */
  fail(error: unknown): void {
    this.failures.push(error);
    this.ending.abort();
  }

  private async ship(): Promise<void> {
    for await (const event of this.follower.run(this.ending.signal)) {
      if (event.event === 'snapshot' || event.event === 'shipped') this.isOwner = true;
      if (event.event === 'snapshot') this.view.expire();
      this.events.push(event);
    }
  }

  private async repeat(work: () => Promise<void>): Promise<void> {
    for (const { signal } = this.ending; !signal.aborted; await sleep(TICK_MS, signal))
      if (this.link.isOpen) await work();
  }

  private async watchCredentials(): Promise<void> {
    const warning = await this.tokens.look();
    if (warning !== null) this.emit({ event: 'problem', ...warning });
    const { failure, unusable } = this.link;
    this.report(
      'connection',
      failure && { message: `no new connection could be opened: ${failure.message}`, hint: failure.hint },
    );
    const [first] = unusable;
    this.report('hosts', first && { message: unusable.map(({ message }) => message).join('; '), hint: first.hint });
  }

  private async watchHealth(): Promise<void> {
    await this.healthWatch.lookIfDue();
    this.report('health', this.healthWatch.problem);
  }

  private async runTasks(): Promise<void> {
    if (!this.said.has('destination')) await unlessFailed(this.announceDestination());
    const tasks = this.listTasks();
    for (const task of tasks) this.scheduler.announce(task);
    this.announceSnapshotsOnly();
    this.announceEndlessLog();
    // The shipper reports a repository that cannot be read.
    if (!this.hasLookedForLacks) await unlessFailed(this.announceLacks());
    if (!this.follower.hasWorked) return;
    if (!this.isOwner) await unlessFailed(this.askForOwner());
    this.report('place', this.store.known?.problem);
    if (this.isOwner) await unlessFailed(this.watchOmission());
    if (this.isOwner) await unlessFailed(this.view.look());
    for (const task of tasks) {
      if (!this.mayStart(task) || this.ending.signal.aborted) continue;
      const work = this.runTask(task);
      // A rehearsal can take hours, and the snapshots may be the only backup.
      if (task.name !== 'rehearsal') await work;
      else this.rehearsing = work.catch((error: unknown) => this.fail(error)).finally(() => (this.rehearsing = null));
    }
  }

  /** The rest of the data is still backed up, and the repository says what is not. */
  private async watchOmission(): Promise<void> {
    const { shipper } = this.follower;
    const written = shipper.omitted;
    const pauseMs = written === null || this.isPartial ? ASK_OMISSION_MS : 5 * TICK_MS;
    if (performance.now() - this.omissionAt < pauseMs) return;
    this.omissionAt = performance.now();
    using borrowed = await this.link.borrow();
    const look = await lookForOmission(this.store, borrowed.cluster, this.options.overrides, written);
    const { refusal } = look;
    this.isPartial = refusal !== null;
    this.report('omission', refusal && { message: refusal.reason, hint: refusal.hint });
    await look.record();
    if (shipper.omitted === written) shipper.omitted = null;
  }

  /** The shipper takes the first snapshot, which the other tasks need. A prune may remove what a rehearsal reads. */
  private mayStart({ name }: Task): boolean {
    if (name !== 'snapshot') return this.hasWorked && this.rehearsing === null;
    return this.isSnapshotsOnly || (this.hasWorked && !this.follower.shipper.needsSnapshot);
  }

  private async runTask(task: Task): Promise<void> {
    const result = await resultOrError(this.scheduler.runIfDue(task, this.follower.isWaiting, this.ending.signal));
    if (result === null) return;
    this.view.expire();
    this.reportTask(task, result);
  }

  /** A process that stores something is refused by a foreign repository. One that has nothing to store has to ask. */
  private async askForOwner(): Promise<void> {
    const { at, pauseMs } = this.ownerQuestion;
    if (performance.now() < at) return;
    this.ownerQuestion = { at: performance.now() + pauseMs, pauseMs: Math.min(ASK_OWNER_MS, 2 * pauseMs) };
    const catalog = await this.view.readCatalog();
    using borrowed = await this.link.borrow();
    const isOwn = await isOwnBackup(borrowed.cluster, catalog);
    this.isOwner ||= isOwn === true;
    if (isOwn !== false || !this.follower.isWaiting) return;
    const message = `${this.store.location} holds the backups of another cluster, so this one is not backed up`;
    const hint = 'Give each cluster its own repository. After a restore, this ends with the next snapshot';
    this.taskFailure = { error: new UsageError(message, hint) };
    this.report('owner', { message, hint });
  }

  private listTasks(): Task[] {
    const { retention, rehearsal } = this.options;
    const { snapshotEveryMs } = this;
    const tasks: Task[] = [];
    const add = (name: Task['name'], everyMs: number, rest: Omit<Task, 'name' | 'everyMs' | 'retryMs'>): void =>
      void tasks.push({ name, everyMs, retryMs: RETRY_MS[name], ...rest });
    if (snapshotEveryMs !== undefined)
      add('snapshot', snapshotEveryMs, {
        isOnlyBackup: this.isSnapshotsOnly,
        findLastMs: () => this.findLastSnapshotMs(),
        run: () => this.takeSnapshot(),
      });
    if (retention !== undefined) add('prune', snapshotEveryMs ?? PRUNE_MS, { run: () => this.prune(retention) });
    if (rehearsal !== undefined) {
      const timing = { everyMs: rehearsal.everyMs, retryMs: RETRY_MS.rehearsal };
      const hasChecks = rehearsal.flags.check !== undefined;
      add('rehearsal', rehearsal.everyMs, {
        consult: async (stored, mayWrite) =>
          consultHistory(this.store, await this.view.readCatalog(), timing, { stored, mayWrite, hasChecks }),
        run: () => this.rehearse(rehearsal),
      });
    }
    return tasks;
  }

  /** Returns 0 to make a snapshot due. Beside a shipper, it is the shipper that replaces a damaged one. */
  private async findLastSnapshotMs(): Promise<number> {
    if (!this.isOwner || this.owesProof) return 0;
    const catalog = await this.view.readCatalog();
    const newest = catalog.timelines[0]?.backups.find(({ fromMs }) => !isFuture(fromMs, catalog.nowMs));
    const isDamaged = findWeakness(catalog) !== null || (newest !== undefined && !isUsable(newest));
    const mayReplace = this.storedAt === null || performance.now() - this.storedAt > REPLACE_MS;
    return this.isSnapshotsOnly && isDamaged && mayReplace ? 0 : (findNewestSnapshot(catalog)?.atMs ?? 0);
  }

  private get snapshotEveryMs(): number | undefined {
    const { snapshotEveryMs, snapshotsOnlyEveryMs } = this.options;
    return this.isSnapshotsOnly ? (snapshotsOnlyEveryMs ?? snapshotEveryMs ?? SNAPSHOTS_ALONE_MS) : snapshotEveryMs;
  }

  private async takeSnapshot(): Promise<TaskResult> {
    using borrowed = await this.link.borrow();
    // Beside a shipper, an override was for its first snapshot.
    const options = {
      recipients: this.options.recipients,
      overrides: this.isSnapshotsOnly ? this.overrides : [],
      mustBeConfirmed: true,
    };
    const { record, relation, findings } = await saveToRepository(this.store, borrowed.cluster, options).catch(
      (error: unknown) => {
        borrowed.suspect();
        throw error;
      },
    );
    const { object, index } = record;
    this.overrides = [];
    this.storedAt = performance.now();
    this.omissionAt = -Infinity;
    this.isOwner = true;
    this.emit({ event: 'snapshot', reason: 'scheduled', object, index });
    for (const { message, fix } of findings) this.emit({ event: 'problem', message, hint: fix });
    await this.view.readCatalog();
    if (relation === 'unplaced')
      return { outcome: 'failed', detail: `nothing shows that entry ${index} continues the backups` };
    return { outcome: 'done', detail: `stored at entry ${index}` };
  }

  /** The repository learns of a clock that has jumped ahead only with the next proof. */
  private async prune(retention: Retention): Promise<TaskResult> {
    const leadMs = Math.max(0, this.follower.shipper.clock.read().aheadMs);
    const { result, warning } = await runPrune(this.store, { ...retention, leadMs });
    this.report('versions', warning && { message: warning.message, hint: warning.fix });
    return result;
  }

  private async rehearse(plan: RehearsalPlan): Promise<TaskResult> {
    const { product, token } = await this.describeCluster();
    const lack = (await this.findLacks(plan)).find(({ fatal }) => fatal !== undefined);
    const variable = product.client.variables.token;
    const env = variable === undefined || token === null ? {} : { [variable]: token };
    return rehearse(plan, this.store, { lack, env }, this.ending.signal);
  }

  private async findRecipients(): Promise<readonly string[]> {
    const { recipients = [] } = this.options;
    return recipients.length > 0 ? recipients : chooseRecipients(await this.view.readCatalog(), undefined);
  }

  private async findLacks(plan: RehearsalPlan) {
    const recipients = await this.findRecipients();
    return findLacks(plan, (await this.describeCluster()).product, recipients);
  }

  private async describeCluster() {
    using borrowed = await this.link.borrow();
    return { product: productNamed(borrowed.cluster.kind), token: borrowed.cluster.token };
  }

  /** Without --recipient, only the repository knows the keys. If it does not answer, the next tick asks again. */
  private async announceDestination(): Promise<void> {
    const storing = { recipients: await this.findRecipients(), retention: this.options.retention };
    const destination = await describeDestination(this.store.location, storing);
    if (!this.said.has('destination')) this.emit({ event: 'destination', ...destination });
    this.said.set('destination', '');
  }

  private announceSnapshotsOnly(): void {
    const { obstacle } = this.follower;
    if (obstacle === null || this.said.has('snapshots-only')) return;
    const message = `only snapshots are stored, because ${obstacle}. A disaster would lose the writes of up to ${showDuration(this.snapshotEveryMs ?? 0)}`;
    this.said.set('snapshots-only', message);
    const hint =
      'To lose less, shorten --snapshot-every, or give it a way to the log, such as --host or a data directory';
    this.emit({ event: 'snapshots-only', message, hint });
  }

  private announceEndlessLog(): void {
    if (this.options.retention === undefined || this.snapshotEveryMs !== undefined || !this.follower.hasWorked) return;
    this.report('retention', {
      message: 'the log is pruned only up to a later snapshot, and none is scheduled here',
      hint: 'Add --snapshot-every 24h, unless another process stores snapshots in this repository',
    });
  }

  private async announceLacks(): Promise<void> {
    const { rehearsal } = this.options;
    for (const { message, hint } of rehearsal === undefined ? [] : await this.findLacks(rehearsal))
      this.emit({ event: 'problem', message: `no restore can be proven here: ${message}`, hint });
    this.hasLookedForLacks = true;
  }

  private reportTask({ name }: Task, result: TaskResult | InspectorError): void {
    if (result instanceof InspectorError) {
      if (name === 'snapshot') this.snapshotFailure = result;
      if (name === 'snapshot') this.taskFailure = { error: result };
      // Without a shipper, it is the first snapshot that shows a mistake in the command.
      if (name === 'snapshot' && this.isSnapshotsOnly && !this.hasWorked && this.storedAt === null && isMistake(result))
        throw result;
      return this.report(name, { message: `the ${name} has failed: ${result.message}`, hint: result.hint });
    }
    if (result.outcome !== 'done') {
      const message = `the ${name} ${result.outcome === 'failed' ? 'has failed' : 'is incomplete'}: ${result.detail}`;
      return this.report(name, { message, hint: 'It is tried again. doctor --repo shows what can be restored' });
    }
    this.report(name, null);
    if (name !== 'snapshot') this.emit({ event: name === 'prune' ? 'pruned' : 'rehearsed', message: result.detail });
  }

  private report(subject: string, problem: { message: string; hint: string } | null | undefined): void {
    if (problem != null && problem.message !== this.said.get(subject)) this.emit({ event: 'problem', ...problem });
    this.said.set(subject, problem?.message ?? '');
  }

  private emit(event: ProtectEvent): void {
    if (!this.ending.signal.aborted) this.events.push(event);
  }
}
