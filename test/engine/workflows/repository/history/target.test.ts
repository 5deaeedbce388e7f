import assert from 'node:assert/strict';
import { RefusedError } from '../../../../../src/engine/errors.ts';
import { chooseRestore, type Target } from '../../../../../src/engine/workflows/repository/history/target.ts';
import type { Catalog } from '../../../../../src/engine/workflows/repository/history/types.ts';
import { at, begun, catalogOf, listCodes, logOf, reportOn, saved } from './described.ts';

/** The indexes of the snapshots that a restore tries and its warnings, or the rule and the flags of its refusal. */
function choose(catalog: Catalog, target: Target = {}): string {
  try {
    const choice = chooseRestore(catalog, target);
    return [choice.backups.map(({ record }) => record.index).join(' '), ...listCodes(choice)].join(', ');
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    return [error.rule, ...(error.hint.match(/--until \d+(?: --timeline \d+)?/g) ?? [])].join(', ');
  }
}

const base = begun(100, 10);
const logs = [logOf(base, [101, 150, 20], [151, 200, 30])];

describe('the choice of a restore from a described repository', () => {
  /** It holds the entries 100 to 200, and 300. */
  const holed = catalogOf([base, saved(160, 25), saved(300, 50)], { logs });

  it('takes every snapshot that leads to the newest state, the quickest first', () => {
    assert.equal(choose(catalogOf([saved(50, 5), base, saved(160, 25)], { logs })), '160 100');
    assert.equal(choose(holed), '300');
  });

  it('reaches a time for which the shipper had no proof, with a warning, and never offers a later entry for it', () => {
    const unproven = catalogOf([base], { logs, shipped: reportOn(base, 200, 10, { provenToMs: at(10) }) });
    assert.equal(choose(unproven, { beforeMs: at(25) }), '100, warn time-imprecise');
    assert.throws(() => chooseRestore(unproven, { beforeMs: at(35) }), /entry 200 \(2026-01-01 00:30:00/);
  });

  it('does without objects that are known to be damaged', () => {
    const later = saved(160, 25);
    const damaged = new Map([[later.object, 'does not have its recorded checksum']]);
    assert.equal(choose(catalogOf([base, later], { logs, damaged })), '100 160, warn repository-damaged');
  });

  it('tries a damaged snapshot last, and never falls back to an older state by itself', () => {
    assert.equal(choose(catalogOf([base], { logs, cut: [saved(160, 25)] })), '100 160, warn repository-damaged');
    assert.equal(choose(catalogOf([base], { logs, lost: [saved(300, 50)] })), '300, warn repository-damaged');
  });

  it('takes an unplaced snapshot only if there is no other', () => {
    const unplaced = saved(300, 50, { unplacedAt: 300 });
    assert.equal(choose(catalogOf([saved(100, 10), unplaced])), '100, warn snapshot-unplaced');
    assert.equal(choose(catalogOf([unplaced])), '300, warn snapshot-unplaced');
  });

  it('warns of committed entries that it cannot restore, unless an earlier state is wanted', () => {
    const short = catalogOf([base], { logs, shipped: reportOn(base, 201, 40) });
    assert.equal(choose(short), '100, warn repository-damaged, warn entries-missing');
    assert.match(chooseRestore(short, {}).findings[1]!.message, /entry 201 /);
    for (const target of [{ until: 150 }, { beforeMs: at(15) }])
      assert.equal(choose(short, target), '100, warn repository-damaged');
  });

  it('reaches an entry only from a snapshot that is not after it, and names the nearest ones otherwise', () => {
    assert.deepEqual(
      [99, 100, 159, 160, 200, 201, 299, 300, 301].map((until) => choose(holed, { until })),
      [
        'snapshot-too-late, --until 100',
        '100',
        '100',
        '160 100',
        '160 100',
        'log-gap, --until 200, --until 300',
        'log-gap, --until 200, --until 300',
        '300',
        'log-gap, --until 300',
      ],
    );
  });

  it('reaches a time only from a snapshot before it, whose log is known to be complete until then', () => {
    assert.deepEqual(
      [at(10), at(10) + 1, at(25), at(30) + 1, at(30) + 2, at(50), at(50) + 1].map((beforeMs) =>
        choose(holed, { beforeMs }),
      ),
      [
        'snapshot-too-late, --until 100',
        '100',
        '100',
        '160 100',
        'log-gap, --until 200, --until 300',
        'log-gap, --until 200, --until 300',
        '300',
      ],
    );
  });

  it('asks for a later time if the backups begin after the given one', () => {
    assert.throws(() => chooseRestore(holed, { beforeMs: at(5) }), { hint: /^Give --before a later time/ });
    assert.equal(choose(holed, { beforeMs: at(5) }), 'snapshot-too-late, --until 100');
    assert.deepEqual([choose(holed, { beforeMs: at(15) }), choose(holed, { until: 100 })], ['100', '100']);
  });

  it('accepts the time of a snapshot as the screens round it, and no later one', () => {
    const catalog = catalogOf([saved(100, 10.005)]);
    const chosen = [1000, 1001, 2000].map((ms) => choose(catalog, { beforeMs: at(10) + ms }));
    assert.deepEqual(chosen, ['100', 'log-gap, --until 100', 'log-gap, --until 100']);
  });

  it("leaves a hole to the replay if there are members' logs, but takes no snapshot after the target", () => {
    assert.equal(choose(holed, { until: 250, hasOtherLogs: true }), '160 100');
    assert.equal(choose(holed, { until: 99, hasOtherLogs: true }), 'snapshot-too-late, --until 100');
  });

  it('names the entry or the time that it does not hold', () => {
    assert.throws(() => chooseRestore(holed, { until: 250 }), /does not hold entry 250\./);
    assert.throws(() => chooseRestore(holed, { beforeMs: at(40) }), /does not hold the state at /);
  });

  it('refuses if no snapshot is left', () => {
    assert.equal(choose(catalogOf([], { logs })), 'no-good-backup');
    assert.equal(choose(catalogOf([], { logs }), { until: 150 }), 'no-good-backup');
  });

  describe('with two timelines', () => {
    const second = [saved(120, 60, { timeline: 2 }), saved(140, 70, { timeline: 2 })];
    const restored = catalogOf([base, ...second], { logs });

    it('takes the newer one although its index is lower, and says what it has replaced', () => {
      assert.equal(choose(restored), '140, warn history-replaced');
    });

    it('says that the cluster went on if it takes the older one', () => {
      for (const target of [{ timeline: 1 }, { until: 119 }, { until: 141 }, { beforeMs: at(25) }])
        assert.equal(choose(restored, target), '100, warn earlier-history');
    });

    it('does not take an entry that the newer one has lost from the older one', () => {
      assert.equal(choose(restored, { until: 130 }), 'log-gap, --until 120 --timeline 2, --until 140 --timeline 2');
      const orphan = begun(119, 55, { timeline: 2 });
      const catalog = catalogOf([base], { logs: [...logs, logOf(orphan, [120, 140, 60])] });
      for (const until of [120, 140]) assert.equal(choose(catalog, { until }), 'no-good-backup');
    });

    it('refuses a timeline that does not exist', () => {
      assert.equal(choose(restored, { timeline: 3 }), 'log-gap');
    });
  });
});
