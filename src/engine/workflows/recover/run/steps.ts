import { provenCluster } from '../../../cluster/view.ts';
import type { Gate, Pass, Permit, StartChecks } from '../../../operations/change/gate.ts';
import type { RunEvent, RunStep } from '../../../model/run-report.ts';
import { timeStep } from '../../../system/time-step.ts';
import { enableAtBoot } from '../../../operations/restart/autostart.ts';
import type { StartOptions } from '../../../operations/restart/start-server.ts';
import { admitTogether } from '../../../operations/restart/stop-together.ts';
import type { RunJournal } from './journal.ts';
import type { RunOptions } from './options.ts';
import type { RunCase } from './run-case.ts';
import type { SurveyedHost } from './survey.ts';

const START_MS = 180_000;
/** Long enough for a large database to reach a new member. */
const JOIN_MS = 600_000;
/** Long enough for several people to find their keys. */
const UNSEAL_MS = 1_800_000;

/** Runs the steps of a confirmed run, and records each in the journal. */
export class Steps {
  /** The hosts whose servers this command has stopped. */
  readonly stopped = new Set<SurveyedHost>();

  constructor(
    readonly runCase: RunCase,
    readonly options: RunOptions,
    readonly gate: Gate,
    private readonly checkJoins: StartChecks['checkJoins'],
    /** Brings the record beside the servers up to date. The gate does that for the steps that pass it. */
    readonly publish: () => Promise<void>,
  ) {}

  get journal(): RunJournal {
    return this.runCase.journal;
  }

  get startOptions(): StartOptions {
    const { access, unsealCommand, authorityKey, instruct, onWait } = this.options;
    return {
      access,
      gate: this.gate,
      checkJoins: this.checkJoins,
      unsealCommand,
      authorityKey,
      instruct,
      timeoutMs: START_MS,
      unsealTimeoutMs: UNSEAL_MS,
      progress: onWait,
    };
  }

  get joinOptions(): StartOptions {
    return { ...this.startOptions, timeoutMs: JOIN_MS };
  }

  /** @param work Returns what it did, or why it did nothing. */
  async take(
    step: RunStep,
    host: { readonly name: string } | null,
    work: () => Promise<string | { skipped: string }>,
  ): Promise<void> {
    await this.gate.confirmLock();
    const where = { step, host: host?.name ?? null };
    const startedAt = new Date().toISOString();
    const end = (status: RunEvent['status'], detail: string): void => {
      const entry = { event: 'step-ended', ...where, status, detail } as const;
      if (status === 'failed') this.journal.noteFailure(entry);
      else this.journal.note(entry);
      this.options.onEvent?.({ ...where, startedAt, endedAt: new Date().toISOString(), status, detail });
    };
    this.journal.note({ event: 'step', ...where });
    this.options.onEvent?.({ ...where, startedAt, endedAt: null, status: 'interrupted', detail: '' });
    await timeStep(work, (ended) => {
      if (ended.status === 'failed') end('failed', ended.message);
      else if (typeof ended.result === 'string') end('done', ended.result);
      else end('skipped', ended.result.skipped);
    });
  }

  /**
   * Stops servers together, their leader last, or none of them if the gate refuses one. A server that is not running is stopped too,
   * because its supervisor may be about to start it.
   * @param permit By default, a server may serve a cluster only if the preview has shown that.
   */
  async stop(hosts: readonly SurveyedHost[], permit?: Permit): Promise<void> {
    const { access } = this.options;
    const asPreviewed = (host: SurveyedHost): Permit => {
      const { server, state } = host;
      if (provenCluster(host) === null) return { kind: 'idle', server, access };
      const isUntouched = state !== null && !this.stopped.has(host);
      return { kind: 'confirmed-outage', ...(isUntouched && { seen: { server, access, state } }) };
    };
    const stops = hosts.map((host) => ({ server: host.server, permit: permit ?? asPreviewed(host) }));
    const stopAll = await admitTogether(stops, this.gate, access);
    await stopAll((pass, at) => this.stopWith(pass, hosts[at] as SurveyedHost));
  }

  private stopWith(pass: Pass, host: SurveyedHost): Promise<void> {
    return this.take('stop', host, async () => {
      let detail = host.server.service.title;
      await pass.stop({ onKill: (notice) => (detail = notice) });
      this.stopped.add(host);
      return detail;
    });
  }

  /** A drill leaves its hosts as they were, so it enables nothing. See `enableAtBoot`. */
  async enableAtBoot({ name, server }: SurveyedHost): Promise<string | null> {
    if (this.options.within !== undefined) return null;
    return enableAtBoot(server, this.gate, () => this.journal.note({ event: 'enabling', host: name }));
  }

  /** Records the moment at which the cluster was first seen to serve. */
  noteServing(): void {
    if (this.journal.sinceRebuild('serving').length === 0) this.journal.note({ event: 'serving' });
  }
}
