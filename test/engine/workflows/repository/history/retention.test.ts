import assert from 'node:assert/strict';
import { planPrune, type Retention } from '../../../../../src/engine/workflows/repository/history/retention.ts';
import type { Catalog } from '../../../../../src/engine/workflows/repository/history/types.ts';
import {
  recordName,
  type SnapshotRecord,
  withoutSuffix,
} from '../../../../../src/engine/workflows/repository/record.ts';
import { begun, catalogOf, logOf, NOW, reportOn, saved } from './described.ts';

interface Given extends Partial<Retention> {
  readonly sinceMinute?: number;
  readonly damaged?: readonly SnapshotRecord[];
  readonly isShipping?: boolean;
}

/** Snapshots are named by their index. */
function prune(catalog: Catalog, { sinceMinute, damaged = [], isShipping = false, ...retention }: Given = {}) {
  const keepWithinMs = sinceMinute === undefined ? undefined : (NOW - sinceMinute) * 60_000;
  const facts = { damaged: new Set(damaged.map(({ object }) => object)), isShipping };
  const { kept, trusted, expired } = planPrune(catalog, { keep: undefined, keepWithinMs, ...retention }, facts);
  for (const backup of catalog.backups)
    assert.equal(expired.snapshots.includes(withoutSuffix(backup.record.object)), !kept.has(backup));
  return {
    kept: catalog.backups
      .flatMap((each) => (kept.has(each) ? `${each.record.index} ${kept.get(each)}` : []))
      .join(', '),
    trusted: Array.from(trusted, ({ record }) => record.index),
    ...expired,
  };
}

const [first, second, third] = [saved(100, 10), saved(200, 20), saved(300, 30)];
const base = begun(100, 10);
const log = logOf(base, [101, 200, 20], [201, 300, 30], [301, 400, 40]);

describe('the prune of a described repository', () => {
  it('keeps the given number of snapshots, and always the newest', () => {
    const catalog = catalogOf([first, second, third]);
    const { kept, trusted } = prune(catalog, { keep: 2 });
    assert.deepEqual([kept, trusted], ['300 count, 200 count', [300, 200]]);
    assert.deepEqual([prune(catalog).kept, prune(catalog).trusted], ['300 newest-restore', [300]]);
  });

  it('removes nothing of its period because a clock was wrong', () => {
    const MINUTE = 60_000;
    const keptSince = (sinceMinute: number, records: SnapshotRecord[], more = {}) =>
      prune(catalogOf(records), { sinceMinute, ...more }).kept;
    assert.equal(keptSince(15, [first, second, third]), '300 age, 200 age');
    const jumped = saved(400, NOW, { clockAheadMs: 960 * MINUTE });
    assert.equal(keptSince(975, [first, second, third, jumped]), '400 age, 300 age, 200 age');
    assert.equal(keptSince(975, [first, second, third], { leadMs: 960 * MINUTE }), '300 age, 200 age');
    const behind = saved(200, 12, { clockAheadMs: -8 * MINUTE });
    assert.equal(keptSince(15, [first, behind, third]), '300 age, 200 age');
  });

  it('counts no snapshot that is damaged, cut, missing or unplaced', () => {
    const keepOne = (...stated: Parameters<typeof catalogOf>) => prune(catalogOf(...stated), { keep: 1 }).kept;
    const { kept, trusted } = prune(catalogOf([first, second, third]), { keep: 1, damaged: [third] });
    assert.deepEqual([kept, trusted], ['300 damaged, 200 count', [200]]);
    assert.equal(keepOne([first, second], { cut: [third] }), '300 damaged, 200 count');
    assert.equal(keepOne([first, second], { lost: [third] }), '300 unexplained, 200 count');
    const unplaced = saved(5, 40, { timeline: 2, unplacedAt: 9 });
    assert.equal(keepOne([first, second, unplaced]), '5 newest-restore, 200 count');
  });

  it('refuses if no snapshot is intact', () => {
    const catalog = catalogOf([first], { cut: [second], lost: [third] });
    assert.throws(() => prune(catalog, { keep: 1, damaged: [first] }), { rule: 'no-good-backup' });
  });

  it('keeps whatever reaches beyond the newest intact state, even if it is told to remove the unexplained', () => {
    const removesUnexplained = true;
    const lost = [saved(50, 5), saved(200, 21), third, saved(7, 40, { timeline: 2 })];
    const { kept } = prune(catalogOf([second], { lost }), { keep: 5, removesUnexplained });
    assert.equal(kept, '7 unexplained, 300 unexplained, 200 count');
    const gapped = catalogOf([base, second], { logs: [logOf(base, [101, 150, 15], [251, 300, 30])] });
    assert.equal(prune(gapped).kept, '200 newest-restore, 100 newest-restore');
  });

  it('keeps the snapshot from which a running shipper continues', () => {
    const catalog = catalogOf([saved(50, 5), base, saved(500, 50)], { logs: [log], shipped: reportOn(base, 400, 40) });
    assert.equal(prune(catalog, { isShipping: true }).kept, '500 newest-restore, 100 shipper');
    assert.equal(prune(catalog).kept, '500 newest-restore');
  });

  it('keeps what it cannot explain, until it is told to remove that', () => {
    const records = [saved(40, NOW + 2), saved(60, 35, { unplacedAt: 500 }), saved(500, 50)];
    const catalog = catalogOf(records, { lost: [saved(50, 5)], unrecorded: [base], logs: [log] });
    const unexplained = [100, 50, 40, 60].map((index) => `${index} unexplained`).join(', ');
    assert.equal(prune(catalog).kept, `500 newest-restore, ${unexplained}`);
    assert.equal(prune(catalog, { removesUnexplained: true }).kept, '500 newest-restore');
  });

  it('removes a snapshot without a readable record only on request, and only if a later one has a record', () => {
    const catalog = catalogOf([second], { unrecorded: [first, third], unreadable: [recordName(saved(1, 1))] });
    assert.deepEqual(prune(catalog).snapshots, []);
    const removed = [first, saved(1, 1)].map(({ object }) => withoutSuffix(object));
    assert.deepEqual(prune(catalog, { removesUnexplained: true }).snapshots, removed);
  });

  describe('for a period', () => {
    it('keeps the snapshots from its first moment on', () => {
      assert.equal(prune(catalogOf([first, second, third]), { sinceMinute: 20 }).kept, '300 age, 200 age');
    });

    it('keeps those that follow one of the period, whatever their clocks said, and unplaced ones', () => {
      const catalog = catalogOf([first, second, saved(250, 5), third, saved(150, 25, { unplacedAt: 200 })]);
      assert.equal(prune(catalog, { sinceMinute: 15 }).kept, '300 age, 250 age, 200 age, 150 age');
    });

    it('does not begin at a snapshot that is dated in the future', () => {
      const catalog = catalogOf([saved(50, NOW + 2), first, third]);
      assert.equal(prune(catalog, { sinceMinute: 25 }).kept, '300 age, 50 unexplained');
    });

    it('keeps the last intact snapshot from which its beginning is restored', () => {
      const catalog = catalogOf([base, second, third], { logs: [log] });
      assert.equal(prune(catalog, { sinceMinute: 25 }).kept, '300 age, 200 age');
      assert.equal(prune(catalog, { sinceMinute: 30 }).kept, '300 age, 200 age');
      assert.equal(prune(catalog, { sinceMinute: 25, damaged: [second] }).kept, '300 age, 200 damaged, 100 age');
    });

    it('keeps a snapshot that was still the newest state at its beginning', () => {
      const catalog = catalogOf([first, saved(100, 20), third]);
      assert.equal(prune(catalog, { sinceMinute: 20 }).kept, '300 age, 100 age, 100 age');
    });

    it('keeps the beginning of each timeline and each log that reaches into it', () => {
      const later = begun(5, 15, { timeline: 2 });
      const catalog = catalogOf([base, later], { logs: [log, logOf(later, [6, 9, 50])] });
      assert.equal(prune(catalog, { sinceMinute: 40 }).kept, '5 age, 100 age');
      assert.equal(prune(catalog, { sinceMinute: 41 }).kept, '5 age');
      const gapped = catalogOf([saved(50, 5), base, saved(500, 50)], {
        logs: [logOf(base, [101, 150, 15], [251, 300, 30])],
      });
      assert.equal(prune(gapped, { sinceMinute: 30 }).kept, '500 age, 100 age');
    });
  });

  describe('of the log', () => {
    const { history } = log;
    const newest = saved(500, 50);

    it('ends before the segment of the oldest snapshot that stays', () => {
      assert.deepEqual(prune(catalogOf([base, second, third], { logs: [log] }), { keep: 2 }).logs, { [history]: 200 });
    });

    it('takes all of a history that no kept snapshot uses', () => {
      assert.deepEqual(prune(catalogOf([base, newest], { logs: [log] })).logs, { [history]: 401 });
    });

    it('takes nothing while a record that stays cannot be read', () => {
      const withRecords = (...minutes: number[]) =>
        catalogOf([base, newest], { logs: [log], unreadable: minutes.map((minute) => recordName(saved(1, minute))) });
      assert.deepEqual(prune(withRecords(1)).logs, {});
      assert.deepEqual(prune(withRecords(1, 60), { removesUnexplained: true }).logs, {});
      assert.deepEqual(prune(withRecords(1), { removesUnexplained: true }).logs, { [history]: 401 });
    });

    it('takes a log without a snapshot, or with a time in the future, only on request', () => {
      const future = logOf(base, [101, 200, 20], [201, 400, NOW + 2]);
      for (const catalog of [catalogOf([newest], { logs: [log] }), catalogOf([base, newest], { logs: [future] })]) {
        assert.deepEqual(prune(catalog).logs, {});
        assert.deepEqual(prune(catalog, { removesUnexplained: true }).logs, { [history]: 401 });
      }
    });

    it('never takes entries that are newer than the newest state that can be restored', () => {
      for (const older of [saved(50, 5), saved(900, 5, { timeline: 0 })])
        assert.deepEqual(prune(catalogOf([older], { logs: [log] }), { removesUnexplained: true }).logs, {});
    });
  });
});
