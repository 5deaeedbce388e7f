// Each seed enables a random half of the fault classes. Its last digit can select a special run: 5 has members of
// another cluster with the same id, 6 has one fault at a time, 7 adds a learner with another state machine, and 9 cuts
// the power and then recovers or restores the cluster.
//
// When you change the simulator:
// - Draw all randomness from `Prng.split(label)`, so that a new fault does not shift the draws of another.
// - Name every fault and inject it through `Faults`, so that the shrinker can disable it.
// - Call `SimProcess.enter` first in every I/O interface, so that a dead process has no effect.
// - Ask `Cluster.mayLose` before losing a disk. The few seeds that ignore it may stop for good, but not answer wrongly.
// - Roll back only a follower's disk, and never its term or vote, because no protocol notices a lost vote.
// - Do not weaken a checker to make a run pass.
//
// The invariants that every run checks, mostly in test/sim/checkers. Tests and comments cite them by number. § refers
// to the extended Raft paper, and T to Ongaro's thesis.
//
// I1  At most one leader in a term; at most one vote of a member in a term, over all restarts (§5.2)
// I2  A leader never changes or removes entries of its own log (§5.3)
// I3  Equal index and term mean equal logs up to there (§5.3)
// I4  A new leader holds every entry committed in earlier terms (§5.4)
// I5  All members apply the same entry at an index, with the same result and state (§5.4.3)
// I6  An index is committed only when its entry is of the leader's term and on the disks of a quorum (§5.4.2)
// I7  Snapshot, applied, commit and last index keep their order; none of them, nor term and vote, goes back
// I8  A follower never commits beyond what this leader has compared with it
// I9  Nothing at or below the commit, applied or snapshot index is cut off
// I10 An acknowledged write survives the loss of any minority of disks, a power cut, and any fault of the network
// I11 A message never claims more than its sender's disk holds
// I12 One membership change at a time, by one voter, and none before the leader committed in its own term (T 4.1)
// I13 The configuration in force is the newest in the log, else that of the snapshot
// I14 A request of a client session takes effect once (T 6.3)
// I15 A linearizable read sees every write acknowledged before it began (T 6.4)
// I16 Reads of one client with its token never go back
// I17 A message of another cluster, generation or addressee changes nothing
// I18 A learner or stranger is never counted, and never campaigns
// I19 A snapshot at an index holds exactly the state of that index
// I20 The log is trimmed only up to what a durable, verified snapshot covers
// I21 After a failed commit to the disk the member promises nothing more
// I22 Within 10 s after all faults end there is one stable leader, all members agree, and every call is answered
// I23 The feature level never falls, rises only once every member knows it, and nothing is written ahead of it
// I24 Queues and bytes in flight stay within their limits
import { setImmediate } from 'node:timers/promises';
import { type Configuration, NEWEST_FEATURE_LEVEL } from '../../src/engine/raft/core/configuration.ts';
import { FAST } from '../../src/engine/raft/core/settings.ts';
import type { Role } from '../../src/engine/raft/core/state.ts';
import { crc32c } from '../../src/engine/system/crc32c.ts';
import { Calls } from './calls.ts';
import { ClientChecks } from './checkers/client-checks.ts';
import { Client } from './client.ts';
import { Cluster } from './cluster.ts';
import { Counters } from './counters.ts';
import { Drills } from './drills.ts';
import { Faults, type FaultClass } from './faults.ts';
import { forbidTheRealWorld } from './guard.ts';
import { compareMembers } from './final-state.ts';
import { startOtherFounders, startOtherMachine } from './guests.ts';
import type { Host } from './host.ts';
import { HistoryRecorder } from './history-recorder.ts';
import { votersOf } from './log-copy.ts';
import { Recovery } from './liveness.ts';
import { checkLogOrder } from './log-order-check.ts';
import { cutMinorityOff } from './minority.ts';
import { Moments } from './moments.ts';
import { Nemesis } from './nemesis.ts';
import { Operator } from './operator.ts';
import { drawPlan, type Plan } from './plan.ts';
import { Prng } from './prng.ts';
import { OLD_FEATURE_LEVEL, upgradeUnderLoad } from './rolling-upgrade.ts';
import { checkBySearch } from '../../src/engine/workflows/histories/search-check.ts';
import { shippedClient, timingOf } from './shipped-client.ts';
import { Trace } from './trace.ts';
import { Watcher } from './watcher.ts';
import type { SimulationOptions, SimulationResult } from './simulation-options.ts';
import { World } from './world.ts';

/** Events carried out before the run looks whether anything went wrong. */
const MAX_EVENTS = 600_000;
const CLUSTER_ID = 'sim';

/** One run of one seed: builds the world, lets it go wrong, heals it, and looks at what is left. */
export class Simulation {
  private readonly world: World;
  private readonly counters = new Counters();
  private readonly cluster: Cluster;
  private readonly calls: Calls;
  private readonly checks: ClientChecks;
  private readonly history: HistoryRecorder;
  private readonly plan: Plan;
  private readonly prng: Prng;
  private readonly nemesis: Nemesis;
  private readonly operator: Operator;
  private readonly moments: Moments;
  /** Only in a calm run. */
  private readonly drills: Drills | null;
  private readonly clients: Client[] = [];
  private hosts = 0;
  private processes = 0;
  private isHealed = false;

  constructor(private readonly options: SimulationOptions) {
    this.prng = Prng.fromSeed(options.seed);
    this.plan = { ...drawPlan(this.prng.split('plan'), options.seed), ...options.plan };
    const classes = new Set<FaultClass>(this.plan.faults);
    const faults = new Faults(this.prng.split('faults'), classes, options.keep ?? null, this.counters);
    this.world = new World(this.prng.split('world'), faults, this.counters, new Trace(options.keepLines ?? 0));
    const { snapshotEntries, snapshotIncrements, compactionMargin } = this.plan;
    const { past } = options;
    this.hosts = past?.idsAfter ?? 0;
    this.cluster = new Cluster(
      this.world,
      {
        clusterId: CLUSTER_ID,
        generation: past?.generation ?? 1,
        machine: 'kv',
        writesAhead: this.plan.writesAhead,
        settings: { ...FAST, ...this.plan.limits },
        snapshotEntries,
        snapshotIncrements,
        compactionMargin,
        snapshotBandwidth: this.plan.isBulky ? 0.15 : 1,
      },
      (host) => this.scheduleRestart(host),
      past ?? null,
    );
    this.calls = new Calls(this.cluster);
    this.checks = new ClientChecks(this.cluster.truth, this.cluster.model, this.counters);
    const voters = Array.from({ length: this.plan.voters }, (_, at) => `n${at + 1}`);
    this.history = new HistoryRecorder({
      v: 1,
      t: 'header',
      model: 'kv',
      seed: options.seed,
      nodes: voters,
      unit: 'ns',
      version: '0.1.0',
    });
    this.nemesis = new Nemesis(this.cluster, this.plan, this.prng.split('nemesis'), this.history);
    this.moments = new Moments(this.cluster, this.plan);
    this.drills = this.plan.isCalm ? new Drills(this.cluster, this.calls, this.prng.split('drills')) : null;
    this.operator = new Operator(
      this.cluster,
      this.calls,
      this.prng.split('operator'),
      {
        hasChurn: classes.has('churn'),
        hasTransfers: classes.has('transfer'),
        votersWanted: this.plan.voters,
        addsOften: this.plan.isBulky,
      },
      () => this.newHost(),
    );
  }

  async run(): Promise<SimulationResult> {
    const { world } = this;
    await setImmediate(); // the process gets a turn between runs, and every run begins within a microtask
    crc32c(new Uint8Array(2 ** 20)); // loads its native part, which no run may do
    // Refusals are errors with a stack, thousands of them; a replay, which keeps lines, shows the stacks.
    const stackDepth = Error.stackTraceLimit;
    if ((this.options.keepLines ?? 0) === 0) Error.stackTraceLimit = 0;
    const allow = forbidTheRealWorld((error) => world.violate('determinism', 'run', error.stack ?? error.message));
    try {
      await this.setUp();
      await this.phaseOne();
      if (this.options.stopAtUs === undefined) await this.afterTrouble();
    } finally {
      allow();
      Error.stackTraceLimit = stackDepth;
      for (const { hosts } of [this.cluster, ...(this.cluster.guests === null ? [] : [this.cluster.guests])])
        for (const host of hosts.values()) host.process?.kill('end of run');
    }
    return {
      seed: this.options.seed,
      plan: this.plan,
      events: world.events,
      virtualUs: world.nowUs,
      traceHash: world.trace.digest(),
      violations: world.violations,
      counters: this.counters.toRecord(),
      fired: world.faults.fired,
      history: this.history,
      lines: world.trace.lines,
      cluster: this.cluster,
    };
  }

  private async setUp(): Promise<void> {
    const { past } = this.options;
    if (past !== undefined)
      await past.begin(this.cluster, {
        prng: this.prng.split('past'),
        prepare: (host) => this.prepare(host),
        settle: async (promise) => this.settle(promise),
      });
    const ids = Array.from({ length: past === undefined ? this.plan.voters : 0 }, () => this.nextId());
    const configuration: Configuration = {
      members: ids.map((id) => ({ id, name: id, address: `${id}:7000`, role: 'voter' })),
      tombstones: [],
      changes: [],
      ...(this.plan.beginsOld ? {} : { featureLevel: NEWEST_FEATURE_LEVEL }),
    };
    if (past === undefined) this.cluster.truth.begin(configuration);
    for (const id of ids) await this.setUpHost(this.cluster.addHost(id), configuration);
    if (this.plan.beginsOld) for (const id of ids) this.cluster.truth.member(id).maxFeatureLevel = OLD_FEATURE_LEVEL;
    await this.settle(this.startStrangers(configuration));
    this.world.faults.isSuspended = false;
    for (const host of this.cluster.hosts.values()) host.boot();
    for (let at = 0; at < this.plan.clients; at += 1) {
      const name = `c${at + 1}`;
      const chance = this.prng.split(`shipped ${name}`);
      const isShipped = chance.chance(0.25);
      const timing = timingOf(this.world, chance);
      const shipped = isShipped
        ? shippedClient(this.cluster, name, timing, chance.split('sessions').chance(0.6))
        : null;
      const watched = `${this.keyPrefix}${chance.chance(0.5) ? '' : chance.between(0, this.plan.keys)}`;
      const options = {
        keyPrefix: this.keyPrefix,
        generation: past?.generation ?? 1,
        keys: this.plan.keys,
        meanThinkUs: this.plan.meanThinkUs * (this.plan.isBulky ? 2 : 1),
        valueBytes: this.plan.isBulky ? 250_000 : 0,
        shipped,
        watcher: shipped === null ? null : new Watcher(name, this.cluster, shipped, timing, watched),
      };
      this.clients.push(
        new Client(
          name,
          this.cluster,
          this.calls,
          this.history,
          this.checks,
          this.prng.split(`client ${name}`),
          options,
          () => (this.processes += 1),
        ),
      );
    }
    for (const client of this.clients) client.start();
    this.operator.start();
    upgradeUnderLoad(this.cluster, this.calls, this.prng.split('upgrade'));
    this.nemesis.start();
    this.drills?.start();
    this.watchQuorum(true);
    for (let at = 0; at < this.plan.learners; at += 1)
      this.world.after(200_000 * (at + 1), null, () => this.addLearner());
  }

  private async startStrangers(founding: Configuration): Promise<void> {
    const prng = this.prng.split('strangers');
    if (this.plan.strangers === 'other-founders') await startOtherFounders(this.cluster, founding, prng);
    if (this.plan.strangers === 'other-machine') this.operator.misfit = await startOtherMachine(this.cluster, prng);
  }

  private async setUpHost(host: Host, configuration: Configuration | null): Promise<void> {
    this.prepare(host);
    await this.settle(host.initialise(configuration));
  }

  private prepare(host: Host): void {
    this.options.prepare?.(host);
    host.onRole = (changed, role, term) => this.changedRole(changed, role, term);
    host.onReceiving = () => this.moments.receivesSnapshot();
  }

  private get keyPrefix(): string {
    return this.options.past === undefined ? 'k' : 'r';
  }

  private async settle(promise: Promise<void>): Promise<void> {
    let isDone = false;
    promise.then(
      () => (isDone = true),
      (error: unknown) =>
        this.world.violate('set-up', 'run', error instanceof Error ? (error.stack ?? error.message) : String(error)),
    );
    // A machine is set up before it counts: other things go on meanwhile only where the run waits anyway.
    await this.drain();
    while (!isDone && this.world.violations.length === 0 && this.world.next(Number.POSITIVE_INFINITY))
      await this.drain();
  }

  private addLearner(): void {
    if (!this.isHealed) this.operator.addLearner();
  }

  /** A machine that joins: started as soon as its identity is written. */
  private newHost(): Host {
    const host = this.cluster.addHost(this.nextId());
    this.prepare(host);
    host.initialise(null).then(
      () => host.boot(),
      () => host.retire('could not be set up'),
    );
    return host;
  }

  private nextId(): string {
    this.hosts += 1;
    return `n${this.hosts}`;
  }

  private scheduleRestart(host: Host): void {
    if (host.hasOldImage) return host.retire('pulled');
    const delay = this.isHealed ? this.prng.between(0, 500_000) : Math.round(5_000_000 * this.prng.unit() ** 3);
    this.world.after(delay, null, () => host.boot());
  }

  /**
   * Nobody may ever count the vote of a disk that went back in time: at the first sign of an election it is taken out.
   */
  private pullOldImages(): void {
    for (const host of this.cluster.hosts.values()) {
      if (!host.hasOldImage || host.status === 'gone') continue;
      this.world.after(0, null, () => host.retire('pulled before an election'));
    }
  }

  private changedRole(host: Host, role: Role, term: number): void {
    if (role === 'candidate' || role === 'pre-candidate') this.pullOldImages();
    this.moments.changedRole(host, role, term);
    this.drills?.changedRole(host, role);
  }

  /** Looks now and then whether a quorum of the members in force runs. */
  private watchQuorum(wasThere: boolean): void {
    this.world.after(100_000, null, () => {
      const { cluster } = this;
      const voters = votersOf(cluster.configuration());
      const isThere = voters.filter((id) => cluster.hosts.get(id)?.node != null).length > voters.length / 2;
      if (isThere && !wasThere) this.counters.hit('quorum-lost-and-regained');
      if (!this.isHealed) this.watchQuorum(isThere);
    });
  }

  private async phaseOne(): Promise<void> {
    await this.runUntil(
      Math.min(this.world.nowUs + this.plan.troubleUs, this.options.stopAtUs ?? Number.POSITIVE_INFINITY),
      () => false,
    );
  }

  private async afterTrouble(): Promise<void> {
    const { world } = this;
    if (this.plan.endsInQuorumLoss) for (const host of this.cluster.running()) host.kill('the end of all power');
    else if (world.violations.length === 0 && this.isStuckByDesign())
      this.counters.hit('run-without-quorum-of-whole-disks');
    else if (world.violations.length === 0) await this.phaseTwo();
    if (world.violations.length === 0) this.phaseThree();
  }

  private isStuckByDesign(): boolean {
    const { past } = this.options;
    // Until a recovered member has committed, the old configuration counts in the truth, and none of its members ever
    // comes.
    if (past !== undefined && this.cluster.truth.commitIndex === Math.min(past.upTo, past.cluster.truth.commitIndex))
      return false;
    return !this.operator.hasWholeQuorum();
  }

  private async phaseTwo(): Promise<void> {
    const { world, cluster } = this;
    this.isHealed = true;
    this.nemesis.stop();
    this.drills?.stop();
    world.faults.heal();
    cluster.network.heal();
    this.operator.stop();
    for (const client of this.clients) client.stop();
    for (const host of cluster.hosts.values()) {
      host.process?.resume();
      host.setClockRate(1);
      if (host.status === 'down') world.after(this.prng.between(0, 500_000), null, () => host.boot());
    }
    this.counters.hit('run-healed');
    world.note('run', 'healed', 0, 0);
    const recovery = new Recovery(
      cluster,
      this.clients,
      () => this.operator.isIdle,
      FAST.electionMaxTicks * 10,
      cutMinorityOff(this.cluster, this.prng.split('minority'), this.counters),
    );
    await this.runUntil(Number.POSITIVE_INFINITY, () => recovery.isOver);
    if (world.violations.length === 0) {
      const names = Array.from({ length: this.plan.keys }, (_, at) => `${this.keyPrefix}${at}`);
      compareMembers(cluster, recovery.members(), names);
    }
  }

  /**
   * Whatever the cluster came to: what was acknowledged is there, and the history is one that a single copy could have
   * given.
   */
  private phaseThree(): void {
    const { truth } = this.cluster;
    this.checks.finish();
    for (const [id, places] of [...truth.effects].sort(([, a], [, b]) => (a[0] ?? 0) - (b[0] ?? 0))) {
      for (const index of places) this.history.add({ t: 'applied', index, id });
    }
    const byLog = checkLogOrder(this.history);
    const bySearch = checkBySearch(this.history).map(({ message }) => message);
    for (const complaint of byLog) truth.violate('history-by-log', 'cluster', complaint);
    for (const complaint of bySearch) truth.violate('history-by-search', 'cluster', complaint);
  }

  private async runUntil(untilUs: number, isOver: () => boolean): Promise<void> {
    const { world } = this;
    const maxEvents = this.options.maxEvents ?? MAX_EVENTS;
    while (world.violations.length === 0 && !isOver() && world.events < maxEvents && world.next(untilUs))
      await this.drain();
  }

  /** A tick asked for within a microtask comes when no microtask is left, and costs no turn of the event loop. */
  private drain(): Promise<void> {
    return new Promise<void>((resolve) => process.nextTick(resolve));
  }
}

export async function runSeed(options: SimulationOptions): Promise<SimulationResult> {
  return new Simulation(options).run();
}
