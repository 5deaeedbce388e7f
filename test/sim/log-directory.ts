import { WAL_FILE } from '../../src/engine/raft/native/layout.ts';
import { WAL_SECTORS } from '../../src/engine/raft/native/wal.ts';
import type { KvOperation, KvPut } from '../../src/engine/raft/ports/kv-store.ts';
import { WriteAheadStore } from '../../src/engine/raft/storage/write-ahead-store.ts';
import { SimDisk } from './disk.ts';
import { KvEnvironment } from './kv.ts';
import { LogTruth } from './log-truth.ts';
import type { SimProcess } from './sim-process.ts';
import type { World } from './world.ts';

export interface LogImage {
  readonly store: ReturnType<KvEnvironment['image']>;
  readonly files: ReturnType<SimDisk['image']>;
}

/** The directory `raft` of a member: a simulated store, and the shipped write-ahead file on a simulated disk. */
export class LogDirectory {
  readonly store: KvEnvironment;
  readonly disk: SimDisk;
  private truth = new LogTruth();

  /** `committed` hears what became durable in either of them, in order, whether or not the process was told so. */
  constructor(
    private readonly world: World,
    node: string,
    private readonly committed: (operations: readonly KvOperation[]) => void,
  ) {
    this.store = new KvEnvironment(world, node, 'raft', (operations) => committed(this.truth.takeStored(operations)));
    // A checkpoint takes several times as long as a commit to the file, so that the two overlap.
    this.store.longestUs = () => (this.truth.isAhead ? 10_000 : 600);
    this.disk = new SimDisk(world, node, 'write-ahead');
    this.disk.onSync = () => this.takeFile('wal-commit');
  }

  async open(process: SimProcess): Promise<WriteAheadStore> {
    if (this.truth.isAhead) this.world.counters.hit('wal-replayed');
    return WriteAheadStore.open(this.store.open(process), this.disk.open(process));
  }

  get slowUntilUs(): number {
    return Math.max(this.store.slowUntilUs, this.disk.slowUntilUs);
  }

  /** All that would survive a power cut now. */
  rows(): KvPut[] {
    return [...this.truth.rows().values()];
  }

  hang(forUs: number): void {
    this.store.hang(forUs);
    this.disk.hang(forUs);
  }

  crash(): void {
    const { counters } = this.world;
    if (this.truth.isAhead && this.store.isCommitting) counters.hit('crash-in-checkpoint');
    const isWriting = this.truth.nextSector > 0 && this.disk.isDirty;
    this.disk.crash();
    if (this.takeFile('crash-kept-wal-commit') === 0 && isWriting) counters.hit('crash-lost-wal-commit');
    this.store.crash();
  }

  image(): LogImage {
    return { store: this.store.image(), files: this.disk.image() };
  }

  restore({ store, files }: LogImage): void {
    this.store.restore(store);
    this.disk.restore(files);
    this.truth = LogTruth.read(this.store.content(), this.disk.durableView(WAL_FILE));
  }

  wipe(): void {
    this.restore({ store: new Map(), files: new Map() });
  }

  private takeFile(counter: string): number {
    const commits = this.truth.takeFile(this.disk.durableView(WAL_FILE));
    for (const { first, sectors, puts } of commits) {
      this.world.counters.hit(counter);
      if ((first % WAL_SECTORS) + sectors >= WAL_SECTORS) this.world.counters.hit('wal-wrapped');
      this.world.note(this.disk.node, counter, first, puts.length);
      this.committed(puts);
    }
    return commits.length;
  }
}
