// Puts the data directories of a local drill before the decision of `recover run`, each as a host whose server is stopped.
import { examineDisk } from '../../cluster/disks/reader.ts';
import { observed } from '../../cluster/fact.ts';
import { type Answering, askAboutVoters, decideWith, describeProduct } from '../../cluster/inquire.ts';
import { type DiskPick, type RankedDisk, Rankings } from '../../cluster/rankings.ts';
import { decideCourse } from '../../cluster/situation/decide.ts';
import { CLEAR_FORECAST } from '../../model/forecast.ts';
import { openPlaces } from '../../sites/paths/open.ts';
import { productNamed } from '../../products/index.ts';
import type { OperatorFacts } from '../../cluster/pick/facts.ts';
import { type About, type CourseFacts, NO_RUN } from '../../cluster/situation/facts.ts';
import type { DrillStage } from './stage/drill-stage.ts';

/** Data directories or archives, by the label of the member. */
export type Disks = Readonly<Record<string, string>>;

/** What the operator adds to the data. */
export interface Stated {
  readonly facts?: OperatorFacts;
  readonly overrides?: string[];
  /** The address of the rebuilt member, if its stored configuration refers to another machine. */
  readonly selfAddress?: string;
}

export interface LocalCourse extends DiskPick<RankedDisk> {
  /** Why `recover run` would not recover from these disks, or null if it would. */
  readonly refusal: Error | null;
}

type Stage = Pick<DrillStage, 'kind' | 'identity' | 'world'>;

export async function readLocalDisks(stage: Stage, places: Disks, tool: string): Promise<RankedDisk[]> {
  const words = Object.entries(places).map(([label, directory]) => `${label}=${directory}`);
  const disks: RankedDisk[] = [];
  for (const opened of await openPlaces(words, { need: 'records' })) {
    const { label: name, path: dataDir } = opened;
    const stopped = { isRunning: false, files: observed(true), state: null, cluster: observed(null) };
    const host = { ...stopped, name, target: name, dataDir, identity: stage.identity(name) };
    disks.push({ ...(await examineDisk(opened, productNamed(stage.kind), tool)), host });
  }
  return disks;
}

export async function chooseLocalCourse(stage: Stage, disks: RankedDisk[], stated: Stated): Promise<LocalCourse> {
  const facts: CourseFacts = {
    product: describeProduct(productNamed(stage.kind)),
    hosts: disks.map(({ host }) => host),
    missing: [],
    backup: null,
    run: NO_RUN,
    flags: {
      keep: null,
      replace: [],
      selfAddress: stated.selfAddress ?? null,
      overrides: stated.overrides ?? [],
      isCutOff: true,
    },
  };
  const answers = new LocalAnswers(stage, disks, stated);
  const { decision, forecast } = await decideWith(decideCourse, facts, answers);
  const otherCourse = new Error(`recover run would not rebuild this cluster. ${decision.summary}`);
  const pick = answers.pickFor(decision);
  if (pick === null) throw otherCourse;
  const obstacle = decision.conflict ?? forecast.obstacles[0];
  return { ...pick, refusal: obstacle ?? (decision.situation === 'recover' ? null : otherCourse) };
}

class LocalAnswers extends Rankings<RankedDisk> implements Partial<Answering> {
  constructor(
    private readonly stage: Stage,
    disks: readonly RankedDisk[],
    { facts }: Stated,
  ) {
    super(productNamed(stage.kind), facts);
    for (const disk of disks) this.disks.set(disk.host.name, disk);
  }

  disk = async ({ host }: About<'disk'>) => this.diskOf(host);
  aheadOfLog = async ({ host }: About<'aheadOfLog'>) => observed(this.diskOf(host).reading?.mayBeAheadOfLog === true);
  cutCommands = async ({ host }: About<'cutCommands'>) => this.diskOf(host).reading?.cutCommands ?? null;
  otherVoters = ({ host, voters }: About<'otherVoters'>) =>
    askAboutVoters(this.stage.world.askOthers, this.diskOf(host), productNamed(this.stage.kind), voters);
  /** The data may be a backup from production, so the names in it are never resolved. */
  network = async () => ({ own: [], resolved: {} });

  // The drill starts its own servers, so no service, settings file, route or credential can stand in the way.
  server = async () => CLEAR_FORECAST;
  connection = async () => null;
  credentials = async () => null;
  /** A drill shows no preview. The plan and the apply make their own checks right away. */
  rebuild = async () => CLEAR_FORECAST;
}
