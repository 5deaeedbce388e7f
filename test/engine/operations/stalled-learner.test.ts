import assert from 'node:assert/strict';
import { judgeLearner, type LearnerLook } from '../../../src/engine/operations/rejoin/stalled-learner.ts';
import { joinRules } from '../../../src/engine/products/etcd/join.ts';

describe('a learner of etcd that has just been started', () => {
  const STALLED: LearnerLook = { waitedMs: 600, snapshotBytes: 20_000_000, answer: 'mute' };

  for (const [verdict, what, rest] of [
    ['restart', 'has its snapshot and does not answer', {}],
    ['wait', 'has no snapshot yet', { snapshotBytes: null }],
    ['wait', 'does not listen', { answer: 'none' }],
    ['leave', 'answers', { answer: 'answered' }],
    ['leave', 'has much data to load', { snapshotBytes: 1e9 }],
    ['leave', 'has waited for most of its time', { waitedMs: 4000 }],
  ] as const)
    it(`gets "${verdict}" if it ${what}`, () => assert.equal(judgeLearner({ ...STALLED, ...rest }), verdict));

  it('has its snapshot only once the database has been renamed', () => {
    const measure = (...names: string[]) =>
      joinRules.measureAppliedSnapshot!(names.map((name) => ({ path: `member/snap/${name}`, bytes: name.length })));
    const [snap, received] = ['0000000000000002-0000000000000009.snap', '0000000000000009.snap.db'];
    assert.deepEqual(
      [
        measure('db'),
        measure('db', received),
        measure('db', received, snap),
        measure('db', snap, 'tmp1'),
        measure(snap),
      ],
      [null, null, null, null, null],
    );
    assert.equal(measure('db', snap), 2);
  });
});
