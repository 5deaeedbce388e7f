// The facts of a view that take time or bandwidth to get. Each is read when a decision first asks for it.
import { InspectorError } from '../errors.ts';
import { resultOrError } from '../live/failures.ts';
import { withConnection } from '../live/with-connection.ts';
import type { AskOthers } from '../model/other-voters.ts';
import type { Product } from '../products/product.ts';
import { waitUntil } from '../system/wait.ts';
import { findStateDifference } from './compare-states.ts';
import { type DiskOn, DiskReader, isCutShort, SHARED_ENTRIES } from './disks/reader.ts';
import { observed, unknown } from './fact.ts';
import { findWrites, type HistoryComparison, notCompared } from './history.ts';
import { type Answering, askAboutVoters } from './inquire.ts';
import { compareWithKeptLog } from './kept-log.ts';
import { askServer, type Probes } from './observe.ts';
import { Rankings } from './rankings.ts';
import type { About, AnswerTo, NetworkFacts, Rebuild } from './situation/facts.ts';
import { findMember } from './situation/members.ts';
import type { StateDifference } from './verdicts.ts';
import { type ObservedHost, provenCluster } from './view.ts';

/** Longer than two failed elections of any product. */
const ELECTION_MS = 30_000;
/** Autopilot judges a server every 10 s. */
const SETTLE_MS = 30_000;
const LEADER_POLL_MS = 500;
const LEADER_ASK_MS = 3000;
/** A leader that deposes itself serves for a moment, so it has to be seen this often in one term. */
const LEADER_SIGHTINGS = 3;

/** The ways to look at the disk and the network of a host. None of them changes anything. */
export interface CostlyProbes<Server> extends Probes<Server> {
  readonly disks: DiskReader<ObservedHost<Server>>;
  readNetwork(server: Server, names: readonly string[]): Promise<NetworkFacts>;
  askOthersFrom(server: Server): Promise<AskOthers>;
}

type Disk<Server> = DiskOn<ObservedHost<Server>>;

export class ClusterAnswers<Server> extends Rankings<Disk<Server>> implements Partial<Answering> {
  private readonly reads = new Map<string, Promise<Disk<Server>>>();
  private readonly forcedLogs = new Map<string, Promise<Disk<Server> | InspectorError>>();

  constructor(
    private readonly hosts: readonly ObservedHost<Server>[],
    product: Product,
    private readonly probes: CostlyProbes<Server>,
  ) {
    super(product);
  }

  async disk({ host }: About<'disk'>): Promise<Disk<Server>> {
    const read = this.reads.get(host) ?? this.probes.disks.read(this.host(host));
    this.reads.set(host, read);
    this.disks.set(host, await read);
    return read;
  }

  override async history(about: About<'history'>): Promise<HistoryComparison> {
    const host = this.host(about.survivor);
    const served = provenCluster(host);
    const disk = await this.disk(about);
    const { reading } = disk;
    if (reading === null) return notCompared('its log cannot be read');
    const { disks } = this.probes;
    const compareFrom = async (own: Disk<Server>, index: number): Promise<HistoryComparison> => {
      const stopped = served === null ? this.diskOf(host.name) : null;
      // The log of a serving member is read after the disk, so that it has whatever that has received from it.
      const survivor = stopped !== null && !isCutShort(stopped, index) ? stopped : await disks.readLog(host, index);
      return this.compare(own, survivor, served?.list.commitIndex);
    };
    const compareAll = async (): Promise<HistoryComparison> => {
      const atEnd = await compareFrom(disk, reading.report.commitFloor - SHARED_ENTRIES);
      // Only the earlier entries show where two histories have parted.
      if (!atEnd.isForked) return atEnd;
      return compareFrom(isCutShort(disk, 0) ? await disks.readLog(disk.host, 0) : disk, 0);
    };
    const result = await resultOrError(compareAll());
    return result instanceof InspectorError ? notCompared(result.message) : result;
  }

  async aheadOfLog({ host }: About<'aheadOfLog'>): Promise<AnswerTo<'aheadOfLog'>> {
    const disk = await this.readForcedLog(host);
    if (disk instanceof InspectorError) return unknown(disk.message);
    return disk.reading === null ? unknown('its log cannot be read') : observed(disk.reading.mayBeAheadOfLog === true);
  }

  async cutCommands({ host }: About<'cutCommands'>): Promise<AnswerTo<'cutCommands'>> {
    const disk = await this.readForcedLog(host);
    return disk instanceof InspectorError ? null : (disk.reading?.cutCommands ?? null);
  }

  /** Reads the log of a member that may have been forced: its end, or all of it if new members would replay it. */
  private readForcedLog(host: string): Promise<Disk<Server> | InspectorError> {
    const read = async (): Promise<Disk<Server>> => {
      const disk = this.disks.get(host) ?? (await this.probes.disks.readLog(this.host(host), Infinity));
      const isReplayed = disk.evidence.report.snapshots.length === 0;
      return isReplayed && isCutShort(disk, 0) ? this.probes.disks.readLog(disk.host, 0) : disk;
    };
    const result = this.forcedLogs.get(host) ?? resultOrError(read());
    this.forcedLogs.set(host, result);
    return result;
  }

  async position({ host }: About<'position'>): Promise<AnswerTo<'position'>> {
    const list = provenCluster(await askServer(this.host(host).server, this.probes))?.list;
    return list === undefined
      ? unknown('it no longer serves')
      : observed({ commitIndex: list.commitIndex, term: list.term });
  }

  async states({ hosts }: About<'states'>): Promise<StateDifference> {
    const members = hosts.map((host) => this.host(host));
    const [served] = members.flatMap((host) => provenCluster(host) ?? []);
    if (served === undefined) return unknown('none of them serves');
    const opened = this.probes.open(members.map(({ server }) => server));
    return withConnection(opened, (cluster) => findStateDifference(cluster, served.list));
  }

  async leader({ hosts }: About<'leader'>): Promise<boolean> {
    const { probes } = this;
    const terms: (number | undefined)[] = [];
    const isSteady = async (): Promise<boolean> => {
      const answers = await Promise.all(hosts.map((host) => askServer(this.host(host).server, probes, LEADER_ASK_MS)));
      const term = answers.flatMap((answer) => provenCluster(answer) ?? [])[0]?.list.term;
      terms.push(term);
      return (
        term !== undefined && terms.slice(-LEADER_SIGHTINGS).filter((each) => each === term).length === LEADER_SIGHTINGS
      );
    };
    return (
      (await waitUntil(isSteady, { timeoutMs: ELECTION_MS, intervalMs: LEADER_POLL_MS, clock: probes.clock })) === true
    );
  }

  async stalled({ host: name }: About<'stalled'>): Promise<boolean> {
    const [{ probes }, host] = [this, this.host(name)];
    const isHealthy = async (): Promise<boolean> => {
      const list = provenCluster(await askServer(host.server, probes, LEADER_ASK_MS))?.list;
      return list !== undefined && findMember(list, host)?.healthy === true;
    };
    const wait = { timeoutMs: SETTLE_MS, intervalMs: LEADER_POLL_MS, clock: probes.clock };
    return (await waitUntil(isHealthy, wait)) !== true;
  }

  async unwritten({ host }: About<'unwritten'>): Promise<boolean> {
    const { evidence, reading, fault } = this.diskOf(host);
    const isOwn = await this.loadHousekeepingTest();
    if (reading === null || fault !== null) return false;
    let entries = 0;
    for (const record of reading.records()) {
      if (record.type === 'damage' || (record.kind === 'command' && !isOwn(record.data))) return false;
      entries += 1;
    }
    // A snapshot, whether taken or restored, stands for entries that the log lacks.
    return entries > 0 && entries === evidence.report.lastEntry.index;
  }

  async otherVoters({ host, voters }: About<'otherVoters'>): Promise<AnswerTo<'otherVoters'>> {
    const ask = await this.probes.askOthersFrom(this.host(host).server);
    return askAboutVoters(ask, this.diskOf(host), this.product, voters);
  }

  network({ host, names }: About<'network'>): Promise<AnswerTo<'network'>> {
    return this.probes.readNetwork(this.host(host).server, names);
  }

  /** The writes on a disk of the old cluster that a recovery up to this entry has not kept. */
  protected async findWritesAfter(host: string, kept: Rebuild['former']): Promise<HistoryComparison['unshared']> {
    const read = this.diskOf(host);
    const { from, doubt } = compareWithKeptLog(read.evidence, kept);
    const disk = isCutShort(read, from) ? await this.probes.disks.readLog(read.host, from) : read;
    const writes = findWrites(disk, from, await this.loadHousekeepingTest());
    const reason = disk.fault === null ? doubt : 'its data is damaged';
    return writes === null && reason !== null ? unknown(reason) : observed(writes);
  }

  protected host(name: string): ObservedHost<Server> {
    return this.hosts.find((host) => host.name === name) as ObservedHost<Server>;
  }
}
