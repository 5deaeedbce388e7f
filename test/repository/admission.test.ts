import assert from 'node:assert/strict';
import { judgeSnapshot } from '../../src/engine/workflows/repository/history/admission.ts';
import { buildCatalog } from '../../src/engine/workflows/repository/history/model.ts';
import type { Observed } from '../../src/engine/workflows/repository/history/placement.ts';
import type { Contents } from '../../src/engine/workflows/repository/history/types.ts';
import { FORMAT, type Refusal, type SnapshotRecord } from '../../src/engine/workflows/repository/record.ts';

const TAKEN_AT = '2026-03-01T10:00:00.000Z';
const CLUSTER = { product: 'etcd', clusterId: 'c1', members: ['m1'], addresses: ['node-1:2380'] };
const RECORD: SnapshotRecord = {
  format: FORMAT,
  object: 'snapshots/20260301T100000000Z-0000000a.snap',
  bytes: 1,
  sha256: '',
  recipients: [],
  takenAt: TAKEN_AT,
  ...CLUSTER,
  index: 1000,
  term: 2,
  revision: 900,
  history: null,
  timeline: 1,
};
const REFUSAL: Refusal = { refusedAt: TAKEN_AT, clusterId: 'c1', foundIndex: 4, timeline: 1, index: 1000 };

const EMPTIED = { index: 4, revision: 1 };
const REWOUND = { index: 800, revision: 700 };
const STRANGER = { clusterId: 'c2', members: ['m2'], addresses: ['node-2:2380'] };

/** By default, a majority has confirmed a snapshot that is 100 entries past the only one in the repository. */
function judge(snapshot: Partial<Observed>, stored: Partial<Contents> = {}, isGuarded = true) {
  const { records = [RECORD] } = stored;
  const contents: Contents = {
    records,
    unreadable: [],
    damaged: new Map(),
    sizes: new Map(records.map(({ object, bytes }) => [object, bytes])),
    logs: [],
    shipped: null,
    refusal: null,
    expired: { snapshots: [], logs: {} },
    hasRevisions: true,
    ...stored,
  };
  const observed: Observed = {
    ...CLUSTER,
    index: 1100,
    term: 2,
    revision: 1000,
    isCurrent: true,
    applied: null,
    hasDiverged: false,
    beginsHistory: false,
    isShipping: false,
    ...snapshot,
  };
  return judgeSnapshot(buildCatalog(contents, Date.parse(TAKEN_AT)), observed, isGuarded);
}

function admit(...given: Parameters<typeof judge>) {
  const judged = judge(...given);
  assert.ok(judged.verdict === 'admitted', judged.verdict);
  return { ...judged, ...judged.placement };
}

describe('the admission of a snapshot to a repository of made-up records', () => {
  it('rejects another cluster or product as a stranger, also if it is empty', () => {
    for (const snapshot of [STRANGER, { product: 'consul' }, { ...STRANGER, ...EMPTIED }])
      assert.deepEqual(judge(snapshot), { verdict: 'stranger', known: RECORD });
  });

  it('rejects a cluster that has started again without its data', () => {
    const judged = judge(EMPTIED);
    assert.ok(judged.verdict === 'emptied', judged.verdict);
    assert.deepEqual([judged.newest.number, judged.newest.end.index], [1, 1000]);
  });

  it('rejects a cluster with few writes that has reached the end of the log, once it is known to have diverged', () => {
    const stored = { records: [{ ...RECORD, revision: null }], hasRevisions: false };
    const behind = { index: 400, revision: null, applied: { index: 1000, term: 2 } };
    assert.equal(admit(behind, stored).relation, 'continues');
    assert.equal(judge({ ...behind, hasDiverged: true }, stored).verdict, 'emptied');
  });

  it('begins a new timeline with a stranger or an empty cluster if the guard is overridden', () => {
    for (const snapshot of [STRANGER, EMPTIED]) {
      const { relation, timeline } = admit(snapshot, {}, false);
      assert.deepEqual([relation, timeline], ['replaces', 2]);
    }
  });

  for (const [title, snapshot, stored, expected] of [
    ['the first snapshot', STRANGER, { records: [] }, ['first', 1]],
    ['a snapshot that continues the backups', {}, {}, ['continues', 1]],
    ['a cluster that has gone back and kept most of its writes', REWOUND, {}, ['replaces', 2]],
    ['an empty member that no majority confirms', { ...EMPTIED, isCurrent: false }, {}, ['unplaced', 1]],
  ] as const)
    it(`admits ${title} with the relation "${expected[0]}"`, () => {
      const { relation, timeline } = admit(snapshot, stored);
      assert.deepEqual([relation, timeline], expected);
    });

  it('passes the cluster id on only to a snapshot that has none and continues the backups', () => {
    assert.equal(admit({ clusterId: null }).clusterId, 'c1');
    assert.equal(admit({ ...REWOUND, clusterId: null }).clusterId, null);
    assert.equal(admit({ ...REWOUND, clusterId: 'c2' }).clusterId, 'c2');
  });

  it('lifts a standing refusal only with a snapshot that could be placed', () => {
    assert.equal(admit({}).liftsRefusal, false);
    assert.equal(admit(EMPTIED, { refusal: REFUSAL }, false).liftsRefusal, true);
    assert.equal(admit({ isCurrent: false }, { refusal: REFUSAL }, false).liftsRefusal, false);
  });
});
