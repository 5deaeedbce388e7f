import os from 'node:os';
import { InspectorError, RefusedError, UsageError } from '../../errors.ts';
import { withScratch } from '../../live/servers/child-server.ts';
import {
  type BackupRules,
  KeysRejectedError,
  type RestoredCopy,
  type RunningCopy,
  UnprovenError,
} from '../../live/servers/rehearsal.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { commandText } from '../../model/command.ts';
import { showList } from '../../model/measure-words.ts';
import { stateOfSnapshot } from '../../model/state-as-of.ts';
import type { SnapshotPhase, SnapshotRehearsal } from '../../model/verify-report.ts';
import type { Product } from '../../products/product.ts';
import { isTimeUp } from '../../system/time-limit.ts';
import { isSystemError, LocalRehearsal, type PreparedSubject, type Subject } from './local-rehearsal.ts';
import { withOperatorChecks } from './operator-checks.ts';
import { callOptions, connectionTo, SnapshotCopy, type SnapshotCopyOptions } from './snapshot-copy.ts';
import { failed, passed, unproven, type Verdict } from './verdict.ts';
import { alarmsCheck, guarded, writeCheck } from './verify.ts';

export interface SnapshotRehearsalOptions extends SnapshotCopyOptions {
  /** The operator's own commands, which are pointed at the restored server. */
  readonly checks?: readonly string[] | undefined;
  /** Is called once the server serves. */
  readonly whileServing?: (copy: RunningCopy) => Promise<void>;
}

/** The phases that a real restore takes too. */
const RESTORE_PHASES: readonly SnapshotPhase['name'][] = ['verify', 'restore', 'start', 'unseal'];

/**
 * Restores a snapshot into scratch space, starts the product's server on it, compares its state with the snapshot,
 * writes to it, and removes everything again. A snapshot that is damaged or does not serve is a result, not an error.
 * @throws {UsageError} When the path holds several snapshots. @throws {RefusedError} `no-restore`, `no-space`.
 */
export function rehearseSnapshot(options: SnapshotRehearsalOptions): Promise<SnapshotRehearsal> {
  return withScratch(options.scratch ?? os.tmpdir(), 'rehearsal', (root) =>
    new SnapshotSubject(root, options).rehearse(),
  );
}

class SnapshotSubject implements Subject {
  readonly noun = 'the snapshot';
  private readonly rehearsal: LocalRehearsal<SnapshotPhase['name']> = new LocalRehearsal(this);
  private readonly startedAt = new Date();
  private readonly limits: string[] = [];
  private readonly source: SnapshotCopy;

  constructor(
    root: string,
    private readonly options: SnapshotRehearsalOptions,
  ) {
    this.source = new SnapshotCopy(root, options, this.rehearsal);
  }

  async rehearse(): Promise<SnapshotRehearsal> {
    const ending = await this.rehearsal.run().finally(() => this.source.elsewhere.place?.clear());
    const { snapshot, product, replay } = this.source;
    const { limits } = this;
    const { software, isolation, phases, checks, hasServed, durationMs } = this.rehearsal;
    if (snapshot === null) throw new UsageError(ending.detail, `Check it: ${commandText('snapshot verify')}`);
    const restoring = phases.filter(({ name }) => RESTORE_PHASES.includes(name));
    return {
      ...ending,
      product: product?.name ?? null,
      server: software,
      snapshot,
      asOf: replay?.asOf ?? stateOfSnapshot(snapshot),
      isolation,
      // The verdict already gives the reason for a failed phase.
      phases: phases.map((phase) => (phase.ok ? phase : { ...phase, detail: '' })),
      checks,
      limits: hasServed ? limits : [],
      startedAt: this.startedAt.toISOString(),
      restoreMs: hasServed ? restoring.reduce((sum, phase) => sum + phase.durationMs, 0) : null,
      durationMs,
    };
  }

  async prepare(): Promise<PreparedSubject> {
    const { rehearsal } = this;
    const { product, copy, rules, limits } = await this.source.restore();
    this.limits.push(...limits);
    rehearsal.addChecks((await rules.checkFiles?.(copy)) ?? []);
    const { server, awaitStart } = await this.source.prepareServer(product, copy);
    return {
      server,
      awaitStart,
      check: async (running) => {
        await this.options.whileServing?.(running);
        await rehearsal.phase('check', () => this.check(product, copy, running, rules));
        return this.judgeChecks(server.software);
      },
    };
  }

  /** A full disk says nothing about the snapshot. Keys that do not open it are just what a rehearsal has to find. */
  isUnproven(error: unknown): boolean {
    return (error instanceof UnprovenError && !(error instanceof KeysRejectedError)) || isSystemError(error);
  }

  /** Only what the snapshot is to blame for is a failure. Wrong use and the time limit are errors of the command. */
  judge(error: Error, detail: string): Verdict | null {
    if (this.source.snapshot === null || error instanceof UsageError || isTimeUp()) return null;
    if (error instanceof RefusedError && ['no-restore', 'no-space'].includes(error.rule)) return null;
    const { loss } = this.source.elsewhere;
    if (loss !== null || this.isUnproven(error)) return unproven(loss ?? detail);
    return error instanceof InspectorError || error instanceof KeysRejectedError ? failed(detail) : null;
  }

  stop(running: RunningCopy): Promise<void> {
    return this.source.stop(running);
  }

  private judgeChecks(software: string): Verdict {
    const unread = this.rehearsal.checks.filter(({ isUnread }) => isUnread === true).map(({ name }) => name);
    if (unread.length > 0) return unproven(`${software} runs on the snapshot. Not checked: ${showList(unread)}`);
    const proven = this.isStateKnown ? 'serves the state of the snapshot' : 'runs on the snapshot and the log after it';
    return passed(`${software} ${proven}`);
  }

  /** If the server applies a replayed log itself, there is no state to compare its own with. */
  private get isStateKnown(): boolean {
    const { entries = 0, isAppliedBeforehand = true } = this.source.replay?.report ?? {};
    return entries === 0 || isAppliedBeforehand;
  }

  private async check(product: Product, copy: RestoredCopy, running: RunningCopy, rules: BackupRules): Promise<string> {
    const { cluster, checkWrite } = running;
    const options = callOptions(copy);
    const checks = await (
      this.isStateKnown
        ? rules.checkState(copy, running, options)
        : this.checkLog(running, this.source.replay?.report.to ?? 0, options)
    ).catch(async (error: unknown) => [await guarded('state', () => Promise.reject(error as Error))]);
    checks.push(await guarded('write', () => checkWrite?.(options) ?? writeCheck('rehearsal', cluster, () => options)));
    if (cluster.alarms !== undefined)
      checks.push(await guarded('alarms', () => alarmsCheck(cluster, null, () => options)));
    const { checks: own = [] } = this.options;
    if (own.length > 0) {
      await withOperatorChecks({ product, connection: await connectionTo(running) }, async (runCheck) => {
        for (const command of own) checks.push(await runCheck(command, options));
      });
    }
    this.rehearsal.addChecks(checks);
    return this.rehearsal.countChecks();
  }

  /** A server that has applied a log no longer has the state of the snapshot. */
  private async checkLog({ cluster }: RunningCopy, last: number, options: { timeoutMs: number }): Promise<CheckLine[]> {
    const { commitIndex } = await cluster.memberList(options);
    this.limits.push('The server applied the log, and there is nothing that its result could be compared with');
    return [
      {
        name: 'log',
        ok: commitIndex >= last,
        detail: `committed up to entry ${commitIndex}; the backup ends at ${last}`,
      },
    ];
  }
}
