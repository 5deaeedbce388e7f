import type { RunReport } from '../model/run-report.ts';
import type { Product } from '../products/product.ts';
import { describeCutFiles } from './disks/verdict.ts';
import type { DiskOn } from './disks/reader.ts';
import { compareHistories, type HistoryComparison, type HousekeepingTest } from './history.ts';
import type { OperatorFacts } from './pick/facts.ts';
import { describeLossTime } from './pick/loss-time.ts';
import { needsBoth } from './pick/loss.ts';
import { compareDisks } from './pick/open-survey.ts';
import type { PickOutcome } from './pick/pick-outcome.ts';
import { examine } from './pick/pick.ts';
import { type Salvaged, type SalvageMeans, searchSalvage } from './pick/salvage.ts';
import type { Decision, Move } from './situation/decision.ts';
import type { About, AnswerTo } from './situation/facts.ts';
import { recordedMember } from './situation/members.ts';
import type { HostFacts } from './view.ts';

/** The data of a member on a host, or in a directory of a local drill. */
export type RankedDisk = DiskOn<HostFacts & { readonly move?: Move | undefined }>;

export interface DiskPick<Disk extends RankedDisk> {
  readonly disks: readonly Disk[];
  readonly facts: OperatorFacts;
  readonly outcome: PickOutcome;
  /** Set if a decision has found that the majority which this ranking sees is of no use. */
  readonly overrulesMajority?: boolean;
  /** See `Draft.renewsLog`. */
  readonly renewsLog?: boolean;
  /** Set if the source is a damaged member. */
  readonly salvaged?: Salvaged | undefined;
}

/** Ranks the disks. A store that does not record its server's id gets it from the host's settings. */
export function pickAmong<Disk extends RankedDisk>(
  disks: readonly Disk[],
  stated: OperatorFacts = {},
  salvaged?: Salvaged,
): DiskPick<Disk> {
  const ids = disks.flatMap((disk) => {
    const id = disk.evidence.report.memberId === null ? recordedMember(disk)?.id : undefined;
    return id === undefined ? [] : [[disk.host.name, id] as const];
  });
  const facts = { ...stated, ids: Object.fromEntries(ids) };
  const evidences = disks.map(({ evidence }) => evidence);
  return { disks, facts, outcome: examine(evidences, facts, { pairs: compareDisks(disks), salvaged }), salvaged };
}

/** Searches the disks of a pick for a salvage. `pick` is the one with that as its source, if there is one. */
export async function salvageAmong<Disk extends RankedDisk>(
  { disks, facts, outcome }: DiskPick<Disk>,
  means: SalvageMeans,
) {
  const transient = disks.filter(({ isPartlyRead }) => isPartlyRead === true).map(({ host }) => host.name);
  const { best, hopeless } = await searchSalvage(disks, outcome, facts, { ...means, transient });
  return { pick: best && pickAmong(disks, facts, best), hopeless };
}

/** The disks that a decision has asked for, and its rankings and comparisons of them. */
export class Rankings<Disk extends RankedDisk> {
  protected readonly disks = new Map<string, Disk>();
  private salvagedPick: DiskPick<Disk> | null = null;
  private readonly picks = new Map<string, DiskPick<Disk>>();

  constructor(
    protected readonly product: Product,
    private readonly stated: OperatorFacts = {},
  ) {}

  async ranking({ hosts, admitsNonVoters }: About<'ranking'>): Promise<AnswerTo<'ranking'>> {
    const pick = this.pick(hosts, admitsNonVoters);
    return { outcome: pick.outcome, loss: describeLoss(pick) };
  }

  protected async findSalvage({ hosts }: About<'salvage'>, means: SalvageMeans): Promise<AnswerTo<'salvage'>> {
    const { pick, hopeless } = await salvageAmong(this.pick(hosts), means);
    this.salvagedPick = pick;
    if (pick?.salvaged === undefined) return { best: null, hopeless };
    const { label, salvage } = pick.salvaged;
    return { best: { label, salvage, outcome: pick.outcome, loss: describeLoss(pick) }, hopeless };
  }

  /** The ranking on which a decision rests, with the new addresses that it has found. Null if it compared no disks. */
  pickFor({ ranked, hosts, situation, renewsLog, admitsNonVoters, salvage }: Decision): DiskPick<Disk> | null {
    if (ranked === null) return null;
    const pick = (salvage && this.salvagedPick) ?? this.pick(ranked, admitsNonVoters);
    const withMove = (disk: Disk): Disk => ({
      ...disk,
      host: { ...disk.host, move: hosts.find(({ host }) => host === disk.host.name)?.move },
    });
    // The files of a member that takes writes may look damaged, and are found intact once it has been stopped.
    const overrulesMajority =
      renewsLog || (situation === 'recover' && pick.outcome.report.nothingToRecover !== undefined);
    return { ...pick, disks: pick.disks.map(withMove), overrulesMajority, renewsLog };
  }

  history({ host, survivor }: About<'history'>): Promise<HistoryComparison> {
    return this.compare(this.diskOf(host), this.diskOf(survivor));
  }

  protected async compare(disk: Disk, survivor: Disk, reached?: number): Promise<HistoryComparison> {
    const own = { ...disk, memberId: recordedMember(disk)?.id };
    return compareHistories(own, survivor, await this.loadHousekeepingTest(), reached);
  }

  protected async loadHousekeepingTest(): Promise<HousekeepingTest> {
    return (await this.product.recovery.loadHousekeepingTest?.()) ?? (() => false);
  }

  protected pick(hosts: readonly string[], admitsNonVoters = false): DiskPick<Disk> {
    const disks = hosts.map((host) => this.diskOf(host));
    const key = [admitsNonVoters, ...hosts].join();
    const stated = admitsNonVoters ? { ...this.stated, allowLearner: true, allowRemoved: true } : this.stated;
    const pick = this.picks.get(key) ?? pickAmong(disks, stated);
    this.picks.set(key, pick);
    return pick;
  }

  protected diskOf(host: string): Disk {
    return this.disks.get(host) as Disk;
  }
}

/** What a recovery from the source of this pick may lose. */
export function describeLoss({ disks, outcome, salvaged }: DiskPick<RankedDisk>): RunReport['loss'] {
  const { loss, source } = outcome.report;
  const { verdict, safeTo } = loss;
  const later =
    outcome.proof.isInEveryQuorum === true
      ? `Two voters ${needsBoth(`${source}`)}`
      : `Whether the lost members committed more without ${source} is unknown`;
  const statement =
    verdict === 'unknown' && loss.inDoubt === null && safeTo > 0 && outcome.report.quorum.voters !== 1
      ? `Entries up to ${safeTo} are safe. ${later}.`
      : loss.statement;
  const disk = disks.find(({ host }) => host.name === source);
  const reading = disk?.reading ?? null;
  // A salvage says itself what it takes from such files.
  const cut = disk === undefined || verdict === 'none' || salvaged !== undefined ? [] : describeCutFiles(disk.evidence);
  const time = reading === null || source === null ? null : describeLossTime(source, loss, reading);
  return {
    verdict: verdict === 'unknown' ? 'possible' : verdict,
    lines: [statement, ...cut, ...(time === null ? [] : [time])],
  };
}
