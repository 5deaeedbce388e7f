import fs from 'node:fs';
import { InspectorError } from '../../../errors.ts';
import type { ClusterKind, LiveCluster } from '../../../live/cluster.ts';
import { memberOf, nameOf } from '../../../live/member-list.ts';
import { quorumOf } from '../../../model/raft.ts';
import type { Pass, Permit } from '../../../operations/change/gate.ts';
import { type ReportHost, STARTED_AGAIN } from '../../../model/drill-record.ts';
import { showList } from '../../../model/measure-words.ts';
import { productNamed } from '../../../products/index.ts';
import { settleAll } from '../../../system/parallel.ts';
import { timeStep } from '../../../system/time-step.ts';
import { sleep } from '../../../system/wait.ts';
import { type MemberControl, type OwnCluster, releaseOwnCluster } from '../staging/own-cluster.ts';
import { MOST_KEYS, probePort, StagingKeys } from '../staging/staging-keys.ts';
import type { KvPort, ProbePort } from '../traffic.ts';
import {
  ClusterStage,
  CouldNotRunError,
  type MemberStatus,
  type Signal,
  type StageOptions,
  TooLateError,
} from './stage.ts';

/** A sample takes one request to the cluster, or one to each host. */
const SAMPLE_MS = { hooks: 150, hosts: 400 } as const;
/** How long a member may still run after its stop hook has ended. */
const GONE_MS = 30_000;
/** On hosts, a client waits this long after a failure, so that a long outage does not use up the drill's keys. */
const RETRY_MS = 200;
/**
 * How long a stop waits for the majority after a restart. Autopilot reports late: it can call a server healthy throughout
 * a quick restart, and unhealthy for a second or two once it serves again.
 */
const AFTER_RESTART_MS = 30_000;

/** A cluster that was running before the drill, and has to run after it. Its members are controlled by their services. */
export class OwnClusterStage extends ClusterStage {
  private readonly passes = new Map<string, Pass>();
  readonly kind: ClusterKind;
  override readonly isShared = true;
  override readonly hasKeys: boolean;
  override readonly stopKind: ClusterStage['stopKind'];
  /** What the drill has done to each member, in the words of the report. */
  readonly parts = new Map<string, string>();
  /** Whether the drill has rebuilt the cluster with `recover run`. */
  isRecovered = false;
  protected override readonly sampleMs: number;
  private readonly control: MemberControl;
  private readonly keys: StagingKeys;
  /** The changes that are still running. The clean-up waits for them. */
  private readonly underWay = new Set<Promise<unknown>>();
  private ended: Promise<void> | null = null;
  private putBackFailure: string | null = null;
  private hasStopped = false;

  constructor(
    options: StageOptions,
    readonly own: OwnCluster,
  ) {
    super(options);
    const { control, list, rows, routes, runId } = own;
    const { product: kind, clusterId, prefix } = own.plan;
    this.kind = kind;
    this.control = control;
    this.stopKind = control.reach === 'hooks' ? 'command' : 'graceful';
    this.sampleMs = SAMPLE_MS[control.reach];
    this.hasKeys = prefix !== null;
    this.keys = new StagingKeys(routes, control.journal, { kind, clusterId, runId, prefix: prefix ?? '' });
    this.members = rows.map(nameInDrill);
    this.voting = new Set(list.members.flatMap(({ id, role }) => (role === 'voter' ? [nameOf(list, id)] : [])));
  }

  get software(): string {
    const versions = [...new Set(this.own.list.members.flatMap(({ version }) => version ?? []))];
    return [productNamed(this.kind).title.toLowerCase().replace(/^the /, ''), versions.join(', ')].join(' ').trim();
  }

  /** Follows the order that was shown to the operator. */
  override pickVoterExcept(others: readonly string[]): string {
    const found = this.own.plan.order.find((name) => !others.includes(name));
    if (found === undefined) throw new Error('no other voter');
    return found;
  }

  /** The members that the operator was told would be killed. */
  get victims(): readonly string[] {
    return this.own.plan.steps[0]?.members ?? [];
  }

  override describeHosts(): ReportHost[] {
    return this.own.rows.map((row) => ({ ...row, role: this.parts.get(nameInDrill(row)) ?? 'left running' }));
  }

  override describeShutdown(): string {
    const changes = this.control.journal.changes();
    if (changes === null) return this.hasKeys ? 'removing the keys of the drill ...' : 'ending the drill ...';
    if (changes.isRecovering && !changes.isPuttingBack) return 'finishing the recovery first ...';
    const names = showList(changes.stopped);
    return changes.setAside.length > 0 ? `bringing ${names} back ...` : `starting ${names} again ...`;
  }

  async checkTarget(): ReturnType<ClusterStage['checkTarget']> {
    return { connection: await this.own.connect(), isOwnCluster: true };
  }

  live<T>(work: (cluster: LiveCluster) => Promise<T>): Promise<T> {
    return this.control.live(work);
  }

  statuses(): Promise<MemberStatus[]> {
    return this.control.statuses();
  }

  start(id: string): Promise<void> {
    return this.callService(id, 'start', 'start the service', () => this.control.startMember(id));
  }

  /** The gate is asked first, so that its look is not measured as a part of the outage. */
  override async kill(ids: readonly string[], signal?: Signal, label?: string): Promise<number> {
    const isOutage = this.own.plan.isRecovery || ids.length > this.voting.size - quorumOf(this.voting.size);
    await this.admit(ids, isOutage).catch(blameSetup);
    return super.kill(ids, signal, label);
  }

  /** @throws {CouldNotRunError} When the operator's command did not stop them, or no endpoint answers any more. */
  override async waitUntilDown(ids: readonly string[]): Promise<void> {
    // The service of a host has seen the process end. A hook has only exited with 0.
    if (this.control.reach === 'hosts') return super.waitUntilDown(ids);
    await super.waitUntilDown(ids, GONE_MS).catch(async (error: unknown) => {
      if (!(error instanceof TooLateError)) throw error;
      const names = ids.join(', ');
      if ((await this.statuses().catch(() => null)) === null)
        throw new CouldNotRunError(`without ${names} no endpoint answers: name every server with --endpoint`, {
          cause: error,
        });
      const still = `${names} still ${ids.length === 1 ? 'runs' : 'run'} ${GONE_MS / 1000} s later`;
      throw new CouldNotRunError(`the stop command for ${names} ended with 0, but ${still}`, { cause: error });
    });
    for (const id of ids) this.parts.set(id, 'stopped');
  }

  /** A server may answer before the cluster counts it as a healthy voter again. */
  override async waitUntilHealthy(timeoutMs?: number): Promise<void> {
    await super.waitUntilHealthy(timeoutMs);
    const onUnobserved = (name: string): void => {
      this.recorder.check(`${name} runs in a new process`, null, 'not checked: it cannot be observed from this host');
    };
    await this.change(() => this.control.settle(onUnobserved));
  }

  /** Brings the original members back. Returns whether they are a healthy cluster again. */
  async putBack(): Promise<boolean> {
    await this.change(() => this.tryPutBack());
    return this.putBackFailure === null;
  }

  /** Starts a change unless the run has ended. */
  async change<T>(start: () => Promise<T>): Promise<T> {
    this.checkSignal();
    if (this.ended !== null) throw new CouldNotRunError('the drill has ended');
    const work = start();
    this.underWay.add(work);
    return work.finally(() => this.underWay.delete(work));
  }

  /** Makes a change on a host, and records it as an event. The result of `work` is the event's detail. */
  onHost(host: string, what: string, work: () => Promise<string | void>): Promise<void> {
    return this.change(() => this.recordEvent(host, what, work));
  }

  protected override readonly notUp = 'the trial restart failed';

  protected async create(): Promise<void> {
    if (this.own.plan.isRecovery) await this.restartEach().catch(blameSetup);
  }

  protected async end(ids: readonly string[], signal: Signal): Promise<void> {
    if (this.control.reach === 'hooks') {
      // The operator's command may not be safe to run for several members at once.
      for (const id of ids) await this.stop(id, signal);
      return;
    }
    for (const id of ids) this.parts.set(id, signal === 'SIGKILL' ? 'killed' : 'stopped');
    await settleAll(ids.map((id) => this.stop(id, signal)));
  }

  protected clients(): KvPort | ProbePort {
    if (!this.hasKeys) return probePort(this.own.routes);
    const port = this.keys.port();
    if (this.control.reach === 'hooks') return port;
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

  /** Brings the cluster back, however the run ended. */
  protected destroy(): Promise<void> {
    this.ended ??= Promise.allSettled(this.underWay).then(() => this.cleanUp());
    return this.ended;
  }

  private async stop(id: string, signal: Signal): Promise<void> {
    this.checkSignal();
    await this.control.beforeStop?.(id);
    const isKill = signal !== 'SIGTERM';
    const kill = this.control.service(id).killTitle ?? 'kill the server with SIGKILL';
    await this.callService(id, 'stop', isKill ? kill : 'stop the service', () => this.usePass(id, isKill)).catch(
      blameSetup,
    );
  }

  /** @param isOutage Whether the drill takes the majority away on purpose, which the operator has confirmed. */
  private async admit(ids: readonly string[], isOutage: boolean): Promise<void> {
    const { control, own } = this;
    const wait = { timeoutMs: this.hasStopped ? AFTER_RESTART_MS : 0, clock: this };
    const permitFor = (name: string, cluster: LiveCluster): Permit => {
      if (isOutage) return { kind: 'drill-fault' };
      const member = own.rows.find((row) => nameInDrill(row) === name)?.member ?? name;
      const id = own.list.members.find((each) => nameOf(own.list, each.id) === member || each.name === member)?.id;
      return { kind: 'spare', cluster, memberIn: (list) => memberOf(list, id ?? name), wait };
    };
    const passes = await control.live((cluster) =>
      control.gate.admit(
        ids.map((name) => ({ name, service: control.service(name), permit: permitFor(name, cluster) })),
      ),
    );
    for (const [at, name] of ids.entries()) this.passes.set(name, passes[at] as Pass);
  }

  private async usePass(id: string, isKill: boolean): Promise<void> {
    const pass = this.passes.get(id);
    if (pass === undefined) throw new Error(`the gate has not admitted the stop of ${id}`);
    this.passes.delete(id);
    this.hasStopped = true;
    if ((await this.control.stopMember(id, pass, isKill)) === 'shut-down') this.onlyShutsDown = true;
  }

  /** Shows that each service stops and starts, at a time when the cluster can do without it. */
  private async restartEach(): Promise<void> {
    // A restarted member comes back as a follower, so with the survivors last, one of the others leads in the end.
    const { victims } = this;
    for (const id of [...victims.toReversed(), ...this.members.filter((name) => !victims.includes(name))]) {
      await this.onHost(id, 'restart the service as a trial', async () => {
        await this.admit([id], false);
        this.checkSignal();
        await this.usePass(id, false);
        await this.control.startMember(id);
      });
      await this.waitUntilHealthy();
    }
  }

  /** The record lists a hook among its commands, and any other call among the events on the hosts. */
  private callService(id: string, verb: 'stop' | 'start', what: string, call: () => Promise<void>): Promise<void> {
    const line = this.control.commandLine?.(id, verb);
    if (line === undefined) return this.onHost(id, what, call);
    return this.change(() => this.recorder.step(line, call));
  }

  private async recordEvent(host: string | null, what: string, work: () => Promise<string | void>): Promise<void> {
    const at = new Date().toISOString();
    await timeStep(work, (end) => {
      const detail = end.status === 'done' ? (end.result ?? '') : end.message;
      this.recorder.events.push({ at, durationMs: Math.round(end.durationMs), host, what, status: end.status, detail });
    });
  }

  private async tryPutBack(): Promise<void> {
    if (this.putBackFailure !== null) return;
    const changes = this.control.journal.changes();
    const putBack = async (): Promise<string> => {
      const keptIn = await this.control.putBack();
      return keptIn.length === 0 ? '' : `newer data is kept in ${keptIn.join(', ')}`;
    };
    try {
      // Only a change on hosts is an event of the record.
      if (changes === null || this.control.reach === 'hooks') await putBack();
      else if (changes.setAside.length > 0) await this.recordEvent(null, 'put the original members back', putBack);
      else await this.recordEvent(null, `start ${showList(changes.stopped)} again`, putBack);
    } catch (error) {
      this.putBackFailure = (error as Error).message;
    }
  }

  /** Starts what is stopped, and removes the keys. Whatever cannot be done stays in the journal. */
  private async cleanUp(): Promise<void> {
    const { reach, journal } = this.control;
    // Hooks put no data back, so their members need not wait for the calls that are under way.
    if (reach === 'hosts') await this.traffic.stop();
    await this.tryPutBack();
    await this.traffic.stop();
    const failure = this.putBackFailure;
    const success = reach === 'hosts' ? `${this.members.length} healthy voters` : 'none is left down';
    this.recorder.check(STARTED_AGAIN, failure === null, failure ?? success);
    // The next run on these hosts may put data back that still holds the keys, so it has to remove them.
    if (failure !== null && reach === 'hosts') return;
    const problem = await releaseOwnCluster(this.control, this.keys.count);
    if (this.hasKeys)
      this.recorder.check(
        'the keys of the drill are removed',
        problem === null,
        problem ?? `${this.keys.count} removed`,
      );
    // The case holds a copy of the cluster's data. After a failure it is needed to find the cause.
    if (this.isRecovered) fs.rmSync(journal.caseDir(this.own.runId), { recursive: true, force: true });
  }
}

function nameInDrill({ host, member }: ReportHost): string {
  return host ?? member ?? '';
}

/** A service that cannot be controlled says nothing about the cluster's ability to recover. */
function blameSetup(error: unknown): never {
  throw error instanceof InspectorError ? new CouldNotRunError(error.message, { cause: error }) : error;
}
