import type { Disk, DiskFile } from '../../src/engine/raft/ports/disk.ts';
import type { FaultStream } from './faults.ts';
import { SimFile } from './sim-file.ts';
import type { SimProcess } from './sim-process.ts';
import { noSuchFile, SimulatedFault } from './simulated-fault.ts';
import type { World } from './world.ts';

const PROBABILITY = { error: 0.01, full: 0.008, short: 0.008, slow: 0.03, syncFailure: 0.02 } as const;

/** A change of names that no directory sync covered yet. */
interface NameChange {
  readonly removed: string | null;
  readonly added: { readonly path: string; readonly file: SimFile } | null;
}

function directoryOf(path: string): string {
  return path.includes('/') ? path.slice(0, path.lastIndexOf('/')) : '';
}

/**
 * The file system of one machine. Bytes are durable after the file's `sync`, names after that of their directory; a
 * crash keeps any subset of the rest: a rename may be there before the data it points at, a created name may be gone.
 */
export class SimDisk {
  private names = new Map<string, SimFile>();
  private durableNames = new Map<string, SimFile>();
  private changes: NameChange[] = [];
  /** Directories are there for good once made: they are made once, before anything is in them. */
  private readonly directories = new Set(['']);
  private readonly stream: FaultStream;
  /** Scales the probability of each fault. */
  private readonly faultShare: number;
  private hungUntilUs = 0;
  /** When the last sync that was made slow ends. */
  slowUntilUs = 0;
  onSyncing: () => void = () => undefined;
  /** Told when the bytes of a file have become durable. */
  onSync: () => void = () => undefined;

  /**
   * @param use The write-ahead file takes far more calls, so each of them fails less often. Its sectors are written
   * whole or not at all, as its format requires.
   */
  constructor(
    private readonly world: World,
    readonly node: string,
    private readonly use: 'disk' | 'write-ahead' = 'disk',
  ) {
    this.stream = world.faults.stream(`${node}/${use}`);
    this.faultShare = use === 'disk' ? 1 : 0.1;
  }

  get isDirty(): boolean {
    return [...this.names.values()].some((file) => file.isDirty);
  }

  /** Syncs that begin from now on take until then. */
  hang(forUs: number): void {
    this.hungUntilUs = this.world.nowUs + forUs;
  }

  open(process: SimProcess): Disk {
    return {
      open: async (path, mode) =>
        this.call(process, () => {
          const known = this.names.get(path);
          if (known === undefined && (mode === 'read' || !this.directories.has(directoryOf(path))))
            throw noSuchFile(path);
          const file = known ?? new SimFile();
          if (known === undefined) this.rename(null, { path, file });
          else if (mode === 'create') known.truncate(0);
          return this.handle(process, file);
        }),
      rename: async (from, to) =>
        this.call(process, () => {
          const file = this.names.get(from);
          if (file === undefined) throw noSuchFile(from);
          this.rename(from, { path: to, file });
        }),
      remove: async (path) =>
        this.call(process, () => {
          if (!this.names.has(path)) throw noSuchFile(path);
          this.rename(path, null);
        }),
      list: async (directory) =>
        this.call(process, () => this.list([...this.names.keys(), ...this.directories], directory)),
      makeDirectory: async (path) => this.call(process, () => void this.directories.add(path)),
      syncDirectory: async (directory) =>
        this.call(
          process,
          () => {
            this.failSync(() => undefined);
            const isInside = (path: string): boolean => directoryOf(path) === directory;
            const kept: NameChange[] = [];
            for (const change of this.changes) {
              const [removed, added] = [
                change.removed !== null && isInside(change.removed),
                change.added !== null && isInside(change.added.path),
              ];
              if (removed || added) this.takeName(change);
              else kept.push(change);
            }
            this.changes = kept;
          },
          this.syncDelay(),
        ),
    };
  }

  /** Size of a file that would survive a crash right now; null: its name would not. */
  durableSize(path: string): number | null {
    return this.durableNames.get(path)?.durableSize ?? null;
  }

  /** The bytes of a file that would survive a crash right now, without a copy. */
  durableView(path: string): Buffer {
    return this.durableNames.get(path)?.durableView() ?? Buffer.alloc(0);
  }

  durableFiles(): { path: string; bytes: Buffer }[] {
    return [...this.durableNames]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([path, file]) => ({ path, bytes: file.durableBytes() }));
  }

  crash(): void {
    const { prng } = this.stream;
    const { counters } = this.world;
    for (const change of this.changes) {
      const isRename = change.added !== null && change.removed !== null;
      if (prng.chance(0.5)) {
        this.takeName(change);
        if (isRename) counters.hit('crash-kept-unsynced-rename');
      } else
        counters.hit(
          isRename ? 'crash-lost-unsynced-rename' : change.removed === null ? 'crash-lost-create' : 'crash-lost-remove',
        );
    }
    for (const file of new Set([...this.names.values(), ...this.durableNames.values()])) {
      const effect = file.crash(prng, this.use === 'disk' ? 'may-tear' : 'whole');
      if (effect.lostSectors > 0) counters.hit('crash-lost-unsynced-data');
      if (effect.tornWrites > 0) counters.hit('crash-tore-last-write');
    }
    this.changes = [];
    this.names = new Map(this.durableNames);
  }

  damage(kind: 'bit-flip' | 'zeroed' | 'misdirected'): boolean {
    const files = [...this.durableNames.values()].filter((file) => file.durableSize > 0);
    return files.length > 0 && this.stream.prng.pick(files).damage(kind, this.stream.prng);
  }

  image(): Map<string, SimFile> {
    return new Map([...this.durableNames].map(([path, file]) => [path, file.clone()]));
  }

  restore(image: ReadonlyMap<string, SimFile>): void {
    this.durableNames = new Map([...image].map(([path, file]) => [path, file.clone()]));
    this.names = new Map(this.durableNames);
    this.changes = [];
  }

  wipe(): void {
    this.restore(new Map());
  }

  private handle(process: SimProcess, file: SimFile): DiskFile {
    return {
      read: async (position, length) =>
        this.call(process, () => {
          this.fail('disk-error', PROBABILITY.error, 'disk-read-error', 'EIO');
          return file.read(position, length);
        }),
      write: async (position, bytes) => {
        const copy = new Uint8Array(bytes);
        return this.call(process, () => {
          this.fail('disk-error', PROBABILITY.error, 'disk-write-error', 'EIO');
          this.fail('disk-full', PROBABILITY.full, 'disk-full', 'ENOSPC');
          if (this.world.faults.fires('short-write', this.stream, PROBABILITY.short * this.faultShare, 'short-write')) {
            const length = this.stream.prng.between(0, copy.length);
            file.write(position, copy.subarray(0, this.use === 'disk' ? length : length - (length % 512)));
            throw new SimulatedFault('ENOSPC', 'short write');
          }
          file.write(position, copy);
        });
      },
      truncate: async (bytes) => this.call(process, () => file.truncate(bytes)),
      sync: async () => {
        this.onSyncing();
        return this.call(
          process,
          () => {
            this.failSync(() => (this.stream.prng.chance(0.5) ? 'dropped' : 'reverted'), file);
            file.sync();
            this.onSync();
          },
          this.syncDelay(),
        );
      },
      size: async () => this.call(process, () => file.size),
      close: async () => this.call(process, () => undefined),
    };
  }

  private async call<T>(process: SimProcess, effect: () => T, delayUs = this.stream.prng.between(5, 120)): Promise<T> {
    return process.waitFor(delayUs, () => effect());
  }

  private syncDelay(): number {
    const { prng } = this.stream;
    const { faults, nowUs } = this.world;
    const isSlow = faults.fires('slow-sync', this.stream, PROBABILITY.slow * this.faultShare, 'slow-sync');
    const delayUs = isSlow ? prng.magnitude(10_000, 2_000_000) : prng.between(100, 1_500);
    if (isSlow) this.slowUntilUs = nowUs + delayUs;
    return Math.max(delayUs, this.hungUntilUs - nowUs);
  }

  private fail(fault: 'disk-error' | 'disk-full', probability: number, counter: string, code: 'EIO' | 'ENOSPC'): void {
    if (this.world.faults.fires(fault, this.stream, probability * this.faultShare, counter))
      throw new SimulatedFault(code, counter);
  }

  private failSync(how: () => 'dropped' | 'reverted' | undefined, file?: SimFile): void {
    if (
      !this.world.faults.fires('sync-failure', this.stream, PROBABILITY.syncFailure * this.faultShare, 'sync-failure')
    )
      return;
    const kind = how();
    if (kind !== undefined) this.world.counters.hit(`disk-fsync-${kind}`);
    if (kind === 'dropped') file?.forgetDirty();
    if (kind === 'reverted') file?.revert();
    throw new SimulatedFault('EIO', `fsync failed${kind === undefined ? '' : `, its pages ${kind}`}`);
  }

  private rename(removed: string | null, added: NameChange['added']): void {
    this.changes.push({ removed, added });
    if (removed !== null) this.names.delete(removed);
    if (added !== null) this.names.set(added.path, added.file);
  }

  private takeName({ removed, added }: NameChange): void {
    if (removed !== null) this.durableNames.delete(removed);
    if (added !== null) this.durableNames.set(added.path, added.file);
  }

  private list(paths: readonly string[], directory: string): string[] {
    return paths
      .filter((path) => path !== '' && directoryOf(path) === directory)
      .map((path) => path.slice(path.lastIndexOf('/') + 1))
      .sort();
  }
}
