import { type Founders, NO_FOUNDERS } from '../../src/engine/raft/adapters/grpc/peer-match.ts';
import { type Configuration, FEATURE_LEVELS } from '../../src/engine/raft/core/configuration.ts';
import type { Settings } from '../../src/engine/raft/core/settings.ts';
import type { Role, RaftState } from '../../src/engine/raft/core/state.ts';
import { CONFIG } from '../../src/engine/raft/machines/config/config-program.ts';
import { KV } from '../../src/engine/raft/machines/kv/kv-program.ts';
import { TableMachine } from '../../src/engine/raft/machines/table/table-machine.ts';
import { decodeKvAnswer, encodeKvQuery } from '../../src/engine/raft/native/kv-messages.ts';
import { SNAPSHOT_DIRECTORY } from '../../src/engine/raft/native/layout.ts';
import { SNAPSHOT_SUFFIX } from '../../src/engine/raft/native/snapshot-layout.ts';
import { foundersDigest } from '../../src/engine/raft/node/environment.ts';
import { openLineage } from '../../src/engine/raft/node/lineage.ts';
import type { KvStore } from '../../src/engine/raft/ports/kv-store.ts';
import { DiskRolledBackError, StorageDamagedError, StorageFailedError } from '../../src/engine/raft/ports/damage.ts';
import type { Identity } from '../../src/engine/raft/ports/storage.ts';
import type { NodeObserver, NodeOptions, NodePorts } from '../../src/engine/raft/runtime/contract.ts';
import { RaftNode } from '../../src/engine/raft/runtime/node.ts';
import { initialise } from '../../src/engine/raft/storage/bootstrap.ts';
import { LogStorage } from '../../src/engine/raft/storage/log-storage.ts';
import { SnapshotFileStore } from '../../src/engine/raft/storage/snapshot-files.ts';
import type { CheckBoard } from './check-board.ts';
import { SimDisk } from './disk.ts';
import { Doorway } from './doorway.ts';
import type { MemberTruth } from './ground-truth.ts';
import { KvEnvironment } from './kv.ts';
import { LogDirectory, type LogImage } from './log-directory.ts';
import type { Network } from './network.ts';
import { ObservedFiles, ObservedMachine } from './observed-ports.ts';
import type { Prng } from './prng.ts';
import { MAX_SIM_SESSIONS } from './session-model.ts';
import { SimProcess, type CrashPoint } from './sim-process.ts';
import { isSimulated } from './simulated-fault.ts';
import { StepCounts } from './step-counts.ts';
import type { World } from './world.ts';

/** What is the same for every member of a run. */
export interface HostSettings {
  readonly clusterId: string;
  readonly generation: number;
  readonly machine: 'kv' | 'config';
  readonly writesAhead: boolean;
  readonly settings: Settings;
  readonly snapshotEntries: number;
  readonly snapshotIncrements: number;
  readonly compactionMargin: number;
  /** Below 1: snapshots travel more slowly than links allow. */
  readonly snapshotBandwidth: number;
}

/** An old state of a whole disk. */
export interface DiskImage {
  readonly term: number;
  readonly vote: string;
  readonly last: number;
  readonly raft: LogImage;
  readonly state: ReturnType<KvEnvironment['image']>;
  readonly files: ReturnType<SimDisk['image']>;
}

/** `gone`: it never runs again. */
export type HostStatus = 'down' | 'running' | 'gone';

const EPOCH_MS = 1_750_000_000_000;

/** One machine with one member: its disks and clocks outlive its processes. */
export class Host {
  status: HostStatus = 'down';
  process: SimProcess | null = null;
  node: RaftNode | null = null;
  machine: TableMachine | null = null;
  doorway: Doorway | null = null;
  private founders: Founders = NO_FOUNDERS;
  lives = 0;
  /** Identity and first records are written: only then can it be started. */
  private isSetUp = false;
  readonly address: string;
  /** Damage was put on its disk: it may find that and stop. */
  isDamaged = false;
  /** An old image is on its disk: it must be pulled before anybody could count its vote. */
  hasOldImage = false;
  isWritingSnapshot = 0;
  lastImage: DiskImage | null = null;
  private appliesAgainUs = 0;
  readonly raft: LogDirectory;
  readonly state: KvEnvironment;
  readonly disk: SimDisk;
  private readonly prng: Prng;
  private readonly counts: StepCounts;
  private clock = { rate: 1, sinceUs: 0, baseMs: 0, wallOffsetMs: 0 };

  constructor(
    readonly world: World,
    readonly id: string,
    readonly truth: MemberTruth,
    private readonly board: CheckBoard,
    private readonly network: Network,
    private readonly common: HostSettings,
    /** A process ended; `needsRestart` false when the member must not come back. */
    private readonly onDeath: (host: Host, needsRestart: boolean) => void,
    readonly addedUs = world.nowUs,
  ) {
    this.address = `${id}:7000`;
    this.prng = world.prng.split(`host ${id}`);
    this.counts = new StepCounts(world.counters, (probability) => this.crashSoonPerhaps(probability));
    this.raft = new LogDirectory(world, id, (operations) => board.stored(truth, operations));
    this.state = new KvEnvironment(world, id, 'state', () => undefined);
    this.raft.disk.onSyncing = () => this.crashSoonPerhaps(this.raft.store.isCommitting ? 0.1 : 0.003);
    this.raft.store.onFailure = (process) => {
      if (process === this.process) truth.hasFailedCommit = true;
    };
    this.disk = new SimDisk(world, id);
    if (world.faults.isOn('clock-rate') && world.faults.fires('clock-rate', world.faults.stream(`${id}/clock`), 0.4))
      this.setClockRate(2 ** (2 * this.prng.unit() - 1));
    this.clock.baseMs = this.prng.between(0, 1_000_000);
  }

  /** Writes identity and first configuration; null for a member that joins. Nothing goes wrong meanwhile. */
  async initialise(configuration: Configuration | null): Promise<void> {
    const process = new SimProcess(this.world, this.id, this, this.prng.split('init'), null, () => undefined);
    await initialise(this.raft.store.open(process), this.identity, configuration);
    if (configuration !== null) this.founders = { digest: foundersDigest(configuration), isNoted: true };
    this.isSetUp = true;
  }

  private get identity(): Identity {
    const { clusterId, generation, machine } = this.common;
    return { clusterId, generation, memberId: this.id, name: this.id, machine };
  }

  /** It was set up, and its disk holds all that was written to it. */
  get isWhole(): boolean {
    return this.isSetUp && this.status !== 'gone' && !this.isDamaged && !this.hasOldImage && !this.truth.isLost;
  }

  /** Takes over what another machine's disks held; it can be started from then on. */
  adopt(image: Pick<DiskImage, 'raft' | 'state' | 'files'>): void {
    this.raft.restore(image.raft);
    this.state.restore(image.state);
    this.disk.restore(image.files);
    this.truth.disk.reload(this.raft.rows());
    this.isSetUp = true;
  }

  boot(): void {
    if (this.status !== 'down' || !this.isSetUp) return;
    this.status = 'running';
    this.lives += 1;
    const process = new SimProcess(
      this.world,
      this.id,
      this,
      this.prng.split(`life ${this.lives}`),
      this.drawCrash(),
      (dead, reason) => this.died(dead, reason),
    );
    this.process = process;
    this.truth.process = process;
    this.world.note(this.id, 'boot', this.lives, 0);
    this.board.booted(this.truth);
    this.counts.booted();
    this.start(process).catch((error: unknown) =>
      process.kill(error instanceof Error ? error : new Error(String(error))),
    );
  }

  /** Follows `openNode` of the shipped member. */
  private async start(process: SimProcess): Promise<void> {
    const fatal = (error: Error): void => process.fatal(error);
    const log = await this.raft.open(process);
    const drawn = Array.from({ length: 4 }, () => process.nextU32().toString(16).padStart(8, '0')).join('');
    const lineage = await openLineage(log, { write: () => undefined }, fatal, drawn);
    if (!process.isAlive) return;
    this.board.opened(this.truth);
    this.doorway = new Doorway(this.identity, this.founders, lineage);
    const program = this.common.machine === 'kv' ? KV : CONFIG;
    this.machine = new TableMachine(program, this.state.open(process), { maxSessions: MAX_SIM_SESSIONS });
    const ports = this.ports(process, log, this.machine);
    const node = await RaftNode.start(ports, this.options(), this.observer(process));
    if (!process.isAlive) return;
    this.node = node;
    if (!this.common.writesAhead) return;
    log.writeAhead({
      clock: process,
      rng: process,
      isAllowed: () => node.status().featureLevel >= FEATURE_LEVELS.writeAhead,
      failed: fatal,
      unavailable: (error) => (isSimulated(error) ? this.world.counters.hit('wal-unavailable') : fatal(error as Error)),
    });
  }

  kill(reason: string): void {
    this.process?.kill(reason);
  }

  /** Never to run again: broken, wiped, or taken out. */
  retire(reason: string): void {
    this.kill(reason);
    this.status = 'gone';
  }

  image(): DiskImage {
    const { hardState, log } = this.truth.disk;
    return {
      term: hardState.term,
      vote: hardState.vote,
      last: log.last,
      raft: this.raft.image(),
      state: this.state.image(),
      files: this.disk.image(),
    };
  }

  /** The disk takes that long for what it is given next, or the state machine does. */
  hang(what: 'storing' | 'applying', forUs: number): void {
    if (what === 'storing') this.raft.hang(forUs);
    else this.appliesAgainUs = this.world.nowUs + forUs;
  }

  /** The machine is down and comes back with what its disk held then. */
  rollBack(image: DiskImage): void {
    this.truth.lose();
    this.forget(image);
    this.hasOldImage = true;
  }

  /** The same where nobody has counted on what is gone: the member is as good as before. */
  forget(image: DiskImage): void {
    this.raft.restore(image.raft);
    this.state.restore(image.state);
    this.disk.restore(image.files);
    this.truth.disk.reload(this.raft.rows());
  }

  wipe(): void {
    this.truth.lose();
    this.raft.wipe();
    this.state.wipe();
    this.disk.wipe();
  }

  nowMs(): number {
    return this.clock.baseMs + ((this.world.nowUs - this.clock.sinceUs) / 1000) * this.clock.rate;
  }

  wallClockMs(): number {
    return EPOCH_MS + Math.floor(this.world.nowUs / 1000) + this.clock.wallOffsetMs;
  }

  toUs(ms: number): number {
    return (ms * 1000) / this.clock.rate;
  }

  setClockRate(rate: number): void {
    this.clock = { ...this.clock, baseMs: this.nowMs(), sinceUs: this.world.nowUs, rate };
  }

  jumpWallClock(byMs: number): void {
    this.clock = { ...this.clock, wallOffsetMs: this.clock.wallOffsetMs + byMs };
  }

  /** What the member's own state machine has under a key now. */
  read(key: string): string | null {
    const answer = decodeKvAnswer(
      this.machine?.query(encodeKvQuery({ kind: 'get', key: new Uint8Array(Buffer.from(key, 'latin1')) })) ??
        new Uint8Array(0),
    );
    return answer.kind === 'value' && answer.found !== null ? Buffer.from(answer.found.value).toString('latin1') : null;
  }

  snapshotSize(snapshotId: string): number | null {
    return this.disk.durableSize(`${SNAPSHOT_DIRECTORY}/${snapshotId}${SNAPSHOT_SUFFIX}`);
  }

  private options(): NodeOptions {
    return {
      settings: this.common.settings,
      version: '0.0.0-sim',
      maxFeatureLevel: this.truth.maxFeatureLevel,
      snapshotIncrements: this.common.snapshotIncrements,
      snapshotEntries: this.common.snapshotEntries,
      snapshotBytes: 64 * 1024 * 1024,
      compactionMargin: this.common.compactionMargin,
      maxCommandBytes: 1024 * 1024,
    };
  }

  private ports(process: SimProcess, log: KvStore, machine: TableMachine): NodePorts {
    const ifAlive = (run: () => void): void => {
      if (process.isAlive) run();
    };
    return {
      clock: process,
      rng: process,
      proc: process,
      storage: new LogStorage(log),
      snapshots: new ObservedFiles(new SnapshotFileStore(this.disk.open(process)), {
        writing: (change) => ifAlive(() => this.writingSnapshot(change)),
        wroteIncrement: (manifest) => ifAlive(() => this.board.levels.wroteIncrement(this.truth, manifest)),
        receiving: () =>
          ifAlive(() => {
            this.crashSoonPerhaps(0.04);
            this.onReceiving();
          }),
      }),
      machine: new ObservedMachine(machine, {
        opened: (index) => ifAlive(() => this.board.applies.startsAt(this.truth, index)),
        hanging: () => {
          const forUs = this.appliesAgainUs - this.world.nowUs;
          return forUs > 0 ? process.waitFor(forUs, () => undefined) : null;
        },
        stateAt: (index, hash) => ifAlive(() => this.board.applies.stateAt(this.truth, index, hash)),
        answeredFromState: () => this.world.counters.hit('repeat-found-before-the-log'),
        viewed: (index, hash) => ifAlive(() => this.board.applies.snapshotAt(this.truth, index, hash)),
        restored: (index, hash) =>
          ifAlive(() => {
            this.board.applies.startsAt(this.truth, index);
            this.truth.restoredAt = index;
            this.board.applies.snapshotAt(this.truth, index, hash);
          }),
      }),
      transport: this.network.transport(this.id, process),
    };
  }

  /** Code of a dead process may run on for a moment: it is not listened to. */
  private observer(process: SimProcess): NodeObserver {
    return {
      stepped: (before, input, after, ready) => {
        if (!process.isAlive) return;
        this.counts.stepped(this.truth, before, input, after, ready);
        this.board.stepped(this.truth, before, input, after, ready);
        if (before.role !== after.role) this.changedRole(after);
      },
      applied: (entry, result) => {
        if (process.isAlive) this.board.applied(this.truth, entry, result);
      },
      chainBroken: (problem) => {
        if (this.isDamaged) this.world.counters.hit('increment-chain-broken');
        else this.world.violate('damage', this.id, `found a broken chain on a disk that was never damaged: ${problem}`);
      },
      refused: () => {
        if (process.isAlive) this.truth.refusals += 1;
      },
    };
  }

  /** Set by whoever must react within the step. */
  onRole: (host: Host, role: Role, term: number) => void = () => undefined;

  /** A snapshot begins to arrive. */
  onReceiving: () => void = () => undefined;

  private changedRole({ role, term, commit }: RaftState): void {
    this.world.note(this.id, `becomes-${role}`, term, commit);
    this.onRole(this, role, term);
  }

  private writingSnapshot(change: 1 | -1): void {
    this.isWritingSnapshot += change;
    if (change === 1) this.crashSoonPerhaps(0.04);
  }

  /** The moments that crashes by chance hardly ever hit get some of their own. */
  private crashSoonPerhaps(probability: number): void {
    const { faults } = this.world;
    const stream = faults.stream(`${this.id}/moments`);
    const delay = stream.prng.magnitude(1, 3_000);
    if (faults.fires('crash-at-call', stream, probability, 'crash-at-moment'))
      this.world.after(delay, this.process, () => this.kill('crash at a moment'));
  }

  private drawCrash(): CrashPoint | null {
    const { faults } = this.world;
    const stream = faults.stream(`${this.id}/crash-points`);
    const mode = stream.prng.pick(['before', 'completion', 'soon'] as const);
    const [early, late] = [stream.prng.between(1, 25), Math.round(stream.prng.magnitude(25, 20_000))];
    if (this.lives > 1 && faults.fires('crash-at-start', stream, 0.2, 'crash-at-start')) return { call: early, mode };
    if (faults.fires('crash-at-call', stream, 0.7, 'crash-point-drawn')) return { call: late, mode };
    return null;
  }

  private died(process: SimProcess, reason: Error | string): void {
    if (process !== this.process) return;
    const { counters } = this.world;
    this.world.note(this.id, 'died', this.lives, 0, () =>
      typeof reason === 'string' ? reason : `${reason.name}: ${reason.message}`,
    );
    this.counts.died(this.truth, { isWritingSnapshot: this.isWritingSnapshot > 0, writing: this.raft.store.writing });
    if (reason === 'crash-at-call') counters.hit('crash-at-call');
    this.isWritingSnapshot = 0;
    this.node = null;
    this.status = 'down';
    this.raft.crash();
    this.state.crash();
    this.disk.crash();
    let needsRestart = true;
    if (reason instanceof DiskRolledBackError && this.hasOldImage) {
      needsRestart = false;
      counters.hit('older-disk-ended');
    } else if (reason instanceof StorageDamagedError) {
      needsRestart = false;
      if (this.isDamaged) counters.hit('damage-detected');
      else this.world.violate('damage', this.id, `found damage on a disk that was never damaged: ${reason.message}`);
    } else if (reason instanceof Error && !(reason instanceof StorageFailedError) && !isSimulated(reason)) {
      this.world.violate('fatal', this.id, `ended by itself: ${reason.stack ?? reason.message}`);
      needsRestart = false;
    }
    if (!needsRestart) {
      this.status = 'gone';
      this.truth.isLost = true;
    }
    this.onDeath(this, needsRestart);
  }
}
