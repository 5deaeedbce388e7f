// The whole of `snapshot follow`: a shipper, the periodic tasks beside it, and the care of its token.
import { Readable } from 'node:stream';
import { InspectorError } from '../../../errors.ts';
import { resultOrError, unlessFailed } from '../../../live/failures.ts';
import { counted, showDuration, showSize } from '../../../model/measure-words.ts';
import { productNamed } from '../../../products/index.ts';
import { sleep } from '../../../system/wait.ts';
import { readCatalog } from '../catalog.ts';
import type { Retention } from '../history/retention.ts';
import type { Catalog } from '../history/types.ts';
import type { PinnedStore } from '../pinned-store.ts';
import { prune } from '../prune.ts';
import { SNAPSHOTS } from '../record.ts';
import { chooseRecipients, saveToRepository } from '../save.ts';
import type { ClusterLink } from '../shipping/cluster-link.ts';
import { Follower, type FollowEvent, type FollowOptions, isMistake } from '../shipping/follow.ts';
import type { MemberChoice } from '../shipping/member.ts';
import { findLacks, type RehearsalPlan, rehearse } from './rehearsal.ts';
import { Scheduler, type Task } from './scheduler.ts';
import { findNewestSnapshot } from './status.ts';
import type { TaskResult } from './tasks.ts';
import { TokenKeeper } from './token-keeper.ts';

const TICK_MS = 1000;
const SNAPSHOTS_ALONE_MS = 3_600_000;
const PRUNE_MS = 86_400_000;
const RETRY_MS = { snapshot: 5000, prune: 60_000, rehearsal: 15 * 60_000 } as const;
/** A task gets this long to end after a stop. All of them can be interrupted anywhere. */
const END_MS = 3000;

export interface ProtectOptions extends FollowOptions {
  readonly snapshotEveryMs: number | undefined;
  /** Nothing is pruned without it. */
  readonly retention: Retention | undefined;
  readonly rehearsal: RehearsalPlan | undefined;
  readonly logsIn: boolean;
}

export type ProtectEvent =
  | FollowEvent
  | { readonly event: 'snapshot'; readonly reason: 'scheduled'; readonly object: string; readonly index: number }
  | { readonly event: 'snapshots-only'; readonly message: string; readonly hint: string }
  | { readonly event: 'pruned' | 'rehearsed'; readonly message: string };

export class Protector {
  readonly follower: Follower;
  readonly scheduler: Scheduler;
  readonly tokens: TokenKeeper;

  private readonly events = new Readable({ objectMode: true, read() {} });
  private readonly ending = new AbortController();
  /** The last message on each subject, which is not repeated. */
  private readonly said = new Map<string, string>();
  private seen: { readonly listing: string; readonly catalog: Catalog } | null = null;
  private overrides: readonly string[];
  private hasStored = false;
  private snapshotFailure: InspectorError | null = null;
  private hasLookedForLacks = false;

  constructor(
    readonly store: PinnedStore,
    private readonly link: ClusterLink,
    members: MemberChoice,
    private readonly options: ProtectOptions,
  ) {
    this.follower = new Follower(store, link, members, options);
    this.scheduler = new Scheduler(store);
    this.tokens = new TokenKeeper(link, options.logsIn);
    this.overrides = options.overrides;
  }

  get isSnapshotsOnly(): boolean {
    return this.follower.obstacle !== null;
  }

  get progress(): Follower['progress'] {
    if (!this.isSnapshotsOnly) return this.follower.progress;
    const { index = 0, atMs = 0 } = (this.seen && findNewestSnapshot(this.seen.catalog)) ?? {};
    return { index, newestEntryAtMs: atMs, completeAtMs: atMs };
  }

  get hasWorked(): boolean {
    return this.isSnapshotsOnly ? this.progress.completeAtMs > 0 : this.follower.hasWorked;
  }

  /** Why it has not worked yet, or null once it has. */
  get startFailure(): InspectorError | null {
    return this.follower.startFailure ?? (this.isSnapshotsOnly && !this.hasStored ? this.snapshotFailure : null);
  }

  async *run(stopped: AbortSignal): AsyncGenerator<ProtectEvent> {
    const { ending, events } = this;
    stopped.addEventListener('abort', () => ending.abort());
    if (stopped.aborted) ending.abort();
    const failures: unknown[] = [];
    const fail = (error: unknown): void => {
      failures.push(error);
      ending.abort();
    };
    const beside = [this.repeat(() => this.runTasks()), this.repeat(() => this.watchCredentials())].map((loop) =>
      loop.catch(fail),
    );
    const shipping = this.ship()
      .catch(fail)
      .finally(() => events.push(null));
    try {
      yield* events as AsyncIterable<ProtectEvent>;
    } finally {
      ending.abort();
      await shipping;
      await Promise.race([Promise.all(beside), sleep(END_MS)]);
    }
    if (failures.length > 0) throw failures[0];
  }

  private async ship(): Promise<void> {
    for await (const event of this.follower.run(this.ending.signal)) this.events.push(event);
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

  private async runTasks(): Promise<void> {
    const { follower, scheduler } = this;
    const { signal } = this.ending;
    const tasks = this.listTasks();
    for (const task of tasks) scheduler.announce(task);
    this.announceSnapshotsOnly();
    // The shipper reports a repository that cannot be read.
    if (!this.hasLookedForLacks) await unlessFailed(this.announceLacks());
    for (const task of tasks) {
      // The shipper takes the first snapshot, and the other tasks need one.
      const mayStart =
        task.name === 'snapshot' ? follower.hasWorked && !follower.shipper.needsSnapshot : this.hasWorked;
      if (!mayStart || signal.aborted) continue;
      const result = await resultOrError(scheduler.runIfDue(task, follower.isWaiting, signal));
      if (result !== null) this.reportTask(task, result);
    }
  }

  private listTasks(): Task[] {
    const { retention, rehearsal } = this.options;
    const { snapshotEveryMs } = this;
    const tasks: Task[] = [];
    const add = (name: Task['name'], everyMs: number, rest: Omit<Task, 'name' | 'everyMs' | 'retryMs'>): void =>
      void tasks.push({ name, everyMs, retryMs: RETRY_MS[name], ...rest });
    if (snapshotEveryMs !== undefined) {
      const findLastMs = async () => findNewestSnapshot(await this.readSnapshots())?.atMs ?? 0;
      add('snapshot', snapshotEveryMs, {
        isOnlyBackup: this.isSnapshotsOnly,
        findLastMs,
        run: () => this.takeSnapshot(),
      });
    }
    if (retention !== undefined) add('prune', snapshotEveryMs ?? PRUNE_MS, { run: () => this.prune(retention) });
    if (rehearsal !== undefined) add('rehearsal', rehearsal.everyMs, { run: () => this.rehearse(rehearsal) });
    return tasks;
  }

  private get snapshotEveryMs(): number | undefined {
    return this.options.snapshotEveryMs ?? (this.isSnapshotsOnly ? SNAPSHOTS_ALONE_MS : undefined);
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
    this.hasStored = true;
    this.emit({ event: 'snapshot', reason: 'scheduled', object, index });
    for (const { message, fix } of findings) this.emit({ event: 'problem', message, hint: fix });
    await this.readSnapshots();
    if (relation === 'unplaced')
      return { outcome: 'failed', detail: `nothing shows that entry ${index} continues the backups` };
    return { outcome: 'done', detail: `stored at entry ${index}` };
  }

  private async prune(retention: Retention): Promise<TaskResult> {
    const { removed, findings } = await prune(this.store, { ...retention, act: true });
    const damage = findings.find(({ severity }) => severity === 'error');
    if (damage !== undefined)
      return { outcome: 'failed', detail: `${damage.file ?? 'the repository'}: ${damage.message}` };
    return { outcome: 'done', detail: `removed ${counted(removed.objects, 'object')}, ${showSize(removed.bytes)}` };
  }

  private async rehearse(plan: RehearsalPlan): Promise<TaskResult> {
    const { product, token } = await this.describeCluster();
    const [lack] = (await this.findLacks(plan)).filter(({ isFatal }) => isFatal);
    if (lack !== undefined) return { outcome: 'incomplete', detail: lack.message };
    const variable = product.client.variables.token;
    return rehearse(
      plan,
      this.store.location,
      variable === undefined || token === null ? {} : { [variable]: token },
      this.ending.signal,
    );
  }

  private async findLacks(plan: RehearsalPlan) {
    const recipients = this.options.recipients ?? chooseRecipients(await this.readSnapshots(), undefined);
    return findLacks(plan, (await this.describeCluster()).product, recipients);
  }

  private async describeCluster() {
    using borrowed = await this.link.borrow();
    return { product: productNamed(borrowed.cluster.kind), token: borrowed.cluster.token };
  }

  /** Listing a long log is costly, so the catalog is read only when the snapshots have changed. */
  private async readSnapshots(): Promise<Catalog> {
    let listing = '';
    for await (const { name, bytes } of this.store.list(SNAPSHOTS)) listing += `${name} ${bytes}\n`;
    if (this.seen?.listing !== listing) this.seen = { listing, catalog: await readCatalog(this.store) };
    return this.seen.catalog;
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

  private async announceLacks(): Promise<void> {
    const { rehearsal } = this.options;
    for (const { message, hint } of rehearsal === undefined ? [] : await this.findLacks(rehearsal))
      this.emit({ event: 'problem', message: `no restore can be proven here: ${message}`, hint });
    this.hasLookedForLacks = true;
  }

  private reportTask({ name }: Task, result: TaskResult | InspectorError): void {
    if (result instanceof InspectorError) {
      if (name === 'snapshot') this.snapshotFailure = result;
      // Without a shipper, it is the first snapshot that shows a mistake in the command.
      if (name === 'snapshot' && this.isSnapshotsOnly && !this.hasWorked && !this.hasStored && isMistake(result))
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
