import assert from 'node:assert/strict';
import {
  contradicts,
  type Observed,
  placeSnapshot,
} from '../../../../../src/engine/workflows/repository/history/placement.ts';
import type { Catalog } from '../../../../../src/engine/workflows/repository/history/types.ts';
import { begun, catalogOf, logOf, refusalAt, saved } from './described.ts';

const base = begun(100, 10, { revision: 50 });
/** A snapshot of entry 100, and a log up to entry 200 of term 3. */
const shipped = { logs: [logOf(base, [101, 200, 30, 3])] };
const catalog = catalogOf([base], shipped);

function observe(more: Partial<Observed>): Observed {
  const facts = {
    isCurrent: true,
    applied: null,
    hasDiverged: false,
    sharesEntries: false,
    beginsHistory: false,
    isShipping: false,
  };
  return { ...saved(200, 40, { term: 3 }), ...facts, ...more };
}

describe('the place of a new snapshot in a described repository', () => {
  const CASES: [title: string, observed: Partial<Observed>, relation: string][] = [
    ['it is at the end of the log', {}, 'continues'],
    ['its term is not known', { term: null }, 'continues'],
    ['it is at the end with a lower term', { term: 2, isShipping: true }, 'replaces'],
    ['the cluster has committed another entry there', { hasDiverged: true }, 'replaces'],
    ['the cluster has another id', { clusterId: 'c2' }, 'replaces'],
    ['the revision has fallen', { revision: 49 }, 'replaces'],
    ['the cluster has not applied the last entry', { index: 190, applied: { index: 199, term: 3 } }, 'replaces'],
    ['the cluster has applied it in a lower term', { applied: { index: 200, term: 2 } }, 'replaces'],
    ['the cluster has applied it since', { index: 110, applied: { index: 200, term: 3 } }, 'continues'],
    [
      'it is a little behind what the cluster has applied',
      { index: 190, applied: { index: 200, term: null } },
      'continues',
    ],
    ['it is far behind, and no term shows the reason', { index: 110, applied: { index: 200, term: null } }, 'replaces'],
    ['it is one entry behind', { index: 199 }, 'unplaced'],
    ['it is 64 entries behind', { index: 136 }, 'unplaced'],
    ['it is 65 entries behind', { index: 135, isShipping: true }, 'replaces'],
    ['it is a little behind a running shipper', { index: 199, isShipping: true }, 'continues'],
    ['it is a little behind and begins a history', { index: 199, beginsHistory: true }, 'replaces'],
    ['it is not confirmed, but at the end', { isCurrent: false }, 'continues'],
    ['it is not confirmed, and behind', { isCurrent: false, index: 199, isShipping: true }, 'unplaced'],
    ['it is not confirmed, and of a lower term', { isCurrent: false, term: 2 }, 'unplaced'],
    ['it is not confirmed, and of another cluster', { isCurrent: false, clusterId: 'c2' }, 'unplaced'],
  ];
  for (const [title, observed, relation] of CASES)
    it(`is "${relation}" if ${title}`, () => {
      assert.deepEqual(placeSnapshot(catalog, observe(observed)), {
        relation,
        timeline: relation === 'replaces' ? 2 : 1,
        ...(relation === 'unplaced' && { unplacedAt: 200 }),
      });
    });

  const relate = (given: Catalog, more: Partial<Observed>) => placeSnapshot(given, observe(more)).relation;

  it('replaces a timeline if it is behind the last snapshot', () => {
    const stored = catalogOf([saved(190, 20), base], shipped);
    const relations = [189, 190].map((index) => relate(stored, { index, term: 2, isShipping: true }));
    assert.deepEqual(relations, ['replaces', 'continues']);
  });

  it('is not trusted without a majority once the cluster has been restored', () => {
    assert.equal(relate(catalogOf([saved(100, 10, { timeline: 2 })]), { isCurrent: false }), 'unplaced');
  });

  it('is compared with the last record that is placed and was not derived', () => {
    const unplaced = saved(150, 20, { clusterId: 'c2', unplacedAt: 200 });
    assert.equal(relate(catalogOf([unplaced], shipped), {}), 'continues');
    const derived = begun(150, 20);
    const stored = catalogOf([base], { unrecorded: [derived], logs: [logOf(derived, [151, 200, 30])] });
    assert.equal(relate(stored, { clusterId: 'c2' }), 'replaces');
  });

  it('never reuses the number of a refused timeline, or one that a lost record may have had', () => {
    const place = (...stated: Parameters<typeof catalogOf>) => placeSnapshot(catalogOf(...stated), observe({}), true);
    assert.deepEqual(place([]), { relation: 'first', timeline: 1 });
    assert.deepEqual(place([], { unrecorded: [saved(1, 1), saved(2, 2)] }), { relation: 'first', timeline: 3 });
    assert.deepEqual(place([base], { refusal: refusalAt(4, 100) }), { relation: 'replaces', timeline: 5 });
  });

  it('names the objects of format 1 that it continues', () => {
    const old = begun(100, 10, { format: 1 });
    const stored = catalogOf([old], { logs: [logOf(old, [101, 200, 30])] });
    assert.deepEqual(placeSnapshot(stored, observe({})).adopts, [old.history, old.object]);
  });
});

describe('two described states', () => {
  const state = { clusterId: 'c1', index: 100, term: 2, revision: 50 };
  const CASES: [title: string, other: Partial<Observed>, isOfAnotherLog: boolean][] = [
    ['they are equal', {}, false],
    ['their ids differ', { clusterId: 'c2' }, true],
    ['one has no id, term or revision', { index: 101, clusterId: null, term: null, revision: null }, false],
    ['one has no term for the same entry', { term: null }, false],
    ['one entry has two terms', { term: 3 }, true],
    ['the term rises', { index: 101, term: 3 }, false],
    ['the term falls', { index: 101, term: 1 }, true],
    ['the revision falls', { index: 110, revision: 49 }, true],
    ['the revision rises by one for each entry, and by two more', { index: 110, revision: 62 }, false],
    ['the revision rises faster', { index: 110, revision: 63 }, true],
  ];
  for (const [title, more, expected] of CASES)
    it(`${expected ? 'contradict' : 'fit'} each other if ${title}`, () => {
      const [other, product] = [{ ...state, ...more }, { hasRevisions: true }];
      assert.deepEqual([contradicts(state, other, product), contradicts(other, state, product)], [expected, expected]);
    });

  it('are not compared by revisions that may fall', () => {
    assert.equal(contradicts(state, { ...state, index: 110, revision: 1 }, { hasRevisions: false }), false);
  });
});
