// The salvage of etcd is replaced by a stand-in that gives the stated result for each member.
import assert from 'node:assert/strict';
import os from 'node:os';
import type { OperatorFacts } from '../../../../src/engine/cluster/pick/facts.ts';
import { searchSalvage } from '../../../../src/engine/cluster/pick/salvage.ts';
import type { MemberReading } from '../../../../src/engine/model/reading.ts';
import { storeNamed } from '../../../../src/engine/products/index.ts';
import { type DescribedDisk, member, pickFrom, RUNNING, UNSTARTABLE } from '../described-disks.ts';

const exact = (index: number, term = 2) => ({ result: 'exact', lastEntry: { term, index }, keys: [], ranges: [] });
const partial = (index: number, ranges = 0, keys = 0) => ({
  ...exact(index),
  result: 'partial',
  ranges: Array(ranges),
  keys: Array(keys),
});
const damaged = (label: string, more = {}) => member(label, '2:1-20', { ...UNSTARTABLE, commit: 15, ...more });

describe('the search for a salvage among described members', () => {
  const { recovery } = storeNamed('etcd');
  const original = { ...recovery };
  afterEach(() => Object.assign(recovery, original));

  function search(
    disks: DescribedDisk[],
    results: Record<string, object>,
    facts: OperatorFacts = {},
    scattered = '',
    transient: string[] = [],
  ) {
    const resultOf = ({ reading }: { reading: MemberReading }) => results[reading.report.label];
    const target = { serves: (source: never) => resultOf(source) !== undefined, examine: resultOf };
    const findDataRoot = async (label: string) => (label === scattered ? null : os.tmpdir());
    Object.assign(recovery, { findDataRoot, salvage: { load: async () => target } });
    const placed = disks.map((disk) => ({
      ...disk,
      place: { directory: disk.evidence.report.label, isOriginal: true },
    }));
    return searchSalvage(placed, pickFrom(disks, facts), facts, { backups: [], login: null, transient });
  }
  const bestOf = async (...given: Parameters<typeof search>) => (await search(...given)).best?.label ?? null;

  for (const [title, worse, better] of [
    ['an exact one with every committed entry to a later partial one', partial(20), exact(15)],
    ['a later partial one to an exact one that lacks a committed entry', exact(14), partial(16)],
    ['a later term', exact(20), exact(18, 3)],
    ['an exact one of the same length', partial(14), exact(14)],
    ['fewer ranges', partial(20, 2), partial(20, 1, 9)],
    ['fewer keys', partial(20, 1, 2), partial(20, 1, 1)],
  ] as const)
    it(`prefers ${title}`, async () => {
      const disks = [damaged('A'), damaged('B')];
      assert.deepEqual(
        [await bestOf(disks, { A: worse, B: better }), await bestOf(disks, { A: better, B: worse })],
        ['B', 'A'],
      );
    });

  it('passes over an intact member, or the intact part of a log, only for later entries', async () => {
    const beside = (log: string) =>
      bestOf([damaged('A', { commit: 20 }), member('B', log, { commit: 10 })], { A: exact(19) });
    assert.deepEqual(
      [await beside('2:1-18'), await beside('2:1-19'), await beside('2:1-10 3:11-12')],
      ['A', null, null],
    );
    const resort = damaged('A', {
      salvage: { from: 'log', baseIndex: 0, lastEntry: { term: 2, index: 18 }, committed: 15 },
    });
    assert.deepEqual([await bestOf([resort], { A: exact(17) }), await bestOf([resort], { A: exact(18) })], [null, 'A']);
  });

  it('takes no member that runs, and one without a vote only on request', async () => {
    assert.equal(await bestOf([damaged('A', RUNNING)], { A: exact(20) }), null);
    const confState = { voters: ['A'], learners: ['L'], index: 0, pending: false, members: [] };
    const sources = [];
    for (const facts of [{}, { allowLearner: true }, { allowRemoved: true }])
      for (const label of ['L', 'X'])
        sources.push(await bestOf([damaged(label, { confState })], { [label]: exact(20) }, facts));
    assert.deepEqual(sources, [null, null, 'L', null, null, 'X']);
  });

  it('takes rows only from other members whose files will still be there', async () => {
    const { best } = await search(
      ['A', 'B', 'C'].map((label) => damaged(label)),
      { A: exact(20) },
      {},
      '',
      ['C'],
    );
    assert.deepEqual(
      best?.inputs.donors.map(({ label }) => label),
      ['B'],
    );
  });

  it('says why a member could not be tried, or was tried in vain', async () => {
    const { best, hopeless } = await search(
      [damaged('A'), damaged('B')],
      { A: exact(20), B: { result: 'hopeless', reason: 'it is empty' } },
      {},
      'A',
    );
    assert.equal(best, null);
    assert.match(
      hopeless.join('\n'),
      /^To try a salvage of A, name its whole .*\nNothing can be salvaged from B, because it is empty\.$/,
    );
  });
});
