import assert from 'node:assert/strict';
import { buildCatalog } from '../../../../../src/engine/workflows/repository/history/model.ts';
import { planPrune, type Retention } from '../../../../../src/engine/workflows/repository/history/retention.ts';
import { chooseRestore } from '../../../../../src/engine/workflows/repository/history/target.ts';
import type { Backup, Catalog } from '../../../../../src/engine/workflows/repository/history/types.ts';
import { chooseAgeLimit } from '../../../../../src/engine/workflows/repository/protection/age-limit.ts';
import { type SnapshotRecord, thinnedName } from '../../../../../src/engine/workflows/repository/record.ts';
import { at, begun, catalogOf, listCodes, logOf, minuteOf, saved } from './described.ts';

const DAY_MS = 86_400_000;
const minute = (time: string): number => minuteOf(Date.parse(time.length > 10 ? `${time}Z` : `${time}T12:00Z`));
/** Their indexes are 1, 2 and so on. */
const taken = (...times: string[]) => times.map((time, place) => saved(place + 1, minute(time)));
const indexes = (backups: Iterable<Backup>) => Array.from(backups, ({ record }) => record.index).sort((a, b) => a - b);

function plan(catalog: Catalog, retention: Partial<Retention>, damaged: SnapshotRecord[] = []) {
  const facts = { damaged: new Set(damaged.map(({ object }) => object)), isShipping: false };
  const { kept, trusted, thinned, expired } = planPrune(
    catalog,
    { keep: undefined, keepWithinMs: undefined, ...retention },
    facts,
  );
  return { kept: indexes(kept.keys()), trusted: indexes(trusted), thinned: indexes(thinned), logs: expired.logs };
}
const keptOf = (records: SnapshotRecord[], retention: Partial<Retention>, damaged?: SnapshotRecord[]) =>
  plan(catalogOf(records), retention, damaged).kept;

function withMarks({ contents, nowMs }: Catalog, ...records: SnapshotRecord[]): Catalog {
  const sizes = new Map([...contents.sizes, ...records.map((record) => [thinnedName(record), 1] as const)]);
  return buildCatalog({ ...contents, sizes }, nowMs);
}

describe('daily to yearly retention', () => {
  const months = taken('2025-08-05', '2025-08-20', '2025-10-05', '2025-10-20', '2025-12-05', '2025-12-20');

  it('keeps the last snapshot of each period that has one, and the oldest until all are filled', () => {
    assert.deepEqual(keptOf(months, { keepMonthly: 2 }), [4, 6]);
    assert.deepEqual(keptOf(months, { keepMonthly: 3 }), [2, 4, 6]);
    assert.deepEqual(keptOf(months, { keepMonthly: 4 }), [1, 2, 4, 6]);
    assert.deepEqual(keptOf(months, { keepDaily: 2, keepMonthly: 2 }), [4, 5, 6]);
  });

  it('ends days and years at midnight of UTC, and weeks on Sunday', () => {
    const turn = taken(
      '2024-12-29T10:00',
      '2024-12-29T23:59',
      '2024-12-30T00:00',
      '2024-12-31T23:59',
      '2025-01-01T00:00',
    );
    assert.deepEqual(keptOf(turn, { keepDaily: 4 }), [2, 3, 4, 5]);
    assert.deepEqual(keptOf(turn, { keepWeekly: 2 }), [2, 5]);
    assert.deepEqual(keptOf(turn, { keepYearly: 2 }), [4, 5]);
  });

  it('represents a period by a snapshot that can be restored, and counts no period without one', () => {
    assert.deepEqual(keptOf(months, { keepMonthly: 2 }, [months[3]!]), [3, 6]);
    assert.deepEqual(keptOf(months, { keepMonthly: 2 }, [months[2]!, months[3]!]), [2, 4, 6]);
    const change = (more: Partial<SnapshotRecord>) =>
      months.map((each) => (each.index === 4 ? { ...each, ...more } : each));
    assert.deepEqual(keptOf(change({ completeAt: null }), { keepMonthly: 2 }), [3, 4, 6]);
    assert.deepEqual(keptOf(change({ unplacedAt: 3 }), { keepMonthly: 2 }), [3, 6]);
  });

  it('reads only the snapshots for which another one goes', () => {
    const thin = [months[1]!, months[3]!, months[4]!, months[5]!];
    assert.deepEqual(plan(catalogOf(thin), { keepMonthly: 3 }).trusted, [6]);
    assert.deepEqual(plan(catalogOf(thin), { keepMonthly: 2 }).trusted, [4, 6]);
    assert.deepEqual(plan(catalogOf(months.slice(1)), { keepMonthly: 3 }).trusted, [4, 6]);
  });

  it('keeps the end of a timeline that was given up within a period', () => {
    const restored = [saved(1, minute('2025-10-25'), { timeline: 2 }), saved(9, minute('2025-12-01'), { timeline: 2 })];
    assert.deepEqual(keptOf([...months.slice(1, 4), ...restored], { keepMonthly: 2 }), [1, 4, 9]);
  });

  it('loses no period to a wrong clock', () => {
    const keptWith = (time: string, more = {}) =>
      keptOf([...months, saved(7, minute(time), more), saved(8, minute('2025-12-22'))], { keepMonthly: 2 });
    assert.deepEqual(keptWith('2025-10-25'), [4, 6, 7, 8]);
    assert.deepEqual(keptWith('2020-01-01'), [4, 6, 7, 8]);
    assert.deepEqual(keptWith('2030-01-01'), [4, 7, 8]);
    const ahead = saved(5, minute('2025-12-05'), { clockAheadMs: 40 * DAY_MS });
    assert.deepEqual(keptOf([...months.slice(0, 4), ahead, months[5]!], { keepMonthly: 2 }), [4, 5, 6]);
  });

  describe('beside a log', () => {
    const [base, middle, last] = [
      begun(100, minute('2025-10-31')),
      saved(200, minute('2025-11-30')),
      saved(300, minute('2025-12-31')),
    ];
    const spans = [
      [101, 200, minute('2025-11-30')],
      [201, 300, minute('2025-12-31')],
      [301, 400, 500],
    ] as const;
    const withLog = (from: number, records = [base, middle, last]) =>
      catalogOf(records, {
        logs: [logOf(base, ...spans.slice(from).map((span): [number, number, number] => [...span]))],
      });

    it('keeps no log for it, and marks the snapshots that lose theirs', () => {
      const monthly = plan(withLog(0), { keepMonthly: 3 });
      assert.deepEqual(
        [monthly.kept, monthly.thinned, monthly.logs],
        [[100, 200, 300], [100, 200], { [base.history!]: 300 }],
      );
      const recent = plan(withLog(0), { keepMonthly: 3, keepWithinMs: 7 * DAY_MS });
      assert.deepEqual([recent.thinned, recent.logs], [[100], { [base.history!]: 200 }]);
    });

    it('takes the gap for damage only without the mark', () => {
      const cut = withLog(1, [base, last]);
      assert.deepEqual(listCodes(cut), ['error repository-damaged']);
      const thinned = withMarks(cut, base);
      assert.deepEqual(listCodes(thinned), []);
      assert.equal(chooseRestore(thinned, { until: 100 }).backups[0].record, base);
      assert.throws(() => chooseRestore(thinned, { beforeMs: at(minute('2025-11-10')) }), {
        rule: 'log-gap',
        message: /retention keeps only single snapshots.*entry 100 \(2025-10-31.* and entry 300 \(2025-12-31/,
      });
    });

    it('still notices the loss of the snapshot that the log needs', () => {
      assert.deepEqual(listCodes(withMarks(withLog(1, [base]), base)), ['error repository-unexplained']);
    });
  });

  it('does not take the thinned gaps for the schedule of a job', () => {
    const monthly = taken('2025-08-31', '2025-09-30', '2025-10-31', '2025-11-30', '2025-12-31');
    assert.ok(chooseAgeLimit(catalogOf(monthly).backups).ms > 59 * DAY_MS);
    assert.deepEqual(plan(catalogOf(monthly), { keepMonthly: 5 }).thinned, []);
    assert.equal(chooseAgeLimit(withMarks(catalogOf(monthly), ...monthly.slice(0, -1)).backups).ms, 26 * 3_600_000);
  });
});
