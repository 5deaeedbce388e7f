import assert from 'node:assert/strict';
import type { SnapshotRecord } from '../../../../../src/engine/workflows/repository/record.ts';
import { begun, catalogOf, listCodes, logOf, NOW, reportOn, saved, type Stated } from './described.ts';

const old: typeof saved = (index, minute, more) => saved(index, minute, { format: 1, ...more });
const oldBegun: typeof begun = (index, minute, more) => begun(index, minute, { format: 1, ...more });

/** Each timeline with the entries that its snapshots restore. An unplaced one has `?` and the end that it is behind. */
function derive(records: SnapshotRecord[], stated?: Stated): string {
  const timelines = catalogOf(records, stated).timelines.map(({ number, backups }) => {
    const extents = backups.map(({ record: { index, unplacedAt }, lastIndex }) =>
      [index, lastIndex > index ? `-${lastIndex}` : '', unplacedAt === undefined ? '' : `?${unplacedAt}`].join(''),
    );
    return [`${number}:`, ...extents].join(' ');
  });
  return timelines.join(' | ');
}

describe('the timelines of a described repository of format 1', () => {
  const base = oldBegun(100, 10);
  const logs = [logOf(base, [101, 150, 20], [151, 200, 30])];

  it('are one while the index does not fall', () => {
    assert.equal(derive([old(200, 30), old(100, 10), old(200, 20)]), '1: 200 200 100');
  });

  it('are two if an id, a term or a revision contradicts the snapshot before', () => {
    for (const more of [{ clusterId: 'c2' }, { term: 1 }, { revision: 49 }])
      assert.equal(derive([old(100, 10, { revision: 50 }), old(200, 20, more)]), '2: 200 | 1: 100');
  });

  it('are two if the revision has overtaken the index, which only a restore does', () => {
    const after = (earlier: number | null, later: number, hasRevisions = true) =>
      derive([old(100, 10, { revision: earlier }), old(200, 20, { revision: later })], { hasRevisions });
    assert.equal(after(100, 201), '2: 200 | 1: 100');
    for (const found of [after(100, 200), after(101, 201), after(null, 201), after(100, 201, false)])
      assert.equal(found, '1: 200 100');
  });

  it('are two if a shipper began again behind the end of the log', () => {
    assert.equal(derive([base, oldBegun(199, 40)], { logs }), '2: 199 | 1: 100-200');
    assert.equal(derive([base, oldBegun(200, 40)], { logs }), '1: 200 100-200');
    assert.equal(derive([base, oldBegun(120, 25)], { logs }), '2: 120 | 1: 100-200');
  });

  it('leave a snapshot unplaced that is behind and stays there', () => {
    assert.equal(derive([base, old(150, 40), old(150, 50)], { logs }), '1: 100-200 150?200 150?200');
    assert.equal(derive([old(200, 10), old(150, 20), old(210, 30), old(160, 40)]), '1: 210 200 160?210 150?200');
  });

  it('are two if a cluster that is behind goes on', () => {
    assert.equal(derive([old(200, 10), old(150, 20), old(151, 30)]), '2: 151 150 | 1: 200');
  });

  it('are not split by a snapshot that is dated in the future, or after which the log went on', () => {
    assert.equal(derive([old(200, 10), old(150, NOW + 2)]), '1: 200 150');
    assert.equal(derive([base, old(50, 25, { clusterId: 'c2' })], { logs }), '1: 100-200 50');
  });

  it('continue a snapshot with a log only if it fits, and was taken while that log was written', () => {
    const isContinued = (record: SnapshotRecord): boolean =>
      catalogOf([base, record], { logs }).backups.some((each) => each.record === record && each.history !== null);
    for (const record of [old(120, 10.5), old(120, 21), old(160, 30)]) assert.equal(isContinued(record), true);
    const others = [old(120, 9), old(120, 21.1), old(160, 30.1), old(200, 25), old(99, 15), old(120, 15, { term: 3 })];
    for (const record of [...others, old(120, 15, { clusterId: 'c2' })])
      assert.equal(isContinued(record), false, `${record.index} at ${record.takenAt}`);
  });

  it('continue a snapshot with the later of two logs that fit it', () => {
    const [next, record] = [oldBegun(100, 12), old(120, 15)];
    const { backups } = catalogOf([base, next, record], { logs: [logOf(next, [101, 150, 20]), ...logs] });
    assert.equal(backups.find((each) => each.record === record)!.history, next.history);
  });

  it('take the history of the lease for the last one, whatever its clock said', () => {
    const slow = oldBegun(5, 1);
    assert.equal(derive([base, slow], { logs, shipped: reportOn(slow, 5, 2) }), '2: 5 | 1: 100-200');
    assert.equal(derive([base, slow], { logs }), '1: 100-200 5');
  });

  it('place a log without a snapshot by its first entry', () => {
    assert.equal(derive([old(100, 5)], { logs }), '1: 100');
    assert.equal(derive([old(101, 5)], { logs }), '2: | 1: 101');
  });

  it('report a history that only the lease remembers, until a later snapshot is stored', () => {
    const beside = (...records: SnapshotRecord[]) =>
      listCodes(catalogOf(records, { shipped: reportOn(base, 200, 30) }));
    assert.deepEqual(beside(old(50, 5)), ['error repository-damaged']);
    assert.deepEqual([beside(old(50, 5), old(60, 40)), beside(saved(50, 5))], [[], []]);
  });

  it('are older than those of format 2, unless a record adopts them', () => {
    const replaced = old(900, 5, { clusterId: 'c0' });
    const next = (adopts: string[]) => [
      replaced,
      base,
      saved(300, 1, { timeline: 4, adopts }),
      saved(7, 2, { timeline: 5 }),
    ];
    assert.equal(derive(next([]), { logs }), '5: 7 | 4: 300 | 3: 100-200 | 2: 900');
    for (const name of [base.object, base.history!])
      assert.equal(derive(next([name]), { logs }), '5: 7 | 4: 300 100-200 | 3: 900');
    assert.equal(derive([old(900, 50)], { logs: [logOf(begun(5, 1, { timeline: 3 }), [6, 9, 2])] }), '3: | 2: 900');
  });
});
