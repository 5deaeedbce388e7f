import crypto from 'node:crypto';
import os from 'node:os';
import path from 'node:path';
import type { RestoreRequest } from '../../disk/restore-recipe.ts';
import { CheckFailedError, InspectorError, RefusedError, UsageError } from '../../errors.ts';
import { withScratch } from '../../live/servers/child-server.ts';
import {
  type BackupRules,
  KeysRejectedError,
  type RehearsalServerOptions,
  type RestoredCopy,
  type RunningCopy,
  UnprovenError,
  UNUSED_ADDRESS,
} from '../../live/servers/rehearsal.ts';
import { findWayIn } from '../../live/servers/guard.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { commandText } from '../../model/command.ts';
import { showList, showSize } from '../../model/measure-words.ts';
import type { Progress } from '../../model/reading.ts';
import { stateOfSnapshot } from '../../model/state-as-of.ts';
import { type SnapshotFileReport, stateBytes } from '../../model/snapshot-file.ts';
import type { SnapshotPhase, SnapshotRehearsal } from '../../model/verify-report.ts';
import { scratchRoom } from '../../sites/paths/unpack-room.ts';
import { findProduct, loadReaders, productNamed, SNAPSHOT_FORMATS } from '../../products/index.ts';
import type { Product } from '../../products/product.ts';
import type { Keyring } from '../../model/keyring.ts';
import { isTimeUp } from '../../system/time-limit.ts';
import { retry } from '../../system/wait.ts';
import { OTHER_SCRATCH, Room } from '../../system/room.ts';
import { isDenied, isTransient } from '../../live/failures.ts';
import { restoreSnapshot, UNVERIFIED } from '../restore/restore.ts';
import { verifySnapshotPath } from '../snapshot/index.ts';
import {
  isSystemError,
  LocalRehearsal,
  type PhaseResult,
  type PreparedSubject,
  type Subject,
} from './local-rehearsal.ts';
import { withOperatorChecks } from './operator-checks.ts';
import { SPARE_BYTES } from './rehearse.ts';
import { failed, passed, unproven, type Verdict } from './verdict.ts';
import { alarmsCheck, guarded, writeCheck } from './verify.ts';
import type { Replay } from '../replay/plan.ts';

export interface SnapshotRehearsalOptions extends RehearsalServerOptions {
  /** The snapshot on this machine, which is only read. */
  readonly file: string;
  /** Fetches a snapshot and its log, which take the place of `file`. */
  readonly openReplay?: (() => Promise<Replay | undefined>) | undefined;
  /** The server runs in a temporary directory below this one. Defaults to the system's temporary directory. */
  readonly scratch?: string | undefined;
  readonly keys?: Keyring;
  /** The operator's own commands, which are pointed at the restored server. */
  readonly checks?: readonly string[] | undefined;
  readonly progress?: Progress | undefined;
  readonly newLogin?: RestoreRequest['newLogin'];
  /** Is called once the server serves. */
  readonly whileServing?: (copy: RunningCopy) => Promise<void>;
}

const CALL_MS = 60_000;
/** Lets a slow disk hash or copy the whole state within one call. */
const BYTES_PER_MS = 5000;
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
  private snapshot: SnapshotFileReport | null = null;
  private replay: Replay | undefined;
  private product: Product | null = null;

  constructor(
    private readonly root: string,
    private readonly options: SnapshotRehearsalOptions,
  ) {}

  async rehearse(): Promise<SnapshotRehearsal> {
    const ending = await this.rehearsal.run();
    const { snapshot, limits } = this;
    const { software, isolation, phases, checks, hasServed, durationMs } = this.rehearsal;
    if (snapshot === null) throw new UsageError(ending.detail, `Check it: ${commandText('snapshot verify')}`);
    const restoring = phases.filter(({ name }) => RESTORE_PHASES.includes(name));
    return {
      ...ending,
      product: this.product?.name ?? null,
      server: software,
      snapshot,
      asOf: this.replay?.asOf ?? stateOfSnapshot(snapshot),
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
    const snapshot = await rehearsal.phaseWithResult('verify', () => this.verify());
    const copy = await rehearsal.phaseWithResult('restore', () => this.restore(snapshot));
    const { product } = this;
    const driver = product?.server ?? null;
    if (product === null || driver === null)
      throw new UnprovenError('this tool cannot start the program that wrote the snapshot');
    const rules = await driver.loadBackupRules();
    const before = await rules.prepare(copy);
    this.limits.push(...before.limits);
    rehearsal.addChecks(before.checks);
    const server = await driver.prepareRehearsal(copy);
    if ('why' in server) throw new UnprovenError(`the snapshot was restored, but no server was started: ${server.why}`);
    return {
      server,
      awaitStart: async (running) => {
        if (running.seal === null) await this.awaitAnswer(copy, running);
        return server.software;
      },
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
    if (this.snapshot === null || error instanceof UsageError || isTimeUp()) return null;
    if (error instanceof RefusedError && ['no-restore', 'no-space'].includes(error.rule)) return null;
    if (this.isUnproven(error)) return unproven(detail);
    return error instanceof InspectorError || error instanceof KeysRejectedError ? failed(detail) : null;
  }

  async stop({ cluster, server }: RunningCopy): Promise<void> {
    await cluster.close();
    // The data is about to be removed, so there is nothing to shut down cleanly.
    await server.kill();
  }

  private judgeChecks(software: string): Verdict {
    const unread = this.rehearsal.checks.filter(({ isUnread }) => isUnread === true).map(({ name }) => name);
    if (unread.length > 0) return unproven(`${software} runs on the snapshot. Not checked: ${showList(unread)}`);
    const proven = this.isStateKnown ? 'serves the state of the snapshot' : 'runs on the snapshot and the log after it';
    return passed(`${software} ${proven}`);
  }

  private async verify(): Promise<PhaseResult<SnapshotFileReport>> {
    const { file, overrides = [] } = this.options;
    this.replay = await this.options.openReplay?.();
    const { reports, findings } =
      this.replay === undefined ? await this.read(file) : { reports: [this.replay.base.snapshot], findings: [] };
    const [snapshot] = reports;
    if (snapshot === undefined || reports.length > 1)
      throw new UsageError(
        `${file} holds ${reports.length} snapshots`,
        `Name one of them: ${commandText('snapshot list', [file])}`,
      );
    this.snapshot = snapshot;
    const kind = SNAPSHOT_FORMATS.get(snapshot.format)?.product ?? null;
    this.product = kind === null ? null : productNamed(kind);
    if (snapshot.verdict === 'bad') {
      const problem = findings.find(({ severity }) => severity === 'error')?.message ?? 'it is damaged';
      throw new CheckFailedError(problem, '');
    }
    // Only a service's own machine can try to restore its snapshot, and it does so when the server starts.
    const unknown = snapshot.checks.filter(({ ok }) => ok === null);
    const isLeftToMachine =
      this.options.machineModule !== undefined && unknown.length === 1 && unknown[0]?.name === 'trial-restore';
    // Damage inside a value is invisible to a server too, so only a checksum can show that the file is intact.
    if (snapshot.verdict === 'unverifiable' && !isLeftToMachine) {
      const detail = `the file ${unknown[0]?.detail ?? 'cannot be verified'}`;
      this.rehearsal.checks.push({
        name: 'checksum',
        ok: null,
        detail,
        ...(!overrides.includes(UNVERIFIED) && { isUnread: true }),
      });
    }
    return { result: snapshot, detail: `${snapshot.format}, ${showSize(snapshot.bytes)}` };
  }

  private read(file: string, onRecord?: Parameters<RestoredCopy['readRecords']>[0]) {
    const { keys, progress } = this.options;
    return verifySnapshotPath(file, {
      depth: 'restore',
      makeRoom: scratchRoom,
      ...(keys && { keys }),
      ...(progress && { progress }),
      ...(onRecord && { records: { put: onRecord, delete: () => undefined } }),
    });
  }

  private async restore(snapshot: SnapshotFileReport): Promise<PhaseResult<RestoredCopy>> {
    const { options, root } = this;
    refuseLackOfRoom(root, snapshot);
    const directory = path.join(root, 'data');
    const rules = await this.product?.server?.loadBackupRules();
    const own = this.replay?.base.file ?? options.file;
    const { member, replay } = await restoreSnapshot({
      file: own,
      replay: this.replay,
      verified: snapshot,
      into: directory,
      name: undefined,
      id: crypto.randomUUID(),
      addresses: [rules?.address ?? UNUSED_ADDRESS],
      // A bump hides the history, whose hash is what proves the state.
      bumpRevision: 0,
      newLogin: options.newLogin,
      overrides: [UNVERIFIED],
      now: this.startedAt,
      act: true,
      progress: options.progress,
    });
    // A snapshot directory does not say which program wrote it, but the restored data does.
    if (this.product === null) {
      const { report } = (await loadReaders()).readerFor(directory, options.file).read(directory, { depth: 'log' });
      this.product = findProduct({ store: report.store, product: report.software?.name ?? null });
    }
    const copy: RestoredCopy = {
      ...options,
      directory,
      scratch: root,
      member: { ...member, generation: member.generation ?? null },
      snapshot: { ...snapshot, state: replay?.state ?? snapshot.state },
      readRecords: async (onRecord, file = own) => {
        const { findings } = await this.read(file, onRecord);
        const problem = findings.find(({ severity }) => severity === 'error');
        if (problem !== undefined) throw new CheckFailedError(problem.message, '');
      },
    };
    return {
      result: copy,
      detail: `a cluster of one${replay === undefined ? '' : `, with the log up to entry ${replay.to}`}`,
    };
  }

  /** A new leader answers a linearizable read only after it has applied its whole log. */
  private async awaitAnswer(copy: RestoredCopy, { cluster }: RunningCopy): Promise<void> {
    const wait = { ...callOptions(copy), retryOn: isTransient };
    await retry((timeoutMs) => cluster.probe({ timeoutMs }), wait).catch((error: unknown) => {
      // A refusal is an answer too. The checks report the credentials that they lack.
      if (!isDenied(error)) throw error;
    });
  }

  /** If the server applies a replayed log itself, there is no state to compare its own with. */
  private get isStateKnown(): boolean {
    const { entries = 0, isAppliedBeforehand = true } = this.replay?.report ?? {};
    return entries === 0 || isAppliedBeforehand;
  }

  private async check(product: Product, copy: RestoredCopy, running: RunningCopy, rules: BackupRules): Promise<string> {
    const { cluster, server, checkWrite } = running;
    const options = callOptions(copy);
    const checks = await (
      this.isStateKnown
        ? rules.checkState(copy, running, options)
        : this.checkLog(running, this.replay?.report.to ?? 0, options)
    ).catch(async (error: unknown) => [await guarded('state', () => Promise.reject(error as Error))]);
    checks.push(await guarded('write', () => checkWrite?.(options) ?? writeCheck('rehearsal', cluster, () => options)));
    if (cluster.alarms !== undefined)
      checks.push(await guarded('alarms', () => alarmsCheck(cluster, null, () => options)));
    const { checks: own = [] } = this.options;
    if (own.length > 0) {
      const way = await findWayIn(server.endpoints, running.guard);
      const connection = { ...way, clusterId: null, onlyEndpoints: true, ...running.credentials };
      await withOperatorChecks({ product, connection }, async (runCheck) => {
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

function callOptions({ startMs, snapshot }: RestoredCopy): { timeoutMs: number } {
  return { timeoutMs: startMs ?? CALL_MS + Math.round(stateBytes(snapshot) / BYTES_PER_MS) };
}

/** Besides the restored state, there may be a snapshot that the server takes of it, and the archive of that. */
function refuseLackOfRoom(root: string, snapshot: SnapshotFileReport): void {
  new Room(path.dirname(root), 'the rehearsal', OTHER_SCRATCH).require(
    2 * stateBytes(snapshot) + snapshot.bytes + SPARE_BYTES,
  );
}
