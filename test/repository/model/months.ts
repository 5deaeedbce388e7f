// Lets a repository age for months while its objects are damaged and lost, and checks what `doctor --repo` promises.
// The shipper runs for a stretch on each day. The hours between them are skipped, as if it had been suspended.
import assert from 'node:assert/strict';
import { readCatalog } from '../../../src/engine/workflows/repository/catalog.ts';
import type { Catalog } from '../../../src/engine/workflows/repository/history/types.ts';
import { readHeldLease } from '../../../src/engine/workflows/repository/lease.ts';
import { checkFindings } from '../../../src/engine/workflows/repository/protection/losses.ts';
import { readProtection } from '../../../src/engine/workflows/repository/protection/status.ts';
import { chance } from '../../crash/recorded.ts';
import type { Counts } from './judge.ts';
import { SimulatedWorld } from './simulated.ts';

const DAY_MS = 86_400_000;
const DAYS = 60;
/** The simulated shipper renews its lease in the first round after ten seconds. */
const ROUND_MS = 10_500;
const RETURN_MS = 600_000;
const MARKERS_PER_HISTORY = 12;

export async function runMonths(seed: number, counts: Counts, log?: (line: string) => void): Promise<void> {
  const months = new Months(seed, counts, log);
  await months.begin();
  for (let day = 1; day <= DAYS; day++)
    await months.live().catch((error: Error) => {
      error.message = `seed ${seed}, day ${day}: ${error.message}`;
      throw error;
    });
}

class Months {
  private readonly world: SimulatedWorld;
  private readonly random: () => number;
  private readonly writes: { key: string; atMs: number }[] = [];
  /** When an object was last damaged, which only reading it shows. */
  private damagedAtMs = -Infinity;
  /** Since when it has not been called protected, or since the last fault after that. */
  private unprotectedAtMs: number | null = null;

  constructor(
    seed: number,
    private readonly counts: Counts,
    private readonly log?: (line: string) => void,
  ) {
    // Twelve consecutive seeds of a world have the same kind of store.
    this.world = new SimulatedWorld(13 * seed);
    this.random = chance(seed);
  }

  async begin(): Promise<void> {
    await this.write();
    await this.world.startShipper(0);
    await this.world.catchUp(false);
  }

  async live(): Promise<void> {
    const { world, random } = this;
    await world.runShippers(DAY_MS);
    if (random() < 0.2) await world.stopShipper(random() < 0.5).then(() => world.startShipper(0));
    await this.run(6);
    await world.save({});
    await world.prune({ keep: undefined, keepWithinMs: 7 * DAY_MS }, Infinity);
    await this.run(12);
    if (random() > 0.35) return;
    for (let faults = 1 + Math.floor(3 * random() ** 2); faults > 0; faults--) {
      await this.spoil();
      await this.run(Math.floor(8 * random()));
    }
    while ((await this.mayHideDamage()) || this.unprotectedAtMs !== null) await this.run(6);
    await this.run(1);
  }

  private async write(): Promise<void> {
    const key = `k${this.writes.length}`;
    await this.world.write([key]);
    this.writes.push({ key, atMs: this.world.nowMs() });
  }

  private async run(rounds: number): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      if (this.random() < 0.25) await this.write();
      await this.world.runShippers(ROUND_MS);
    }
    await this.judge();
  }

  /** Most faults hit the newest objects of a folder. */
  private async spoil(): Promise<void> {
    const { world, random } = this;
    const folder = ['snapshots/2', 'log/', 'log/', 'recent/'][Math.floor(4 * random())]!;
    const names = [...world.store.objects.keys()].filter((name) => name.startsWith(folder)).sort();
    const name = names.at(-1 - Math.floor(random() ** 3 * names.length));
    if (name === undefined) return;
    const isLost = random() < 0.4;
    this.log?.(`${new Date(world.nowMs()).toISOString()} ${isLost ? 'loses' : 'damages'} ${name}`);
    this.count(isLost ? 'lost objects' : 'damaged objects');
    if (this.unprotectedAtMs !== null) this.unprotectedAtMs = world.nowMs();
    if (isLost) return world.lose([name]);
    const content = Buffer.from(world.store.objects.get(name)!);
    // A record has no checksum, so only damage that breaks its syntax is noticed.
    content[name.endsWith('.json') ? 0 : Math.floor(random() * content.length)]! ^= 1;
    world.store.objects.set(name, content);
    this.damagedAtMs = world.nowMs();
  }

  private async mayHideDamage(): Promise<boolean> {
    const statedMs = (await readHeldLease(this.world.store))?.readBack?.limitMs ?? 0;
    return this.world.nowMs() - this.damagedAtMs <= statedMs;
  }

  private async judge(): Promise<void> {
    const { world } = this;
    world.store.passedMarkers = 0;
    const catalog = await readCatalog(world.store);
    if (catalog.findings.length === 0) this.checkListing(catalog);
    const { checks, completeAt } = await readProtection(world.store, catalog);
    const wrong = [...checks, ...checkFindings(catalog).map(({ check }) => check)].find(({ ok }) => ok === false);
    if (wrong !== undefined) {
      this.log?.(`${new Date(world.nowMs()).toISOString()} ${wrong.detail}`);
      this.unprotectedAtMs ??= world.nowMs();
      return assert.ok(world.nowMs() - this.unprotectedAtMs < RETURN_MS, `it stays unprotected: ${wrong.detail}`);
    }
    if (this.unprotectedAtMs !== null) {
      this.count('returns to protection');
      const seconds = Math.round((world.nowMs() - this.unprotectedAtMs) / 1000);
      this.counts['longest return in seconds'] = Math.max(seconds, this.counts['longest return in seconds'] ?? 0);
    }
    this.unprotectedAtMs = null;
    if (await this.mayHideDamage()) return;
    const restored = await world.restore({});
    if (restored.keys === null) assert.fail(`it is called protected, and a restore fails: ${restored.error}`);
    const promised = this.writes.filter(({ atMs }) => atMs < Date.parse(completeAt!)).map(({ key }) => key);
    assert.deepEqual(restored.keys.slice(0, promised.length), promised, 'a restore does not reach the stated point');
    this.count('restores that reach the stated point');
  }

  /** A listing of the log may pass the segments of the last group of each history, and no older ones. */
  private checkListing({ timelines }: Catalog): void {
    const { markers, passedMarkers } = this.world.store;
    const ofSnapshots = [...markers].filter((name) => name.startsWith('snapshots/')).length;
    const allowed = ofSnapshots + MARKERS_PER_HISTORY * timelines.flatMap(({ histories }) => histories).length;
    assert.ok(passedMarkers <= allowed, `the catalog passes ${passedMarkers - ofSnapshots} deleted segments`);
  }

  private count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }
}
