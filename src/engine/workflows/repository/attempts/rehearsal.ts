// What `snapshot rehearse` records, and what it fetches from a repository.
import { CheckFailedError, CorruptDataError, RefusedError, type RuleId } from '../../../errors.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { asSentence, showList } from '../../../model/measure-words.ts';
import type { Mode } from '../../../model/proof.ts';
import type { SnapshotRehearsal } from '../../../model/verify-report.ts';
import { planReplay, type Replay, type ReplayOptions } from '../../../operations/replay/plan.ts';
import { readCatalog } from '../catalog.ts';
import type { DamagedObject } from '../damage.ts';
import { fetchBackup, type FetchedBackup, type FetchOptions } from '../fetch.ts';
import type { Backup, Catalog } from '../history/types.ts';
import type { ObjectStore } from '../object-store.ts';
import { DamagedObjectError } from '../read-log.ts';
import { confirmDamage } from '../verify.ts';
import { type Attempt, type Ending, type Evidence, OWN_CHECK } from './attempt.ts';
import { findBasis } from './basis.ts';
import { type Recorder, toEnding } from './recorder.ts';
import { findFullDisk } from '../../../system/full-disk.ts';

/** Without a target, these say that the repository has lost a part of its newest state. */
const LOSSES: readonly RuleId[] = ['log-gap', 'no-good-backup'];
/** These are about the content of the backup. Other refusals are about the command, or about this machine. */
const FAULTS: readonly RuleId[] = ['other-history', 'forced-recovery'];
const LEFT_OUT = 'your own hosts, configuration, certificates and clients were not tested';

export class RepositoryRehearsal {
  /** It is read before the download, so that a proof is never credited to a later change. */
  private catalog: Catalog | null = null;
  private damage: DamagedObject[] = [];
  /** Set once it is known that the backup cannot be restored because of damage or loss. */
  private isLost = false;
  private loss = 'no snapshot is left';

  constructor(
    private readonly store: ObjectStore,
    readonly recorder: Recorder,
  ) {}

  private get wantsNewest(): boolean {
    return this.recorder.attempt.mode !== 'point';
  }

  /** @throws {CorruptDataError} If the newest state is wanted, and damage hides it. @throws {RefusedError} `log-gap`. */
  async openReplay(options: FetchOptions & ReplayOptions): Promise<Replay> {
    const catalog = (this.catalog = await readCatalog(this.store));
    await this.recorder.readFailedChecks();
    this.isLost = catalog.backups.length === 0;
    let fetched: FetchedBackup | undefined;
    try {
      fetched = await fetchBackup(this.store, options);
      this.damage = [...fetched.damage];
      const isShort = fetched.complete.index < fetched.knownEnd.index;
      if (this.wantsNewest && (isShort || fetched.findings.some(({ rule }) => rule === 'earlier-history')))
        throw this.explainLoss(catalog, fetched, isShort ? 'log-gap' : null);
      const replay = await planReplay({ ...fetched, members: [] }, options);
      return { ...replay, findings: [...fetched.findings, ...replay.findings] };
    } catch (error) {
      if (error instanceof CorruptDataError && !this.isLost) await this.examine(error);
      const isLoss = this.wantsNewest && error instanceof RefusedError && LOSSES.includes(error.rule);
      throw isLoss && !this.isLost ? this.explainLoss(catalog, fetched, error.rule) : error;
    } finally {
      await this.recorder.noteDamage({ damaged: this.damage });
    }
  }

  async endWith(report: SnapshotRehearsal, commands: readonly string[] = []): Promise<Attempt> {
    const { path } = report.snapshot;
    return this.recorder.end({
      ...describeRehearsal(report, commands, this.recorder.attempt.mode, path.slice(this.store.location.length + 1)),
      ...(await this.describeBackup(this.findBackup(path))),
    });
  }

  async failWith(error: unknown): Promise<Attempt> {
    const isFault = error instanceof CheckFailedError || (error instanceof RefusedError && FAULTS.includes(error.rule));
    const ending = { ...toEnding(error), notTested: [asSentence(LEFT_OUT)], ...(await this.describeBackup(undefined)) };
    if (!this.isLost)
      return this.recorder.end(isFault && findFullDisk(error) === null ? { ...ending, outcome: 'failed' } : ending);
    const detail = error instanceof CorruptDataError ? `${error.file} ${error.problem}` : this.loss;
    return this.recorder.end({ ...ending, outcome: 'damaged', detail });
  }

  private findBackup(file: string): Backup | undefined {
    return this.catalog?.backups.find(({ record }) => file === `${this.store.location}/${record.object}`);
  }

  private async describeBackup(backup: Backup | undefined): Promise<Pick<Evidence, 'product' | 'basis'>> {
    const { catalog } = this;
    if (catalog === null) return {};
    return { product: catalog.backups[0]?.record.product, basis: (await findBasis(catalog, backup)) ?? undefined };
  }

  private async examine(error: CorruptDataError): Promise<void> {
    const backup = this.findBackup(error.file);
    if (backup !== undefined)
      this.damage.push(...((await unlessFailed(confirmDamage(this.store, backup.record))) ?? []));
    this.isLost =
      this.damage.length > 0 || (backup === undefined ? error instanceof DamagedObjectError : backup.defect !== null);
  }

  /** @param rule The refusal for objects that are missing, and not damaged. */
  private explainLoss({ findings }: Catalog, fetched: FetchedBackup | undefined, rule: RuleId | null): Error {
    this.isLost = true;
    const listed = findings.find(({ severity }) => severity === 'error');
    const { object = listed?.file, problem = listed?.message ?? 'lacks entries that were stored' } =
      this.damage[0] ?? {};
    const earlier =
      fetched === undefined
        ? 'snapshot list --repo shows what is left'
        : `To rehearse what is left, give --until ${fetched.complete.index}`;
    const file = [this.store.location, object ?? []].flat().join('/');
    const said = `${problem}, so the newest state cannot be restored`;
    const hint = `Take a new snapshot with snapshot save --repo, unless a running shipper does. ${earlier}`;
    this.loss = `${file}: ${said}`;
    return rule === null || this.damage.length > 0
      ? new CorruptDataError(file, 0, said, hint)
      : new RefusedError(rule, this.loss, hint);
  }
}

/** @param commands Those of `--check`, in the order in which they have run. */
export function describeRehearsal(
  report: SnapshotRehearsal,
  commands: readonly string[] = [],
  mode: Mode = 'manual',
  object = report.snapshot.path,
): Ending {
  const { snapshot, asOf, checks } = report;
  const { index, time, bound } = asOf;
  const own = checks.filter(({ name }) => name === OWN_CHECK);
  const untested = [...checks.filter(({ ok }) => ok === null).map(({ detail }) => detail), ...report.limits, LEFT_OUT];
  return {
    ...judgeReport(report, mode),
    problem: report.detail,
    product: report.product ?? undefined,
    snapshot: { object, bytes: snapshot.bytes, takenAt: snapshot.takenAt },
    reached: { index, time, bound, replayed: Math.max(0, (index ?? 0) - (snapshot.index ?? index ?? 0)) },
    server: report.server ?? undefined,
    isolation: report.isolation?.detail,
    restoreMs: report.restoreMs ?? undefined,
    phases: report.phases,
    checks: checks.map((check) => ({ ...check, command: commands[own.indexOf(check)] })),
    notTested: untested.map((text) => asSentence(text)),
  };
}

/** The report's own sentence can quote a server or a check, and thus stored values. */
function judgeReport({ verdict, detail, server, phases, checks }: SnapshotRehearsal, mode: Mode): Ending {
  if (verdict === 'pass') return { outcome: 'passed', detail };
  const phase = phases.find(({ ok }) => !ok)?.name;
  const named = (wanted: (check: (typeof checks)[number]) => boolean): string[] => [
    ...new Set(checks.filter(wanted).map(({ name }) => name)),
  ];
  if (verdict === 'unverifiable') {
    const unread = named(({ isUnread }) => isUnread === true);
    if (unread.length > 0) return { outcome: 'incomplete', detail: `not checked: ${showList(unread)}` };
    const hasStarted = phases.some(({ name, ok }) => name === 'start' && ok);
    return { outcome: 'incomplete', detail: hasStarted ? `${server} was not unsealed` : 'no server could be started' };
  }
  const failed = named(({ ok }) => ok === false);
  const isOwn = phase === 'unseal' || (failed.length > 0 && failed.every((name) => name === OWN_CHECK));
  const shown = failed.map((name) => (name === OWN_CHECK ? '--check' : name));
  return {
    outcome: isOwn && mode !== 'scheduled' ? 'check-failed' : 'failed',
    detail:
      failed.length > 0
        ? `these checks did not pass: ${showList(shown)}`
        : `the phase ${phase ?? 'start'} did not succeed`,
  };
}
