import assert from 'node:assert/strict';
import { encodeFormat } from '../../../../src/engine/raft/native/named-records.ts';
import { SECTOR_BYTES, WAL_BYTES, WAL_SECTORS } from '../../../../src/engine/raft/native/wal.ts';
import type { Clock } from '../../../../src/engine/raft/ports/clock.ts';
import type { Disk } from '../../../../src/engine/raft/ports/disk.ts';
import type { KvOperation, KvReader, KvStore } from '../../../../src/engine/raft/ports/kv-store.ts';
import { putMeta } from '../../../../src/engine/raft/storage/meta.ts';
import { WriteAheadStore } from '../../../../src/engine/raft/storage/write-ahead-store.ts';
import { MemoryKvStore } from '../../../helpers/memory-kv-store.ts';
import { markOf, NO_TIMERS } from '../../../helpers/write-ahead.ts';
import { Prng } from '../../../sim/prng.ts';

const SEEDS = Number(process.env['RAFT_INSPECTOR_WAL_SEEDS'] ?? 6);
const FROM = Number(process.env['RAFT_INSPECTOR_WAL_FROM'] ?? 1);
const LIVES = 8;

interface Medium {
  readonly store: MemoryKvStore;
  readonly file: Buffer | null;
}

/**
 * A stand-in for one life of a machine. Calls take any number of turns, so checkpoints overlap commits in every way.
 * The power fails at one of them: the store keeps whole transactions, the file any of its unsynced sectors, and a
 * name that was not synced may be either way.
 */
class Life {
  private seen: Buffer | null;
  private durable: Buffer | null;
  private named: Buffer | null;
  private readonly dirty = new Set<number>();
  private readonly inner: MemoryKvStore;
  private callsLeft: number;
  private readonly timers = new Set<() => void>();

  constructor(
    { store, file }: Medium,
    private readonly prng: Prng,
  ) {
    [this.inner, this.seen] = [store, file && Buffer.from(file)];
    this.durable = this.named = file;
    this.callsLeft = prng.chance(0.4) ? prng.between(0, 20) : prng.between(20, 400);
  }

  readonly clock: Clock = {
    ...NO_TIMERS,
    after: (_ms, run) => (this.timers.add(run), { cancel: () => void this.timers.delete(run) }),
  };

  get store(): KvStore {
    const { inner } = this;
    return {
      get: (database, key) => inner.get(database, key),
      range: (database, range) => inner.range(database, range),
      databases: () => inner.databases(),
      view: () => inner.view(),
      close: () => Promise.resolve(),
      transact: async (operations) => {
        await this.call(this.prng.chance(0.1) ? 3000 : 40);
        await inner.transact(operations);
        await this.call(10);
      },
    };
  }

  readonly disk = {
    list: () => Promise.resolve(this.seen === null ? [] : ['wal']),
    remove: () => this.call().then(() => void (this.seen = null)),
    syncDirectory: () => this.call().then(() => void (this.named = this.seen && this.durable)),
    open: async (_path: string, mode: string) => {
      if (mode !== 'read') await this.call();
      if (mode === 'create') [this.seen, this.durable] = [Buffer.alloc(WAL_BYTES), Buffer.alloc(WAL_BYTES)];
      return {
        read: () => Promise.resolve(this.seen),
        close: () => Promise.resolve(),
        write: async (at: number, bytes: Uint8Array) => {
          await this.call();
          this.seen!.set(bytes, at);
          for (let n = 0; n < bytes.length; n += SECTOR_BYTES) this.dirty.add(at + n);
        },
        sync: () => this.call().then(() => this.keep(1)),
      };
    },
  } as unknown as Disk;

  async powerFails(): Promise<Medium> {
    this.callsLeft = 0;
    await new Promise((resolve) => setImmediate(resolve));
    this.keep(this.prng.chance(0.3) ? 0.99 : this.prng.unit());
    return { store: this.inner.reopen(), file: this.prng.chance(0.5) ? this.named : this.seen && this.durable };
  }

  private keep(share: number): void {
    for (const at of this.dirty) if (this.prng.chance(share)) this.seen?.copy(this.durable!, at, at, at + SECTOR_BYTES);
    this.dirty.clear();
  }

  private async call(maxTurns = 10): Promise<void> {
    for (let turns = this.prng.between(0, maxTurns); turns > 0; turns--) await Promise.resolve();
    if (this.callsLeft-- <= 0) throw new Error('no power');
    for (const run of this.timers) if (this.prng.chance(0.02) && this.timers.delete(run)) run();
  }
}

function transactionOf(prng: Prng, number: number): KvOperation[] {
  return Array.from({ length: prng.between(1, 5) }, (): KvOperation => {
    const [database, key] = [`d${prng.between(0, 2)}`, Uint8Array.of(prng.between(1, 30))];
    if (prng.chance(0.01)) return prng.chance(0.7) ? { kind: 'remove', database, key } : { kind: 'drop', database };
    const bytes = prng.between(4, prng.chance(0.01) ? 1_200_000 : prng.chance(0.4) ? 200_000 : 600);
    const value = Buffer.alloc(bytes, number);
    value.writeUInt32BE(number);
    return { kind: 'put', database, key, value };
  });
}

function contentOf(store: KvReader): string {
  const rows = ['d0', 'd1'].flatMap((name) => [...store.range(name)].map(([key, value]) => ({ name, key, value })));
  return rows
    .map(({ name, key, value }) => `${name} ${key[0]} ${value.length} ${value.subarray(0, 4).join()} ${value.at(-1)}`)
    .join('\n');
}

describe('write-ahead file: power failures', () => {
  const reached = { laps: 0, inFile: 0 };

  for (let seed = FROM; seed < FROM + SEEDS; seed++)
    it(`keeps every acknowledged commit, and any other whole or not at all, seed ${seed}`, async function () {
      this.timeout(60_000);
      const prng = Prng.fromSeed(String(seed));
      let medium: Medium = { store: new MemoryKvStore(), file: null };
      await medium.store.transact([putMeta('format', encodeFormat())]);
      let [model, number] = [new MemoryKvStore(), 0];
      let doubtful: KvOperation[] = [];
      for (let n = 0; n < LIVES; n++) {
        const life = new Life(medium, prng);
        const store = await WriteAheadStore.open(life.store, life.disk);
        model = model.reopen();
        if (contentOf(store) !== contentOf(model)) await model.transact(doubtful);
        assert.equal(contentOf(store), contentOf(model), `life ${n}`);
        if (contentOf(store) !== contentOf(medium.store)) reached.inFile++;
        store.writeAhead({
          clock: life.clock,
          rng: prng,
          isAllowed: () => true,
          unavailable: () => undefined,
          failed: () => undefined,
        });
        try {
          while (!prng.chance(0.003)) {
            await store.transact((doubtful = transactionOf(prng, ++number)));
            await model.transact(doubtful.splice(0));
          }
          await store.close();
        } catch (error) {
          assert.match((error as Error).message, /no power/);
        }
        medium = await life.powerFails();
        if ((markOf(medium.store)?.from ?? 0) > 2 * WAL_SECTORS) reached.laps++;
      }
    });

  it('has gone round the ring, and found commits that only the file held', () => {
    assert.ok(reached.laps > 0 && reached.inFile > 0, JSON.stringify(reached));
  });
});
