import fs from 'node:fs';
import type { LiveCluster } from '../../../live/cluster.ts';
import type { EndpointState } from '../../../live/endpoint-state.ts';
import { type ReportHost, STARTED_AGAIN } from '../../../model/drill-record.ts';
import { showList } from '../../../model/measure-words.ts';
import type { ReportPage } from '../../../model/report-page.ts';
import type { RunEvent, RunReport } from '../../../model/run-report.ts';
import { settleAll } from '../../../system/parallel.ts';
import { timeStep } from '../../../system/time-step.ts';
import { sleep } from '../../../system/wait.ts';
import { buildRunPage } from '../../recover/report/run-page.ts';
import { listRunEvents } from '../../recover/report/run-timeline.ts';
import type { DrillHosts } from '../staging/drill-hosts.ts';
import type { HostDrillPlan } from '../staging/host-drill-plan.ts';
import { MOST_KEYS } from '../staging/staging-keys.ts';
import type { Stretch } from '../timeline.ts';
import type { KvPort, ProbePort } from '../traffic.ts';
import { blameSetup, type OwnCluster, OwnClusterStage } from './own-cluster-stage.ts';
import type { MemberStatus, Signal, StageOptions } from './stage.ts';

/** The operator's own cluster, and the hosts that it runs on. `list` has the members under the names of their hosts. */
export interface HostCluster extends OwnCluster {
  readonly hosts: DrillHosts;
  readonly plan: HostDrillPlan;
  /** The `recover run` command for these hosts. */
  readonly recoverCommand: string;
}

const ASK_MS = 2000;
/** A client waits this long after a failure, so that a long outage does not use up the drill's keys. */
const RETRY_MS = 200;

/** The operator's own cluster, whose servers are stopped and started through their hosts. Members have the hosts' names. */
export class HostStage extends OwnClusterStage {
  protected override readonly sampleMs = 400;
  private readonly parts = new Map<string, string>();
  private putBackFailure: string | null = null;
  private isRecovered = false;

  constructor(
    options: StageOptions,
    private readonly own: HostCluster,
  ) {
    const { product: kind, prefix, order, hosts } = own.plan;
    super(options, { ...own, kind, prefix, order, journal: own.hosts.journal });
    this.members = hosts.map(({ host }) => host);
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

  override get onlyShutsDown(): boolean {
    return this.own.hosts.couldNotKill;
  }

  live<T>(work: (cluster: LiveCluster) => Promise<T>): Promise<T> {
    return this.own.hosts.live(work);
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
    if (changes === null) return super.describeShutdown();
    if (changes.isRecovering && !changes.isPuttingBack) return 'finishing the recovery first ...';
    return `bringing ${showList(changes.stopped)} back ...`;
  }

  protected async create(): Promise<void> {
    if (this.own.plan.isRecovery) await this.restartEach().catch(blameSetup);
  }

  protected async end(ids: readonly string[], signal: Signal): Promise<void> {
    const isInPods = this.own.hosts.servers.some(({ service }) => service.kind === 'pod');
    const [how, what, part] =
      signal === 'SIGKILL'
        ? (['kill', isInPods ? 'end the server in its pod' : 'kill the server with SIGKILL', 'killed'] as const)
        : (['stop', 'stop the service', 'stopped'] as const);
    for (const id of ids) this.parts.set(id, part);
    await settleAll(ids.map((id) => this.onHost(id, what, () => this.own.hosts.stop(id, how)))).catch(blameSetup);
  }

  protected override clients(): KvPort | ProbePort {
    if (!this.hasKeys) return super.clients();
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

  private onHost(host: string, what: string, work: () => Promise<string | void>): Promise<void> {
    return this.change(() => this.recordEvent(host, what, work));
  }

  private async recordEvent(host: string | null, what: string, work: () => Promise<string | void>): Promise<void> {
    const at = new Date().toISOString();
    await timeStep(work, (end) => {
      const detail = end.status === 'done' ? (end.result ?? '') : end.message;
      this.recorder.events.push({ at, durationMs: Math.round(end.durationMs), host, what, status: end.status, detail });
    });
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

  protected async cleanUp(): Promise<void> {
    const { hosts, runId } = this.own;
    await this.traffic.stop();
    await this.tryPutBack();
    const failure = this.putBackFailure;
    this.recorder.check(STARTED_AGAIN, failure === null, failure ?? `${this.members.length} healthy voters`);
    if (failure !== null) return;
    this.noteKeyRemoval(await hosts.removeKeys(this.keys.count));
    // The case holds a copy of the cluster's data. After a failure it is needed to find the cause.
    if (this.isRecovered) fs.rmSync(hosts.journal.caseDir(runId), { recursive: true, force: true });
  }
}
