import fs from 'node:fs';
import { observeCluster } from '../../../cluster/observe.ts';
import { CheckFailedError, PartialError } from '../../../errors.ts';
import { listData } from '../../../sites/data/listing.ts';
import { journalsOf, measureData, setDataAside, undoDataChange } from '../../../sites/data.ts';
import type { Host } from '../../../sites/host.ts';
import { placesBeside } from '../../../sites/record-places.ts';
import { Change, type OpenRecord } from '../../../operations/change/change.ts';
import type { Gate, Pass } from '../../../operations/change/gate.ts';
import { NO_RECORDS, readRecords, refuseLaterFormat } from '../../../operations/change/records.ts';
import type { MemberList } from '../../../live/member-list.ts';
import type { LiveCluster } from '../../../live/cluster.ts';
import type { EndpointState } from '../../../live/endpoint-state.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { showList } from '../../../model/measure-words.ts';
import type { RunReport, Situation } from '../../../model/run-report.ts';
import { waitUntil } from '../../../system/wait.ts';
import type { ClusterAccess } from '../../../sites/servers/access.ts';
import type { HostServer, ServerHints } from '../../../sites/servers/find-server.ts';
import { hostProbes } from '../../../operations/observe/probes.ts';
import { findServers } from '../../../sites/servers/usable-servers.ts';
import { startServers } from '../../../operations/restart/start-server.ts';
import { RunJournal } from '../../recover/run/journal.ts';
import type { RunOptions } from '../../recover/run/options.ts';
import { prepareRun } from '../../recover/run/run.ts';
import { undoRun } from '../../recover/run/undo.ts';
import { observeStopped, type StoppedServer } from '../../../operations/restart/stopped-servers.ts';
import type { Service } from '../../../sites/services/service.ts';
import type { MemberStatus } from '../stage/stage.ts';
import { type DrillChanges, type DrillJournal, readHostDrills } from './drill-journal.ts';
import { describeDrill, type MemberControl, releaseOwnCluster } from './own-cluster.ts';
import { type EarlierDrill, findEarlierDrill } from './recorded-drill.ts';
import { confirmOtherVoters, SIGN_OF_LIFE_MS } from '../../../live/confirm-voters.ts';
import { settleAll } from '../../../system/parallel.ts';
import { withConnection } from '../../../live/with-connection.ts';

const STATUS_MS = 2000;
const ASK_MS = 5000;
const START_MS = 180_000;

export type DrillHostOptions = Pick<
  RunOptions,
  | 'hosts'
  | 'names'
  | 'hints'
  | 'access'
  | 'tool'
  | 'keys'
  | 'rehearsal'
  | 'unsealCommand'
  | 'authorityKey'
  | 'onWait'
  | 'onWarning'
>;

/** An earlier drill has left its cluster in trouble, and must not put anything back. */
export class LeftToRecoveryError extends PartialError {
  constructor(reason: string) {
    super(
      `an earlier drill was interrupted, and ${reason}`,
      'Nothing was changed. Let recover run bring the cluster back',
    );
  }
}

/** Changes the hosts of a drill. Every change is in the journal before it is made, so it can always be taken back. */
export class DrillHosts implements MemberControl {
  readonly reach = 'hosts';
  private record: OpenRecord | null = null;

  private constructor(
    readonly options: DrillHostOptions,
    readonly journal: DrillJournal,
    private readonly change: Change,
    public servers: readonly HostServer[] = [],
  ) {}

  /** Locks the hosts and finds their servers. @throws {RefusedError} `hosts-locked`. */
  static async open(options: DrillHostOptions, journal: DrillJournal): Promise<DrillHosts> {
    const { onWait: progress, onWarning: warn } = options;
    const change = await Change.begin({
      command: 'drill run',
      kind: 'drill',
      hosts: options.hosts,
      lock: 'required',
      progress,
      warn,
    });
    const hosts = new DrillHosts(options, journal, change);
    try {
      await hosts.findServers();
    } catch (error) {
      await hosts.release();
      throw error;
    }
    return hosts;
  }

  get gate(): Gate {
    return this.change.gate;
  }

  /** Takes the cluster's key, and begins the record. @throws {RefusedError} `upgrade-running`, `change-running`. */
  async claim(runId: string, scenario: string, list: MemberList): Promise<void> {
    await this.change.claim(() => this.options.access.open(this.servers));
    const records = await readRecords(await placesBeside(this.servers));
    // Its recovery would be refused only after the majority has been taken away.
    refuseLaterFormat(records, 'recovery');
    this.change.heed(records);
    const record = this.change.record(records, describeDrill(runId, scenario, list, this.journal));
    this.record = record;
    // The clients do not wait for it. If this command has been overtaken, its next step finds that out.
    this.journal.onKeys = () => void record.write().catch(() => {});
  }

  async release(): Promise<void> {
    try {
      await this.record?.end(this.journal.unfinished() !== null);
    } finally {
      await this.change.release();
    }
  }

  server(name: string): HostServer {
    const found = this.servers.find(({ host }) => host.name === name);
    if (found === undefined) throw new Error(`${name} is not a host of the drill`);
    return found;
  }

  async live<T>(work: (cluster: LiveCluster) => Promise<T>): Promise<T> {
    return withConnection(this.options.access.open(this.servers), work);
  }

  service(name: string): Service {
    return this.server(name).service;
  }

  stopMember(name: string, pass: Pass, isKill: boolean): Promise<void | 'shut-down'> {
    this.journal.add({ event: 'stop', hosts: [name] });
    return isKill ? pass.kill() : pass.stop();
  }

  startMember(name: string): Promise<void> {
    return this.startMembers([name]);
  }

  ask(name: string): Promise<EndpointState> {
    return this.options.access.ask(this.server(name), STATUS_MS);
  }

  /** Each server is asked about itself, which needs no leader. */
  async statuses(): Promise<MemberStatus[]> {
    const states = await Promise.all(
      this.servers.map(async ({ host }) => ({ id: host.name, ...(await this.ask(host.name)) })),
    );
    const leader = states.find(({ state, isLeader }) => state === 'serving' && isLeader);
    return states.map(({ id, state, index }) => ({
      id,
      role: roleOf(state, id === leader?.id),
      leader: state === 'serving' ? (leader?.id ?? null) : null,
      term: null,
      commitIndex: index,
      appliedIndex: index,
    }));
  }

  private startMembers(names: readonly string[]): Promise<void> {
    const { access, unsealCommand, onWait: progress } = this.options;
    const servers = names.map((name) => this.server(name));
    return startServers(servers, { access, gate: this.gate, unsealCommand, progress, timeoutMs: START_MS });
  }

  /** Returns where the data is now. */
  async setAside(name: string, runId: string): Promise<string | null> {
    const { service, data } = this.server(name);
    if (await service.isRunning())
      throw new CheckFailedError(`something has started ${service.title} on ${name} again`, '');
    this.journal.add({ event: 'aside', hosts: [name] });
    return (await this.gate.overwrite(name, () => setDataAside(data, runId))).keptIn;
  }

  /** Recovers as `recover run` does. @throws {InspectorError} Unless the cluster ends at full strength. */
  async recover(runId: string, onEvent: RunOptions['onEvent']): Promise<RunReport> {
    this.journal.add({ event: 'recovering' });
    const report = await this.run(this.journal.caseDir(runId), ['recover'], onEvent);
    this.journal.add({ event: 'settled' });
    return report;
  }

  /** Asks the hosts which servers do not run. */
  observeStopped(): Promise<StoppedServer[]> {
    return observeStopped(this.servers.map(({ host, service }) => ({ name: host.name, service })));
  }

  isHealthy(): Promise<boolean> {
    return isHealthyOn(this.servers, this.options.access);
  }

  /** Waits until the cluster is healthy, after which nothing has to be taken back. @throws {PartialError} */
  async settle(): Promise<void> {
    if ((await waitUntil(() => this.isHealthy(), { timeoutMs: START_MS, intervalMs: 250 })) === null)
      throw new PartialError(`the servers run, but the cluster is not healthy after ${START_MS / 1000} s`, '');
    this.journal.add({ event: 'settled' });
  }

  /** Brings the original members back, on their original data. Returns where newer data was set aside. */
  async putBack(): Promise<string[]> {
    const changes = this.journal.changes();
    if (changes === null) return [];
    // The lock ends with a dropped connection, which may be why the drill has to be taken back.
    await this.gate.confirmLock();
    const keptIn = await this.restoreData();
    await this.startMembers(changes.hosts);
    await this.settle();
    return keptIn;
  }

  /**
   * Finishes what a drill has left that was killed. Anything may have happened since, so what the hosts show now decides:
   * a cluster that serves is never replaced by older data.
   * @throws {UsageError} If that drill ran on other hosts. @throws {LeftToRecoveryError}
   */
  async finishEarlier(tell: (line: string) => void): Promise<void> {
    const { journal, options } = this;
    const records = await readRecords(await placesBeside(this.servers));
    const { lines, hosts, isAdopted, obstacle } = findEarlierDrill(records, journal.events, options.hosts);
    const isHealthy = hosts !== null && (await this.isHealthy());
    // The record stays as it is, so that it goes on showing which change came later.
    if (obstacle !== null && !isHealthy) throw new LeftToRecoveryError(obstacle);
    journal.replace(lines);
    if (hosts === null) return;
    const recorded = records.found.drill;
    if (recorded !== undefined && recorded.id === journal.shared[0]?.runId) {
      const { id, intent, members, voters } = recorded;
      this.record = this.change.record(records, { id, intent, members, voters, journal: () => journal.shared });
    }
    const changes = journal.changes();
    if (changes !== null && isHealthy) journal.add({ event: 'settled' });
    else if (changes !== null) await this.bringBack(changes, isAdopted, tell);
    const problem = await releaseOwnCluster(this);
    if (problem !== null) throw new PartialError(`the keys of an earlier drill cannot be removed: ${problem}`, '');
    await this.record?.end(false, true);
    this.record = null;
    const isWhole = isHealthy || changes !== null;
    tell(`${isWhole ? 'The cluster is at full strength, and the' : 'The'} keys of the earlier drill are removed.`);
  }

  private async bringBack(changes: DrillChanges, isAdopted: boolean, tell: (line: string) => void): Promise<void> {
    const { runId, stopped, setAside, isPuttingBack } = changes;
    const caseDir = this.journal.caseDir(runId);
    const recovery = new RunJournal(caseDir);
    if (setAside.length === 0 || (recovery.all('done').length > 0 && !isPuttingBack))
      tell(`An earlier drill was interrupted. Starting ${showList(stopped)} ...`);
    else if (!isAdopted && !isPuttingBack && (await countServing(this.servers, this.options.access)) > 0) {
      tell('An earlier drill was interrupted, and its cluster serves again. Adding the missing members ...');
      await this.run(caseDir, ['healthy', 'start', 'replace']);
      return this.settle();
    } else {
      tell('An earlier drill was interrupted. Putting the original members back ...');
      // The undo of a recovery looks for later changes itself.
      if (recovery.lines.length === 0 && !isPuttingBack) await this.refuseNewData(setAside, caseDir);
      await this.restoreData();
    }
    // The survey proves that the hosts still hold one history, before their servers meet.
    await this.run(`${caseDir}.start`, ['healthy', 'start']);
    fs.rmSync(`${caseDir}.start`, { recursive: true, force: true });
    await this.settle();
  }

  /** If the recovery cannot be undone, nothing else is: an old member must never meet the rebuilt cluster. */
  private async restoreData(): Promise<string[]> {
    const { runId = '', setAside = [], isRecovering = false } = this.journal.changes() ?? {};
    if (setAside.length === 0) return [];
    const { hosts, hints, access } = this.options;
    this.journal.add({ event: 'putting-back' });
    const caseDir = this.journal.caseDir(runId);
    const undone = isRecovering ? (await undoRun({ caseDir, hosts, hints, access, within: this.change })).hosts : [];
    await this.findServers();
    const own = await settleAll(
      setAside.map(async (host) => {
        const server = this.server(host);
        const { service, data } = server;
        const { listsRunningData } = server.host.abilities;
        const isBack = listsRunningData && journalsOf(await listData(data), runId).undo?.state === 'done';
        const permit = listsRunningData
          ? ({ kind: 'idle', server, access } as const)
          : ({ kind: 'drill-fault' } as const);
        if (!isBack) await this.gate.stop({ name: host, service, permit });
        const { keptIn } = await this.gate.overwrite(host, () => undoDataChange(data, runId));
        return { host, keptIn: [keptIn ?? []].flat() };
      }),
    );
    return [...undone, ...own].flatMap(({ host, keptIn }) => keptIn.map((place) => `${host}:${place}`));
  }

  /** Data on a host that the drill has emptied was put there by someone else, unless the drill was killed halfway. */
  private async refuseNewData(names: readonly string[], caseDir: string): Promise<void> {
    const { runId = '' } = this.journal.changes() ?? {};
    for (const name of names) {
      const { data, service } = this.server(name);
      if (!(await service.isRunning())) await this.gate.overwrite(name, () => setDataAside(data, runId));
      if ((await measureData(data)).files > 0)
        throw new PartialError(`${name} has got new data since the drill in ${caseDir} set its old data aside`, '');
    }
  }

  private async run(
    caseDir: string,
    expected: readonly Situation[],
    onEvent?: RunOptions['onEvent'],
  ): Promise<RunReport> {
    const prepared = await prepareRun({ ...this.options, dataOnHosts: true, caseDir, onEvent, within: this.change });
    try {
      if (prepared.conflict !== null) throw prepared.conflict;
      const { situation, summary } = prepared.preview;
      // The survivor already serves before its rebuild has been verified.
      if (!expected.includes(situation) && !prepared.continuesRebuild)
        throw new CheckFailedError(`recover run found another situation than the drill expects: ${summary}`, '');
      const report = await prepared.execute();
      const { healthy, wanted } = report.voters;
      if (report.state !== 'done')
        throw new CheckFailedError(`recover run ended with ${healthy} of ${wanted} voters`, '');
      await this.findServers();
      return report;
    } finally {
      await prepared.release();
    }
  }

  /** A recovery and its undo change the settings. */
  private async findServers(): Promise<void> {
    this.servers = await findAllServers(this.options.hosts, this.options.hints);
  }
}

function roleOf(state: EndpointState['state'], isLeader: boolean): MemberStatus['role'] {
  if (state === 'serving') return isLeader ? 'leader' : 'follower';
  return state === 'no-leader' ? 'candidate' : null;
}

/** A drill needs every host. @throws {InspectorError} For the first one that cannot be used. */
export async function findAllServers(hosts: readonly Host[], hints: ServerHints): Promise<readonly HostServer[]> {
  const { servers, unusable } = await findServers(hosts, hints);
  if (unusable[0] !== undefined) throw unusable[0].error;
  return servers;
}

/** The members before a drill, with those marked as down that are not seen to work. */
export async function confirmMembers(servers: readonly HostServer[], access: ClusterAccess, mayWrite: boolean) {
  return withConnection(access.open(servers), async (cluster) => {
    const list = await cluster.memberList({ timeoutMs: 2 * ASK_MS });
    return confirmOtherVoters(cluster, list, list.leader, { timeoutMs: SIGN_OF_LIFE_MS, mayWrite });
  });
}

async function countServing(servers: readonly HostServer[], access: ClusterAccess): Promise<number> {
  const { hosts } = await observeCluster(servers, hostProbes(access), { depth: 'identity' });
  return hosts.filter(({ state }) => state?.state === 'serving').length;
}

/** Whether every host has a healthy voter of one cluster. */
async function isHealthyOn(servers: readonly HostServer[], access: ClusterAccess): Promise<boolean> {
  if ((await countServing(servers, access)) < servers.length) return false;
  const asked = withConnection(access.open(servers), (cluster) => cluster.memberList({ timeoutMs: 2 * ASK_MS }));
  const list = await unlessFailed(asked);
  const voters = list?.members.filter(({ role, healthy }) => role === 'voter' && healthy) ?? [];
  return list?.leader != null && voters.length === servers.length && voters.length === list.members.length;
}

/**
 * Finds a drill that is running or was interrupted, for a preview. One that is known only from the record does not count
 * if its cluster is healthy.
 * @param servers Empty if a host cannot be used.
 * @throws {UsageError} If it ran on other hosts.
 */
export async function findUnfinishedDrill(
  history: string,
  servers: readonly HostServer[],
  { hosts, access }: Pick<DrillHostOptions, 'hosts' | 'access'>,
): Promise<Pick<EarlierDrill, 'hosts' | 'obstacle'>> {
  const records = servers.length === 0 ? NO_RECORDS : await readRecords(await placesBeside(servers));
  const earlier = findEarlierDrill(records, readHostDrills(history), hosts);
  const isAsked = servers.length > 0 && earlier.hosts !== null && (earlier.isAdopted || earlier.obstacle !== null);
  if (!isAsked || !(await isHealthyOn(servers, access))) return earlier;
  return { hosts: earlier.isAdopted ? null : earlier.hosts, obstacle: null };
}
