import { CheckFailedError, InspectorError } from '../../../errors.ts';
import type { ClusterKind, LiveCluster } from '../../../live/cluster.ts';
import { STARTED_AGAIN } from '../../../model/drill-record.ts';
import { type LiveMember, memberOf, type MemberList, nameOf } from '../../../live/member-list.ts';
import { productNamed } from '../../../products/index.ts';
import { type Presence, watchPresence } from '../../upgrade/watch-presence.ts';
import { type HookedMember, hookLine, type Hooks, type StagingJournal } from '../staging/staging-journal.ts';
import type { StagingPlan } from '../staging/staging-plan.ts';
import { writesKeys } from '../engines.ts';
import { probePort, StagingKeys } from '../staging/staging-keys.ts';
import { takeKeysBack, untilWell } from '../staging/take-back.ts';
import type { KvPort, ProbePort } from '../traffic.ts';
import {
  ClusterStage,
  CouldNotRunError,
  type Signal,
  type StageOptions,
  type Standing,
  TooLateError,
} from './stage.ts';

/** The operator's own cluster, opened, and how its members are stopped and started. */
export interface StagingCluster {
  readonly cluster: LiveCluster;
  /** The same, each by another member first: clients go on while one of them is down. */
  readonly routes: readonly LiveCluster[];
  readonly endpoints: readonly string[];
  /** As it stood when the drill was planned. */
  readonly list: MemberList;
  readonly hooks: Hooks;
  readonly journal: StagingJournal;
  /** Names this run in the cluster. */
  readonly runId: string;
  readonly plan: Pick<StagingPlan, 'prefix' | 'order'>;
  /** Told how a member is started by hand, before it is stopped. */
  readonly onStop: (name: string, line: string) => void;
}

const ASK_MS = 5000;
const GONE_MS = 30_000;

/** A running cluster of the operator's own. Its members are stopped and started by commands of the operator's. */
export class StagingStage extends ClusterStage {
  readonly kind: ClusterKind;
  readonly environment = {};
  override readonly isShared = true;
  override readonly hasKeys: boolean;
  private readonly keys: StagingKeys;
  /** Commands that are at work: what is taken back waits for them. */
  private readonly underWay = new Set<Promise<void>>();
  private ended: Promise<void> | null = null;
  /** Members that were seen to be down. */
  private readonly wereGone = new Set<string>();
  /** The processes of members that were stopped and are not known to be back, by name. */
  private readonly watched = new Map<string, Presence>();

  constructor(
    options: StageOptions,
    private readonly staging: StagingCluster,
  ) {
    super(options);
    const { cluster, list, routes, journal, runId, plan } = staging;
    this.kind = cluster.kind;
    this.hasKeys = writesKeys(cluster.kind);
    this.keys = new StagingKeys(routes, journal, {
      kind: cluster.kind,
      clusterId: list.clusterId,
      runId,
      prefix: plan.prefix,
    });
    this.members = list.members.map(({ id }) => nameOf(list, id));
    this.voting = new Set(list.members.flatMap(({ id, role }) => (role === 'voter' ? [nameOf(list, id)] : [])));
  }

  get software(): string {
    const versions = [...new Set(this.staging.list.members.flatMap(({ version }) => version ?? []))];
    return [productNamed(this.kind).title.toLowerCase().replace(/^the /, ''), versions.join(', ')].join(' ').trim();
  }

  endpoints(): readonly string[] {
    return this.staging.endpoints;
  }

  live<T>(work: (cluster: LiveCluster) => Promise<T>): Promise<T> {
    return work(this.staging.cluster);
  }

  /** @throws {CouldNotRunError} When the operator's command did not stop them, or nobody is left to be asked. */
  override async gone(ids: readonly string[]): Promise<void> {
    const seen = super.gone(ids, GONE_MS).then(() => ids.forEach((id) => this.wereGone.add(id)));
    await seen.catch(async (error: unknown) => {
      if (!(error instanceof TooLateError)) throw error;
      const names = ids.join(', ');
      const isSilent = await this.standings().then(
        () => false,
        () => true,
      );
      if (isSilent)
        throw new CouldNotRunError(`without ${names} no endpoint answers: name every server with --endpoint`, {
          cause: error,
        });
      const still = `${names} still ${ids.length === 1 ? 'runs' : 'run'} ${GONE_MS / 1000} s later`;
      throw new CouldNotRunError(`the stop command for ${names} ended with 0, but ${still}`, { cause: error });
    });
  }

  /**
   * A member also counts as down while it is paused or cut off, so its process has to show that it is a new one.
   * @throws {CouldNotRunError} When it is the same process as before.
   */
  override async whole(timeoutMs?: number): Promise<void> {
    await super.whole(timeoutMs);
    for (const [name, presence] of this.watched) {
      const sign = await presence.sign();
      presence.close();
      this.watched.delete(name);
      if (sign === 'same')
        throw new CouldNotRunError(`the stop command for ${name} ended with 0, but its process was not stopped`);
      if (sign === 'unknown')
        this.recorder.check(`${name} runs in a new process`, null, 'not checked: it cannot be observed from this host');
    }
  }

  /** As the operator was told. */
  override voterBut(others: readonly string[]): string {
    const found = this.staging.plan.order.find((name) => !others.includes(name));
    if (found === undefined) throw new Error('no other voter');
    return found;
  }

  async standings(): Promise<Standing[]> {
    const list = await this.staging.cluster.memberList({ timeoutMs: ASK_MS });
    // As they were called at the beginning: a server that is down may be known by its id alone.
    const called = (id: string): string => nameOf(this.staging.list, id);
    const leader = list.leader === null ? null : called(list.leader);
    // Consul takes the vote of a server that is away for long, and gives it back some time after its return.
    const isBack = ({ id, healthy, role }: LiveMember): boolean =>
      healthy && (role === 'voter' || !this.voting.has(called(id)));
    return list.members.map((member) => ({
      id: called(member.id),
      role: member.healthy ? (member.isLeader ? 'leader' : 'follower') : null,
      leader: isBack(member) ? leader : null,
      term: list.term,
      commitIndex: list.commitIndex,
      appliedIndex: member.lag === null ? null : list.commitIndex - member.lag,
    }));
  }

  async start(id: string): Promise<void> {
    this.checkSignal();
    const member = this.member(id);
    const { journal, hooks } = this.staging;
    await this.recorder.step(hookLine(member, hooks.start), () => this.track(journal.start(member)));
  }

  override lastAct(): string {
    const down = this.staging.journal.stopped().map(({ member }) => member.name);
    if (down.length > 0) return `starting ${down.join(', ')} again ...`;
    return this.hasKeys ? 'removing the keys of the drill ...' : 'ending the drill ...';
  }

  /** It runs already. */
  protected async create(): Promise<void> {}

  /** Takes back all that was done, however the run ended. What cannot be is left in the journal. */
  protected destroy(): Promise<void> {
    this.ended ??= this.takeBack();
    return this.ended;
  }

  /** In good order, one after the other: how is the operator's business. */
  protected async end(ids: readonly string[], _signal: Signal): Promise<void> {
    const { cluster, list, endpoints, journal, hooks, onStop } = this.staging;
    for (const id of ids) {
      this.checkSignal();
      const member = this.member(id);
      const live = memberOf(list, member.id);
      if (live !== undefined) this.watched.set(id, await watchPresence({ cluster, list, endpoints }, live));
      onStop(id, hookLine(member, hooks.start));
      try {
        await this.recorder.step(hookLine(member, hooks.stop), () => this.track(journal.stop(member, hooks)));
      } catch (error) {
        if (!(error instanceof CheckFailedError)) throw error;
        throw new CouldNotRunError(error.message, { cause: error }); // which says nothing about the cluster
      }
    }
  }

  protected clients(): KvPort | ProbePort {
    return this.hasKeys ? this.keys.port() : probePort(this.staging.routes);
  }

  private async track(work: Promise<void>): Promise<void> {
    this.underWay.add(work);
    await work.finally(() => this.underWay.delete(work));
  }

  private async takeBack(): Promise<void> {
    const { cluster, journal } = this.staging;
    await Promise.allSettled(this.underWay);
    for (const presence of this.watched.values()) presence.close();
    const down = journal.stopped();
    const failures = (await Promise.allSettled(down.map(({ member }) => journal.start(member)))).flatMap((result) =>
      result.status === 'rejected' ? [String((result.reason as Error).message)] : [],
    );
    if (failures.length > 0) await this.noteUnharmed();
    else if (this.watched.size > 0) failures.push(...(await this.findStillDown(down.length > 0 ? undefined : ASK_MS)));
    const left = journal.stopped().map(({ member }) => member.name);
    this.recorder.check(
      STARTED_AGAIN,
      left.length === 0,
      left.length === 0 ? 'none is left down' : failures.join('; '),
    );
    const removal = await takeKeysBack(cluster, journal, this.keys.count);
    if (this.hasKeys)
      this.recorder.check(
        'the keys of the drill are removed',
        removal === null,
        removal ?? `${this.keys.count} removed`,
      );
  }

  /** A start command that ends with 0 does not prove that the member runs. Not `whole`: the run may have been ended. */
  private async findStillDown(timeoutMs: number | undefined): Promise<string[]> {
    const { cluster, journal } = this.staging;
    const list = await untilWell(cluster, timeoutMs).catch(() => null);
    const down = [...this.watched.keys()]
      .map((name) => this.member(name))
      .filter(({ id }) => list === null || memberOf(list, id)?.healthy !== true);
    for (const member of down) journal.noteStillDown(member);
    return down.map(({ name }) => `the start command for ${name} ended with 0, but ${name} is not back`);
  }

  /** Where both commands fail, the member may have run all the time. */
  private async noteUnharmed(): Promise<void> {
    const { cluster, journal } = this.staging;
    const doubtful = journal.stopped().filter(({ member }) => !this.wereGone.has(member.name));
    if (doubtful.length === 0) return;
    const list = await cluster.memberList({ timeoutMs: ASK_MS }).catch((error: unknown) => {
      if (!(error instanceof InspectorError)) throw error;
      return null;
    });
    for (const { member } of doubtful)
      if (list !== null && memberOf(list, member.id)?.healthy === true) journal.noteStarted(member);
  }

  private member(name: string): HookedMember {
    const { list } = this.staging;
    const found = list.members.find(({ id }) => nameOf(list, id) === name);
    if (found === undefined) throw new Error(`${name} is not a member of the cluster`);
    return { name, id: found.id };
  }
}
