// Three years of daily snapshots and prunes, with rehearsals, new histories, rewinds, wrong clocks and interrupted prunes.
// What has to stay is worked out here from the dates of the snapshots, without the code of the retention.
import assert from 'node:assert/strict';
import { newAttempt, withEnding } from '../../../src/engine/workflows/repository/attempts/attempt.ts';
import { recordChecks, readFailedChecks } from '../../../src/engine/workflows/repository/attempts/failed-checks.ts';
import { writeAttempt } from '../../../src/engine/workflows/repository/attempts/objects.ts';
import { readStanding } from '../../../src/engine/workflows/repository/attempts/standing.ts';
import { readCatalog } from '../../../src/engine/workflows/repository/catalog.ts';
import { recordDamage } from '../../../src/engine/workflows/repository/damage.ts';
import { drawEntry } from '../../../src/engine/workflows/drill/restore/point.ts';
import { readProtection } from '../../../src/engine/workflows/repository/protection/status.ts';
import { writeTask } from '../../../src/engine/workflows/repository/protection/tasks.ts';
import { chance } from '../../crash/recorded.ts';
import type { Counts } from './judge.ts';
import { SimulatedWorld } from './simulated.ts';

const DAY_MS = 86_400_000;
const DAYS = 3 * 365;
const MONTHS = 15;
const RETENTION = { keep: undefined, keepWithinMs: 3 * DAY_MS, keepMonthly: MONTHS };
/** The events repeat at this interval, so that any two such stretches can be compared. */
const CYCLE_DAYS = 120;

interface Moment {
  readonly atMs: number;
  readonly keys: string[];
}

export async function runYears(seed: number, counts: Counts): Promise<void> {
  const years = new Years(seed, counts);
  await years.begin();
  for (let day = 1; day <= DAYS; day++)
    await years.live(day).catch((error: Error) => {
      error.message = `seed ${seed}, day ${day}: ${error.message}`;
      throw error;
    });
  years.checkGrowth();
}

class Years {
  private readonly world: SimulatedWorld;
  private readonly random: () => number;
  private keys: string[] = [];
  /** The last snapshot of each month, and a moment between two writes of each day. */
  private readonly months = new Map<string, Moment>();
  private readonly moments: Moment[] = [];
  /** For each day, the number of objects in each folder. */
  private readonly sizes: Map<string, number>[] = [];

  constructor(
    seed: number,
    private readonly counts: Counts,
  ) {
    this.world = new SimulatedWorld(13 * seed);
    this.random = chance(seed);
  }

  async begin(): Promise<void> {
    await this.world.startShipper(0);
    await this.write(0);
    await this.record('drill', 'passed');
  }

  async live(day: number): Promise<void> {
    const { world } = this;
    await world.runShippers(DAY_MS - (world.nowMs() % DAY_MS) + 3_600_000);
    await this.disturb(day % CYCLE_DAYS);
    await this.write(day);
    this.moments.push({ atMs: world.nowMs(), keys: [...this.keys] });
    await world.pause();
    await this.write(-day);
    await world.save({});
    const atMs = Math.ceil(world.nowMs() / 1000) * 1000;
    this.months.set(new Date(atMs).toISOString().slice(0, 7), { atMs, keys: [...this.keys] });
    await world.pause();
    if (day % 8 === 0) await this.record('rehearsal', day % 40 === 0 ? 'check-failed' : 'passed');
    if (this.random() < 0.1) {
      await world.prune(RETENTION, Math.floor(6 * this.random()));
      assert.deepEqual((await readCatalog(world.store)).findings, [], 'an interrupted prune leaves damage');
    }
    await world.prune(RETENTION, Infinity);
    const endedAt = new Date(world.nowMs()).toISOString();
    await writeTask(world.store, 'prune', {
      everyMs: DAY_MS,
      outcome: 'done',
      detail: '',
      endedAt,
      succeededAt: endedAt,
    });
    // A lifecycle rule removes them.
    world.store.markers.clear();
    this.measure();
    if (day % 30 === 0 || day === DAYS) await this.judge(day);
  }

  private async disturb(day: number): Promise<void> {
    const { world } = this;
    if (day === 10) {
      // The next history begins with a snapshot of its own.
      await world.stopShipper(false);
      await world.write(['unshipped', 'too']);
      this.keys.push('unshipped', 'too');
      await world.compact();
      await world.startShipper(0);
    } else if (day === 40) {
      this.keys = (await world.restore({ beforeMs: this.moments.at(-1)!.atMs })).keys!.slice();
      await world.rewind(true);
    } else if (day === 70 || day === 71) world.setShipperClocks(day === 70 ? 8000 : 0);
    else if (day === 100)
      await recordDamage(world.store, { damaged: [{ object: `log/gone-${world.nowMs()}`, problem: 'is missing' }] });
    else return;
    assert.equal(await world.catchUp(true), 'complete');
  }

  private async write(number: number): Promise<void> {
    await this.world.write([`k${number}`]);
    this.keys.push(`k${number}`);
    assert.equal(await this.world.catchUp(false), 'complete');
  }

  private async record(kind: 'drill' | 'rehearsal', outcome: 'passed' | 'check-failed'): Promise<void> {
    const { store } = this.world;
    const attempt = newAttempt(kind, 'scheduled', 'model');
    await writeAttempt(store, attempt);
    if (outcome !== 'passed' || (await readFailedChecks(store)).length > 0)
      await recordChecks(
        store,
        attempt,
        [{ command: 'true', ok: outcome === 'passed' }],
        await readFailedChecks(store),
      );
    await writeAttempt(store, withEnding(attempt, { outcome, detail: '' }));
  }

  private async judge(day: number): Promise<void> {
    const { world } = this;
    const catalog = await readCatalog(world.store);
    assert.deepEqual(catalog.findings, [], 'the gaps are taken for damage');
    const { checks } = await readProtection(world.store, catalog);
    assert.notEqual(checks.find(({ name }) => name === 'backup')!.ok, false);
    const promised = [...this.months.values()].slice(-MONTHS);
    for (const { atMs, keys } of [...promised, ...this.moments.slice(-3)]) {
      const restored = await world.restore({ beforeMs: atMs });
      assert.deepEqual(
        restored.keys,
        keys,
        `${new Date(atMs).toISOString()}: ${JSON.stringify(restored).slice(0, 300)}`,
      );
      this.count('promised points restored');
    }
    for (const { atMs } of promised.slice(0, -2)) {
      const restored = await world.restore({ beforeMs: atMs + DAY_MS });
      assert.match(
        restored.keys === null ? restored.error : '',
        /retention keeps only single .* entry \d+ .* and entry \d+/,
      );
      this.count('gaps explained');
    }
    for (const timeline of catalog.timelines) {
      const until = drawEntry(timeline, String(day));
      assert.notEqual(
        (await world.restore({ until, timeline: timeline.number })).keys,
        null,
        `entry ${until} was drawn`,
      );
    }
    assert.notEqual((await readStanding(world.store, 'drill', world.nowMs())).passed, null, 'the only drill is gone');
    assert.equal((await readStanding(world.store, 'rehearsal', world.nowMs())).kills, 0);
  }

  private measure(): void {
    const sizes = new Map<string, number>();
    for (const name of this.world.store.objects.keys()) {
      const folder = name.split('/', name.startsWith('history/') ? 2 : 1).join('/');
      sizes.set(folder, (sizes.get(folder) ?? 0) + 1);
    }
    this.sizes.push(sizes);
  }

  /** Months differ in length, and the oldest may hold a rewind, so a few more events fit. Growth would double a folder. */
  checkGrowth(): void {
    const full = 31 * MONTHS;
    const [early, late] = [this.sizes.slice(full, full + CYCLE_DAYS), this.sizes.slice(-CYCLE_DAYS)];
    const most = (days: Map<string, number>[], folder: string) => Math.max(...days.map((day) => day.get(folder) ?? 0));
    for (const folder of new Set(late.flatMap((day) => [...day.keys()]))) {
      const [before, after] = [most(early, folder), most(late, folder)];
      assert.ok(after <= 1.05 * before + 2, `${folder} has grown from ${before} to ${after} objects`);
      this.counts['objects when full'] = (this.counts['objects when full'] ?? 0) + before;
      this.counts['objects at the end'] = (this.counts['objects at the end'] ?? 0) + after;
    }
  }

  private count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }
}
