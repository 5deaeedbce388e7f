import fs from 'node:fs';
import { InspectorError } from '../../../errors.ts';
import type { ClusterKind, LiveCluster } from '../../../live/cluster.ts';
import type { EndpointState } from '../../../live/endpoint-state.ts';
import type { MemberList } from '../../../live/member-list.ts';
import { type ReportHost, STARTED_AGAIN } from '../../../model/drill-record.ts';
import { showList } from '../../../model/measure-words.ts';
import type { ReportPage } from '../../../model/report-page.ts';
import type { RunEvent, RunReport } from '../../../model/run-report.ts';
import { productNamed } from '../../../products/index.ts';
import { sleep } from '../../../system/wait.ts';
import { buildRunPage } from '../../recover/report/run-page.ts';
import { listRunEvents } from '../../recover/report/run-timeline.ts';
import { settleAll } from '../../recover/run/disks.ts';
import type { DrillHosts } from '../staging/drill-hosts.ts';
import type { HostDrillPlan } from '../staging/host-drill-plan.ts';
import { MOST_KEYS, probePort, StagingKeys } from '../staging/staging-keys.ts';
import type { Stretch } from '../timeline.ts';
import type { KvPort, ProbePort } from '../traffic.ts';
import { ClusterStage, CouldNotRunError, type MemberStatus, type Signal, type StageOptions } from './stage.ts';

/** The operator's own cluster, and the hosts that it runs on. */
export interface HostCluster {
  readonly hosts: DrillHosts;
  readonly plan: HostDrillPlan;
  /** The members when the drill was planned, under the names of their hosts. */
  readonly list: MemberList;
  /** One connection for each server, so that clients continue while one is down. */
  readonly routes: readonly LiveCluster[];
  readonly runId: string;
  /** The `recover run` command for these hosts. */
  readonly recoverCommand: string;
}

const ASK_MS = 2000;
/** A client waits this long after a failure, so that a long outage does not use up the drill's keys. */
const RETRY_MS = 200;

/** The operator's own cluster, whose servers are stopped and started through their hosts. Members have the hosts' names. */
export class HostStage extends ClusterStage {
  readonly kind: ClusterKind;
  readonly environment = {};
  override readonly isShared = true;
  override readonly hasKeys: boolean;
  protected override readonly sampleMs = 400;
  private readonly keys: StagingKeys;
  private readonly parts = new Map<string, string>();
  /** The changes that are still running. The clean-up waits for them. */
  private readonly underWay = new Set<Promise<unknown>>();
  private ended: Promise<void> | null = null;
  private putBackFailure: string | null = null;
  private isRecovered = false;

  constructor(
    options: StageOptions,
    private readonly own: HostCluster,
  ) {
    super(options);
    const { plan, routes, hosts, runId } = own;
    this.kind = plan.product;
    this.hasKeys = plan.prefix !== null;
    const keys = { kind: this.kind, clusterId: plan.clusterId, runId, prefix: plan.prefix ?? '' };
    this.keys = new StagingKeys(routes, hosts.journal, keys);
    this.members = plan.hosts.map(({ host }) => host);
    this.voting = new Set(this.members);
  }

  get software(): string {
    const versions = [...new Set(this.own.plan.hosts.flatMap(({ version }) => version ?? []))];
    return [productNamed(this.kind).title.toLowerCase().replace(/^the /, ''), versions.join(', ')].join(' ').trim();
  }

  /** The hosts that the operator was told would be killed. */
  get victims(): readonly string[] {
    return this.own.plan.steps[0]?.members ?? [];
  }

  override describeHosts(): ReportHost[] {
    return this.own.plan.hosts.map(({ service: _service, ...row }) => ({
      ...row,
      role: this.parts.get(row.host) ?? 'left running',
    }));
  }

  endpoints(): readonly string[] {
    return this.own.plan.hosts.flatMap(({ address }) => address ?? []);
  }

  live<T>(work: (cluster: LiveCluster) => Promise<T>): Promise<T> {
    return this.own.hosts.live(work);
  }

  /** Follows the order that was shown to the operator. */
  override pickVoterExcept(others: readonly string[]): string {
    const found = this.own.plan.order.find((name) => !others.includes(name));
    if (found === undefined) throw new Error('no other voter');
    return found;
  }

  ask(name: string): Promise<EndpointState> {
    const { hosts } = this.own;
    return hosts.options.access.ask(hosts.server(name), ASK_MS);
  }

  /** Each server is asked about itself, which needs no leader. */
  async statuses(): Promise<MemberStatus[]> {
    const states = await Promise.all(this.members.map(async (id) => ({ id, ...(await this.ask(id)) })));
    const leader = states.find(({ state, isLeader }) => state === 'serving' && isLeader);
    return states.map(({ id, state, index }) => ({
      id,
      role:
        state === 'serving' ? (id === leader?.id ? 'leader' : 'follower') : state === 'no-leader' ? 'candidate' : null,
      leader: state === 'serving' ? (leader?.id ?? null) : null,
      term: null,
      commitIndex: index,
      appliedIndex: index,
    }));
  }

  /** A server may answer before the cluster counts it as a healthy voter again. */
  override async waitUntilHealthy(timeoutMs?: number): Promise<void> {
    await super.waitUntilHealthy(timeoutMs);
    await this.change(() => this.own.hosts.settle());
  }

  async start(id: string): Promise<void> {
    await this.onHost(id, 'start the service', () => this.own.hosts.start([id]));
  }

  /** Shows that each service stops and starts, at a time when the cluster can do without it. */
  async restartEach(): Promise<void> {
    // A restarted member comes back as a follower, so with the survivors last, one of the others leads in the end.
    const { victims } = this;
    for (const id of [...victims.toReversed(), ...this.members.filter((name) => !victims.includes(name))]) {
      await this.onHost(id, 'restart the service as a trial', async () => {
        await this.own.hosts.stop(id, 'stop');
        await this.own.hosts.start([id]);
      });
      await this.waitUntilHealthy();
    }
  }

  async setAside(ids: readonly string[]): Promise<void> {
    const { hosts, runId } = this.own;
    const one = async (id: string): Promise<string> => {
      const place = await hosts.setAside(id, runId);
      this.parts.set(id, 'killed, and its data set aside');
      return place === null ? 'it had none' : `kept in ${place}`;
    };
    await settleAll(ids.map((id) => this.onHost(id, 'set the data aside', () => one(id))));
  }

  /** Runs `recover run`, and returns its report as data and as a page. */
  async recover(): Promise<{ report: RunReport; page: ReportPage }> {
    const { hosts, runId, recoverCommand } = this.own;
    const phases = new Map<string, Stretch>();
    const run = (): Promise<RunReport> => hosts.recover(runId, (event) => this.noteRunEvent(event, phases));
    const report = await this.change(() => this.recorder.step(recoverCommand, run)).finally(() =>
      this.rebuilding.clear(),
    );
    this.isRecovered = true;
    if (report.source !== null) this.parts.set(report.source, 'survivor, and source of the recovery');
    return { report, page: await buildRunPage(report) };
  }

  /** Brings the original members back. Returns whether they are a healthy cluster again. */
  async putBack(): Promise<boolean> {
    await this.change(() => this.tryPutBack());
    return this.putBackFailure === null;
  }

  override describeShutdown(): string {
    const changes = this.own.hosts.journal.changes();
    if (changes === null) return this.hasKeys ? 'removing the keys of the drill ...' : 'ending the drill ...';
    if (changes.isRecovering && !changes.isPuttingBack) return 'finishing the recovery first ...';
    return `bringing ${showList(changes.stopped)} back ...`;
  }

  protected async create(): Promise<void> {
    if (this.own.plan.isRecovery) await this.restartEach().catch(blameSetup);
  }

  /** Brings the cluster back, however the run ended. Whatever cannot be done stays in the journal. */
  protected destroy(): Promise<void> {
    this.ended ??= this.cleanUp();
    return this.ended;
  }

  protected async end(ids: readonly string[], signal: Signal): Promise<void> {
    const [how, what, part] =
      signal === 'SIGKILL'
        ? (['kill', 'kill the server with SIGKILL', 'killed'] as const)
        : (['stop', 'stop the service', 'stopped'] as const);
    for (const id of ids) this.parts.set(id, part);
    await settleAll(ids.map((id) => this.onHost(id, what, () => this.own.hosts.stop(id, how)))).catch(blameSetup);
  }

  protected clients(): KvPort | ProbePort {
    if (!this.hasKeys) return probePort(this.own.routes);
    const port = this.keys.port();
    const append: KvPort['append'] = (...call) => {
      // The clients of a very long recovery stop early. What they have written is still checked.
      if (this.keys.count > 0.9 * MOST_KEYS) this.traffic.isRunning = false;
      return port.append(...call).catch(async (error: unknown) => {
        await sleep(RETRY_MS);
        throw error;
      });
    };
    return { ...port, append };
  }

  /** Starts a change unless the run has ended. */
  private async change<T>(start: () => Promise<T>): Promise<T> {
    this.checkSignal();
    if (this.ended !== null) throw new CouldNotRunError('the drill has ended');
    const work = start();
    this.underWay.add(work);
    return work.finally(() => this.underWay.delete(work));
  }

  private onHost(host: string, what: string, work: () => Promise<string | void>): Promise<void> {
    return this.change(() => this.recordEvent(host, what, work));
  }

  private async recordEvent(host: string | null, what: string, work: () => Promise<string | void>): Promise<void> {
    const [at, fromMs] = [new Date().toISOString(), this.nowMs()];
    const note = (status: 'done' | 'failed', detail: string): void =>
      void this.recorder.events.push({ at, durationMs: Math.round(this.nowMs() - fromMs), host, what, status, detail });
    try {
      note('done', (await work()) ?? '');
    } catch (error) {
      note('failed', (error as Error).message);
      throw error;
    }
  }

  /** The steps of the recovery become phases of the drill. */
  private noteRunEvent(event: RunEvent, phases: Map<string, Stretch>): void {
    const { step, host, endedAt, status } = event;
    const name = host === null ? step : `${step} ${host}`;
    const isRebuilding = host !== null && (step === 'apply' || step === 'join');
    if (endedAt === null) {
      phases.set(name, this.recorder.begin(name));
      if (isRebuilding) this.rebuilding.add(host);
      return;
    }
    if (isRebuilding) this.rebuilding.delete(host);
    const phase = phases.get(name);
    if (phase !== undefined) [phase.toMs, phase.ok] = [this.nowMs(), status === 'done' || status === 'skipped'];
    this.recorder.events.push(...listRunEvents([event]));
  }

  private async tryPutBack(): Promise<void> {
    const { hosts } = this.own;
    const changes = hosts.journal.changes();
    if (changes === null || this.putBackFailure !== null) return;
    const what =
      changes.setAside.length > 0 ? 'put the original members back' : `start ${showList(changes.stopped)} again`;
    await this.recordEvent(null, what, async () => {
      const keptIn = await hosts.putBack();
      return keptIn.length === 0 ? '' : `newer data is kept in ${keptIn.join(', ')}`;
    }).catch((error: unknown) => (this.putBackFailure = (error as Error).message));
  }

  private async cleanUp(): Promise<void> {
    const { hosts, runId } = this.own;
    await Promise.allSettled(this.underWay);
    await this.traffic.stop();
    await this.tryPutBack();
    const failure = this.putBackFailure;
    this.recorder.check(STARTED_AGAIN, failure === null, failure ?? `${this.members.length} healthy voters`);
    if (failure !== null) return;
    const removal = await hosts.removeKeys(this.keys.count);
    if (this.hasKeys)
      this.recorder.check(
        'the keys of the drill are removed',
        removal === null,
        removal ?? `${this.keys.count} removed`,
      );
    // The case holds a copy of the cluster's data. After a failure it is needed to find the cause.
    if (this.isRecovered) fs.rmSync(hosts.journal.caseDir(runId), { recursive: true, force: true });
  }
}

/** A service that cannot be controlled says nothing about the cluster's ability to recover. */
function blameSetup(error: unknown): never {
  throw error instanceof InspectorError ? new CouldNotRunError(error.message, { cause: error }) : error;
}
