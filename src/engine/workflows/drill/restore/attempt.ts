// One attempt of a restore drill: its clock, what it has learnt so far, and its place in the history of the repository.
import { setTimeout as delay } from 'node:timers/promises';
import { InspectorError, RefusedError, UnreachableError, UsageError } from '../../../errors.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import { FINISHED_CHECK, OWN_CHECK_PREFIX } from '../../../model/drill-names.ts';
import type { DrillRecord, DrillRestore, FollowUp, ReportHost } from '../../../model/drill-record.ts';
import type { Finding } from '../../../model/finding.ts';
import { isLockRefusal } from '../../../operations/change/gate.ts';
import { HostError } from '../../../sites/host.ts';
import { untilAborted } from '../../../system/wait.ts';
import { type Attempt, type Ending, idOfAttempt, newAttempt, withEnding } from '../../repository/attempts/attempt.ts';
import { findBasis } from '../../repository/attempts/basis.ts';
import { Recorder as History } from '../../repository/attempts/recorder.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { readCatalog } from '../../repository/catalog.ts';
import { locateRepository } from '../../repository/destination.ts';
import type { ObjectStore } from '../../repository/object-store.ts';
import { openRepository } from '../../repository/open.ts';
import { reportAttempt } from '../attempt-report.ts';
import { Recorder } from '../timeline.ts';
import { type Download, download } from './download.ts';
import { kindOfPoint } from './point.ts';
import { describeDrill, type Failure } from './record.ts';
import { nameSource, type RestoreRequest } from './request.ts';
import { explainFullDisk, findFullDisk } from '../../../system/full-disk.ts';

const RECORD_MS = 2000;
const UNKNOWN = 'unknown';
const INTACT_CHECK = 'the backup is intact';
/** These say nothing about the backup, or about a recovery from it. */
const NO_VERDICT = ['cut-unproven', 'target-in-use', 'host-shared', 'copy-needs-address', 'release-too-old'];

export interface RestoreResult {
  readonly record: DrillRecord;
  readonly findings: readonly Finding[];
  /** What has ended the drill early, or null. */
  readonly error: unknown;
}

export class RestoreAttempt {
  readonly recorder: Recorder;
  readonly drillId: string;
  readonly restore: DrillRestore;
  product = UNKNOWN;
  hosts: ReportHost[] = [];
  /** What the drill leaves out, as sentences. */
  readonly notTested: string[] = [];
  /** When the last check had passed. */
  passedAtMs: number | null = null;
  private backup: Download | null = null;
  private failure: Failure | null = null;

  private constructor(
    private readonly request: RestoreRequest,
    private readonly store: ObjectStore | null,
    private readonly begun: Attempt,
    private readonly history: History | null,
    place: DrillRestore['place'],
  ) {
    this.recorder = new Recorder(undefined, request.onPhase);
    this.recorder.setZero(0, 'the download begins');
    this.drillId = idOfAttempt(begun);
    const unknown = { snapshot: null, reached: null, keys: null, cut: null };
    const cleanUp = { isDone: true, detail: 'no data was restored' };
    this.restore = { source: nameSource(request), point: kindOfPoint(request), place, cleanUp, ...unknown };
  }

  /** Starts the clock. */
  static async begin(request: RestoreRequest, place: DrillRestore['place']): Promise<RestoreAttempt> {
    const store = request.repo === undefined ? null : await openRepository(request.repo);
    const attempt = newAttempt('drill', kindOfPoint(request) === 'latest' ? 'manual' : 'point', request.tool);
    // With its place, a drill that is killed still says where a copy of the data may be left.
    const begun = { ...attempt, content: attempt.content && { ...attempt.content, place } };
    const history = store && new History(store, begun);
    if (history !== null)
      await untilAborted(Promise.all([history.begin(), history.readFailedChecks()]), request.signal);
    return new RestoreAttempt(request, store, begun, history, place);
  }

  get runId(): string {
    return `drill-${this.drillId}`;
  }

  /** Runs the part of the drill that is measured, and keeps the error that ends it. */
  async measure(work: (backup: Download) => Promise<void>): Promise<void> {
    try {
      await work(await this.recorder.phase('download', () => this.download()));
    } catch (thrown) {
      const error = explainFullDisk(thrown);
      const isWay = error instanceof HostError || (error instanceof UnreachableError && this.backup === null);
      const isOwn =
        error instanceof UsageError ||
        findFullDisk(error) !== null ||
        isLockRefusal(error) ||
        (error instanceof RefusedError && NO_VERDICT.includes(error.rule));
      const isVerdict = error instanceof InspectorError && !isWay && !isOwn && !this.request.signal.aborted;
      const problem = this.request.signal.aborted ? 'it was interrupted' : (error as Error).message;
      this.recorder.check(FINISHED_CHECK, isVerdict ? false : null, problem);
      this.failure = { error, problem, verdict: isVerdict ? 'fail' : 'could-not-run' };
    }
  }

  private async download(): Promise<Download> {
    const backup = (this.backup = await download(this.request, this.store));
    this.restore.snapshot = backup.stored;
    this.recorder.check(INTACT_CHECK, backup.flaw === null, backup.flaw ?? `sha256 ${backup.stored.sha256}`);
    return backup;
  }

  addOwnCheck(command: string, { ok, detail }: Pick<CheckLine, 'ok' | 'detail'>): void {
    this.recorder.check(`${OWN_CHECK_PREFIX}${command}`, ok, detail);
  }

  /** Judges the attempt, and adds it to the history of the repository. */
  async end(lastFollowUps: readonly FollowUp[]): Promise<RestoreResult> {
    const { failure, request, backup, restore } = this;
    if (this.product === UNKNOWN) this.product = (await this.unlessInterrupted(this.readProduct())) ?? UNKNOWN;
    const origin = backup?.fetched?.origin;
    const ending = {
      ...describeDrill(this, request, { backup, failure, lastFollowUps }),
      basis: (origin && (await findBasis(origin.catalog, origin.backup))) ?? undefined,
    };
    await this.unlessInterrupted(this.writeEnding(ending));
    const record = reportAttempt(withEnding(this.begun, ending), {
      source: restore.source,
      repository: request.repo === undefined ? null : await locateRepository(request.repo),
      command: request.command,
    });
    return { record, findings: this.history?.findings ?? [], error: failure?.error ?? null };
  }

  private async writeEnding(ending: Ending): Promise<void> {
    await this.history?.noteDamage({ damaged: this.backup?.fetched?.damage ?? [] });
    await this.history?.end(ending);
  }

  /** The repository may be the reason why the operator has ended the drill. */
  private async unlessInterrupted<T>(work: Promise<T>): Promise<T | undefined> {
    if (!this.request.signal.aborted) return work;
    return Promise.race([work, delay(RECORD_MS, undefined, { ref: false })]);
  }

  /** A drill that has failed early still belongs to the others of its repository. */
  private async readProduct(): Promise<string> {
    const catalog = this.store && (await unlessFailed(readCatalog(this.store)));
    return catalog?.backups[0]?.record.product ?? UNKNOWN;
  }
}
