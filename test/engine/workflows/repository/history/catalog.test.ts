import assert from 'node:assert/strict';
import { listStoredRevisions } from '../../../../../src/engine/workflows/repository/history/revisions.ts';
import { findWeakness } from '../../../../../src/engine/workflows/repository/history/weakness.ts';
import type { Catalog } from '../../../../../src/engine/workflows/repository/history/types.ts';
import {
  recordName,
  type SnapshotRecord,
  withoutSuffix,
} from '../../../../../src/engine/workflows/repository/record.ts';
import { at, begun, catalogOf, listCodes, logOf, minuteOf, NOW, refusalAt, reportOn, saved } from './described.ts';

const base = begun(100, 10);
const log = logOf(base, [101, 150, 20], [151, 200, 30]);

/** The entries and the minutes that can be restored from a snapshot. */
function extentOf({ backups }: Catalog, { object }: SnapshotRecord): string {
  const { record, lastIndex, fromMs, lastMs } = backups.find((backup) => backup.record.object === object)!;
  return `${record.index}-${lastIndex} at ${minuteOf(fromMs)}-${minuteOf(lastMs)}`;
}

const rangesOf = ({ timelines }: Catalog): string[] =>
  timelines[0]!.ranges.map(
    ({ from, to }) => `${from.index}-${to.index} at ${minuteOf(from.atMs)}-${minuteOf(to.atMs)}`,
  );

describe('the catalog of a described repository', () => {
  it('names what a restore of the newest state would lack', () => {
    const newer = saved(160, 25);
    assert.equal(findWeakness(catalogOf([])), null);
    assert.equal(findWeakness(catalogOf([base, newer], { logs: [log] })), null);
    assert.match(findWeakness(catalogOf([base], { logs: [log], cut: [newer] }))!, /^the newest snapshot/);
    assert.match(findWeakness(catalogOf([base], { logs: [log], shipped: reportOn(base, 205, 90) }))!, /201\D+205/);
    assert.match(findWeakness(catalogOf([base], { unrecorded: [begun(300, 50)] }))!, /^the record of the newest/);
  });

  it('counts each entry after a snapshot as a revision that clients may have seen', () => {
    const catalog = catalogOf([{ ...base, revision: 70 }], { logs: [log] });
    assert.equal(Math.max(...listStoredRevisions(catalog)), 170);
  });

  it('takes neither the report on another history, nor the earlier end of a later snapshot', () => {
    const { reports } = catalogOf([base], { shipped: reportOn(begun(5, 1), 900, 90) });
    assert.equal(reports.get(base.history!), undefined);
    const apart = saved(160, 25, { recipients: ['age1other'] });
    assert.deepEqual(rangesOf(catalogOf([base, apart], { logs: [log] })), ['100-200 at 10-30']);
  });

  describe('what a snapshot restores', () => {
    it('is only its own state without a log', () => {
      const [backup] = catalogOf([saved(100, 10)]).backups;
      assert.deepEqual(
        [backup!.history, backup!.logFrom, backup!.lastIndex, backup!.shippedTo, backup!.lastMs],
        [null, 101, 100, 100, at(10)],
      );
    });

    it('reaches the end of its log, and begins the replay with the segment that holds its next entry', () => {
      const inner = saved(160, 25);
      const catalog = catalogOf([base, inner], { logs: [log] });
      assert.deepEqual([extentOf(catalog, base), extentOf(catalog, inner)], ['100-200 at 10-30', '160-200 at 25-30']);
      assert.deepEqual([catalog.backups.map(({ logFrom }) => logFrom), catalog.findings], [[151, 101], []]);
      assert.equal(catalogOf([base]).backups[0]!.logFrom, 101);
    });

    it('ends before a single missing entry, and reports it', () => {
      const catalog = catalogOf([base], { logs: [logOf(base, [101, 150, 20], [152, 200, 30])] });
      assert.deepEqual([extentOf(catalog, base), catalog.backups[0]!.shippedTo], ['100-150 at 10-20', 200]);
      assert.deepEqual(listCodes(catalog), ['error repository-damaged']);
      assert.match(catalog.findings[0]!.message, /entry 151 /);
    });

    it('is complete until the last report of the shipper only if the log reaches the reported entry', () => {
      const complete = catalogOf([base], { logs: [log], shipped: reportOn(base, 200, 90) });
      assert.deepEqual([extentOf(complete, base), complete.findings], ['100-200 at 10-90', []]);
      const short = catalogOf([base], { logs: [log], shipped: reportOn(base, 201, 90) });
      assert.deepEqual([extentOf(short, base), listCodes(short)], ['100-200 at 10-30', ['error repository-damaged']]);
      assert.deepEqual(short.timelines[0]!.end, { index: 201, atMs: at(90), term: 2 });
    });

    it('is not complete beyond the time for which the shipper has a proof', () => {
      const shipped = reportOn(base, 200, 12, { provenToMs: at(15) });
      assert.equal(extentOf(catalogOf([base], { logs: [log], shipped }), base), '100-200 at 10-15');
    });

    it('lasts until a later snapshot of the same entry, unless that one is unplaced or dated in the future', () => {
      const until = (later: SnapshotRecord): string => extentOf(catalogOf([base, later], { logs: [log] }), base);
      assert.equal(until(saved(200, 50)), '100-200 at 10-50');
      assert.equal(until(saved(201, 50)), '100-200 at 10-30');
      assert.equal(until(saved(200, 50, { unplacedAt: 200 })), '100-200 at 10-30');
      assert.equal(extentOf(catalogOf([saved(100, 10), saved(100, NOW + 2)]), saved(100, 10)), '100-100 at 10-10');
    });

    for (const [title, more] of Object.entries({
      'another timeline': { timeline: 2 },
      'other keys': { recipients: ['age1other'] },
      'a lower term': { term: 1 },
      'a higher term': { term: 3 },
      'an unplaced snapshot': { unplacedAt: 200 },
    }))
      it(`does not use the log for ${title}`, () => {
        const other = saved(160, 25, more);
        assert.equal(extentOf(catalogOf([base, other], { logs: [log] }), other), '160-160 at 25-25');
      });

    it('uses the longest log that fits, then its own, and then that of the shipper', () => {
      const [second, third] = [begun(100, 11), begun(100, 12)];
      const chosen = (record: SnapshotRecord, ends: number[], shipping = third) => {
        const logs = [base, second, third].map((each, n) => logOf(each, [101, ends[n]!, 30]));
        const { backups } = catalogOf([base, second, third, saved(120, 20)], {
          logs,
          shipped: reportOn(shipping, 101, 30),
        });
        return backups.find((backup) => backup.record.object === record.object)!.history;
      };
      assert.equal(chosen(third, [201, 200, 200]), base.history);
      assert.equal(chosen(base, [200, 200, 200]), base.history);
      assert.equal(chosen(saved(120, 20), [200, 200, 200], second), second.history);
    });
  });

  describe('the time of a snapshot', () => {
    const dated = (index: number, minute: number): number => {
      const { backups } = catalogOf([base, saved(index, minute)], { logs: [log] });
      return minuteOf(backups.find(({ record }) => record.index === index)!.fromMs);
    };

    it('is its own if the log allows it', () => {
      assert.deepEqual([dated(160, 20), dated(160, 30), dated(120, 11), dated(200, 500)], [20, 30, 11, 500]);
    });

    it("is the shipper's if it lies before the earlier entries, after the later ones, or in the future", () => {
      const found = [dated(160, 19), dated(160, 31), dated(120, 9), dated(150, 31), dated(200, NOW + 2)];
      assert.deepEqual(found, [30, 30, 20, 20, 30]);
    });

    it('is not corrected by segments of a backlog, which all have the time of the catch-up', () => {
      const inner = saved(160, 25);
      const catalog = catalogOf([base, inner], { logs: [logOf(base, [101, 150, 30], [151, 200, 30])] });
      assert.equal(extentOf(catalog, inner), '160-200 at 25-30');
    });

    it("is that of the shipper's report if it lies in the future and there is no segment", () => {
      const early = begun(100, NOW + 5);
      assert.equal(extentOf(catalogOf([early], { shipped: reportOn(early, 100, 40) }), early), '100-100 at 40-40');
    });
  });

  describe('the ranges that can be restored', () => {
    it('have a hole between snapshots that no log joins, even of one entry', () => {
      const catalog = catalogOf([base, saved(201, 50)], { logs: [log] });
      assert.deepEqual(rangesOf(catalog), ['201-201 at 50-50', '100-200 at 10-30']);
    });

    it('are joined where a snapshot begins at the end of a log', () => {
      const next = begun(200, 40);
      const catalog = catalogOf([base, saved(120, 15), next], { logs: [log, logOf(next, [201, 300, 60])] });
      assert.deepEqual(rangesOf(catalog), ['100-300 at 10-60']);
    });

    it('leave out snapshots that are missing, cut or unplaced', () => {
      const stated = { lost: [saved(200, 20)], cut: [saved(300, 30)] };
      const catalog = catalogOf([saved(100, 10), saved(400, 40, { unplacedAt: 300 })], stated);
      assert.deepEqual([rangesOf(catalog), catalog.timelines[0]!.end.index], [['100-100 at 10-10'], 300]);
    });
  });

  describe('its order', () => {
    it('is by timeline and index, whatever the clocks said, with unplaced snapshots last', () => {
      const unplaced = saved(900, 60, { timeline: 2, unplacedAt: 7 });
      const records = [
        saved(5, 50, { timeline: 2 }),
        unplaced,
        saved(100, 70),
        saved(7, 40, { timeline: 2 }),
        saved(100, 80),
      ];
      const order = catalogOf(records).backups.map(({ fromMs }) => minuteOf(fromMs));
      assert.deepEqual(order, [40, 50, 60, 80, 70]);
    });

    it('ends a timeline at its highest entry and term, at the latest time that is known for that entry', () => {
      const endOf = (...records: SnapshotRecord[]) => catalogOf(records).timelines[0]!.end;
      const expected = { index: 100, term: 3, atMs: at(30) };
      assert.deepEqual(endOf(saved(100, 30), saved(100, 20), saved(90, 50, { term: 3 })), expected);
      assert.equal(endOf(saved(100, 30, { term: null })).term, null);
      assert.equal(endOf(saved(100, 30, { unplacedAt: 200 })).index, 100);
      assert.equal(catalogOf([base], { logs: [logOf(base, [101, 150, 20, 4])] }).timelines[0]!.end.term, 4);
    });

    it('takes the furthest report on a history, from the lease or from the next record', () => {
      const next = begun(300, 60, { previous: reportOn(base, 250, 40) });
      const furthest = (index: number, minute: number) =>
        catalogOf([base, next], { shipped: reportOn(base, index, minute) }).reports.get(base.history!);
      assert.deepEqual(
        [furthest(249, 50), furthest(250, 50), furthest(250, 30), furthest(251, 30)],
        [reportOn(base, 250, 40), reportOn(base, 250, 50), reportOn(base, 250, 40), reportOn(base, 251, 30)],
      );
    });
  });

  describe('its findings', () => {
    const filesOf = ({ findings }: Catalog) =>
      findings.map(({ severity, rule, file }) => `${severity} ${rule} ${file}`);

    it('name a snapshot that is missing or cut, and a record that cannot be read', () => {
      const [lost, cut] = [saved(200, 20), saved(100, 10)];
      const catalog = catalogOf([], { lost: [lost], cut: [cut], unreadable: ['snapshots/x.json'] });
      const files = ['snapshots/x.json', lost.object, cut.object];
      assert.deepEqual(
        filesOf(catalog),
        files.map((file) => `error repository-damaged ${file}`),
      );
      assert.deepEqual(
        catalog.backups.map(({ defect }) => defect),
        ['no-object', 'wrong-size'],
      );
    });

    it('name a lost record, and derive it from the log', () => {
      const catalog = catalogOf([], { unrecorded: [base], logs: [log] });
      assert.deepEqual(filesOf(catalog), [`error repository-unexplained ${recordName(base)}`]);
      assert.deepEqual([rangesOf(catalog), catalog.strays], [['100-200 at 10-30'], []]);
      const { defect, record } = catalog.backups[0]!;
      assert.deepEqual([defect, record.sha256, record.bytes, record.recipients], ['no-record', '', base.bytes, []]);
      const damaged = catalogOf([], { unrecorded: [base], logs: [log], unreadable: [recordName(base)] });
      assert.deepEqual(listCodes(damaged), ['error repository-damaged']);
    });

    it('take a derived record of an encrypted snapshot to need a key', () => {
      const encrypted = { ...base, object: `${base.object}.age` };
      assert.equal(catalogOf([], { unrecorded: [encrypted], logs: [log] }).backups[0]!.record.recipients.length, 1);
    });

    it('derive no record without a segment, or for the snapshot of another history', () => {
      const other = saved(100, 5);
      const catalog = catalogOf([], { unrecorded: [other, base], logs: [log] });
      assert.deepEqual(catalog.strays, [other.object]);
      assert.deepEqual(catalogOf([], { unrecorded: [base], shipped: reportOn(base, 100, 20) }).strays, [base.object]);
    });

    it('call a snapshot without a record an error for as long as it may be the newest', () => {
      const beside = (minute: number) =>
        listCodes(catalogOf([saved(1, 1), saved(100, minute)], { unrecorded: [saved(0, 20)] }))[0];
      const [error, warning] = ['error repository-unexplained', 'warn repository-unexplained'];
      assert.deepEqual([beside(10), beside(30), beside(NOW + 2)], [error, warning, error]);
    });

    it('do not name what an interrupted prune has left', () => {
      const expired = { snapshots: [withoutSuffix(base.object)], logs: {} };
      assert.deepEqual(catalogOf([saved(200, 20)], { unrecorded: [base], expired }).findings, []);
    });

    it('name the entries before which there is no snapshot', () => {
      const orphanedWith = (...records: SnapshotRecord[]) => {
        const catalog = catalogOf(records, { logs: [log] });
        const { orphaned } = catalog.timelines[0]!.histories[0]!;
        assert.deepEqual(listCodes(catalog), orphaned === null ? [] : ['error repository-unexplained']);
        return orphaned;
      };
      assert.deepEqual(orphanedWith(), { from: 101, to: 200 });
      assert.deepEqual(orphanedWith(saved(99, 5)), { from: 101, to: 200 });
      assert.deepEqual(orphanedWith(saved(151, 25)), { from: 101, to: 151 });
      assert.equal(orphanedWith(saved(150, 20), saved(160, 25)), null);
    });

    it('accept a log whose snapshot another log carries further', () => {
      const second = begun(100, 11);
      const stated = { logs: [logOf(base, [101, 300, 40]), logOf(second, [101, 200, 30])] };
      assert.deepEqual(catalogOf([base], stated).findings, []);
    });

    it('name a log that only the lease remembers, until a placed snapshot has reached its end', () => {
      const beside = (...records: SnapshotRecord[]) =>
        listCodes(catalogOf(records, { shipped: reportOn(base, 200, 30) }));
      assert.deepEqual(beside(), ['error repository-damaged']);
      assert.deepEqual(beside(saved(199, 40)), ['error repository-damaged']);
      assert.deepEqual(listCodes(catalogOf([base, saved(200, 40)], { shipped: reportOn(base, 200, 30) })), [
        'error repository-damaged',
      ]);
      assert.ok(beside(saved(200, 40, { unplacedAt: 200 })).includes('error repository-damaged'));
      assert.deepEqual([beside(saved(200, 40)), beside(saved(5, 40, { timeline: 2 }))], [[], []]);
      const later = catalogOf([saved(900, 40)], { shipped: reportOn(begun(5, 20, { timeline: 2 }), 9, 30) });
      assert.deepEqual([listCodes(later), later.timelines[0]!.number], [['error repository-damaged'], 2]);
    });

    it('warn of a snapshot, a segment or a report that is more than a minute in the future', () => {
      const future = ['warn time-in-future'];
      assert.deepEqual(
        [NOW + 1, NOW + 1.1].map((minute) => listCodes(catalogOf([saved(1, minute)]))),
        [[], future],
      );
      const early = logOf(base, [101, 150, NOW + 2], [151, 200, 30]);
      assert.deepEqual(listCodes(catalogOf([base], { logs: [early] })), future);
      assert.deepEqual(listCodes(catalogOf([base], { logs: [log], shipped: reportOn(base, 200, NOW + 2) })), future);
    });

    it('warn of an unplaced snapshot until its timeline has passed both it and the old end', () => {
      const isNamed = (index: number, next: SnapshotRecord): boolean =>
        listCodes(catalogOf([saved(index, 20, { unplacedAt: 100 }), next])).includes('warn snapshot-unplaced');
      assert.deepEqual([isNamed(90, saved(100, 10)), isNamed(90, saved(101, 30))], [true, false]);
      assert.deepEqual([isNamed(120, saved(119, 30)), isNamed(120, saved(120, 30))], [true, false]);
      assert.equal(isNamed(90, saved(5, 30, { timeline: 2 })), false);
    });

    it('warn of a refused cluster until something newer is stored', () => {
      const refusal = refusalAt(2, 100);
      const stands = (...records: SnapshotRecord[]): boolean => {
        const catalog = catalogOf(records, { refusal });
        assert.deepEqual(listCodes(catalog), catalog.refusal === null ? [] : ['warn cluster-refused']);
        return catalog.refusal !== null;
      };
      assert.deepEqual([stands(), stands(saved(100, 10, { timeline: 2 })), stands(saved(90, 10))], [true, true, true]);
      assert.deepEqual(
        [stands(saved(101, 10, { timeline: 2 })), stands(saved(5, 10, { timeline: 3 }))],
        [false, false],
      );
    });
  });
});
