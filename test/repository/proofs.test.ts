import assert from 'node:assert/strict';
import type { CommitAnswer } from '../../src/engine/live/status-reader.ts';
import { chooseAnswer } from '../../src/engine/workflows/repository/shipping/commit-watch.ts';
import { RESUMING, type ShipperInput, transition } from '../../src/engine/workflows/repository/shipping/states.ts';

describe('what a shipper calls complete', () => {
  const resumed = { type: 'resumed', history: { cursor: { index: 10 }, complete: null, probedAt: null } };
  const proof = (at: number, index: number) => ({ type: 'confirmed', proof: { at, atMs: at, index } });
  const upload = (index: number) => ({ type: 'uploaded', batch: { tip: { index } } });
  const diverged = { type: 'read', outcome: 'diverged' };

  for (const [title, inputs, name, completeAt] of [
    ['nothing without a proof', [upload(20), { type: 'confirmed', proof: null }], 'shipping', undefined],
    ['not a proof whose entries it lacks', [proof(1, 10), proof(2, 11)], 'shipping', 1],
    ['an earlier proof once its member has caught up', [proof(1, 15), upload(17), proof(2, 20)], 'shipping', 1],
    ['nothing while the cluster is behind', [{ type: 'asked', index: 4, at: 0 }, proof(1, 4)], 'doubting', undefined],
    ['no proof from before a doubt', [proof(1, 15), diverged, upload(17), proof(2, 20)], 'shipping', undefined],
    [
      'nothing new while it lacks a snapshot',
      [proof(1, 10), diverged, diverged, diverged, proof(2, 10)],
      'needs-snapshot',
      1,
    ],
    [
      'nothing after another process has held the lease',
      [proof(1, 10), { type: 'lease-broken' }],
      'resuming',
      undefined,
    ],
  ] as const)
    it(title, () => {
      const state = ([resumed, ...inputs] as ShipperInput[]).reduce(transition, RESUMING);
      assert.equal(state.name, name);
      assert.equal(state.name === 'resuming' ? undefined : state.history?.complete?.at, completeAt);
    });
});

describe('the member that a shipper chooses', () => {
  const answer = (endpoint: string, facts: object = {}, isProven = true) =>
    ({
      state: {
        endpoint,
        memberId: endpoint,
        state: 'serving',
        clusterId: 'own',
        term: 2,
        index: 9,
        isLeader: false,
        ...facts,
      },
      proof: isProven ? { index: 9, ageMs: 0 } : null,
    }) as CommitAnswer;
  const choose = (...answers: CommitAnswer[]) => chooseAnswer(answers, 'own', 'a');

  it('is the same as before while that has every write', () => {
    assert.equal(choose(answer('a'), answer('b', { isLeader: true }))?.state.endpoint, 'a');
    assert.equal(choose(answer('a', { index: 5 }), answer('b', { isLeader: true }))?.state.endpoint, 'b');
  });

  it('is neither a leader without a proof, nor a host that has founded another cluster', () => {
    assert.equal(choose(answer('a', { isLeader: true, term: 7 }, false), answer('b'))?.state.endpoint, 'b');
    assert.equal(choose(answer('a', { isLeader: true, clusterId: 'new' }), answer('b'))?.state.endpoint, 'b');
  });

  it('proves nothing if two servers lead the same cluster', () => {
    assert.equal(choose(answer('a', { isLeader: true, term: 3 }), answer('b', { isLeader: true }))?.proof, null);
  });
});
