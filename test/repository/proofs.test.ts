import assert from 'node:assert/strict';
import type { CommitAnswer } from '../../src/engine/live/status-reader.ts';
import { PRODUCTS } from '../../src/engine/products/index.ts';
import { type Batch, readBatch } from '../../src/engine/workflows/repository/shipping/batch.ts';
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

describe('a shipper that cannot decode an entry', () => {
  const history = (index: number) => ({ cursor: { index }, complete: null, probedAt: null });
  const upload = (index: number, undecodable: number | null) => ({
    type: 'uploaded',
    batch: { tip: { index }, undecodable },
  });
  const ask = (at: number) => ({ type: 'asked', index: 99, at });
  const stored = { type: 'snapshot-stored', history: history(12), continues: true, at: 1000 };
  const first = [{ type: 'resumed', history: history(10) }, upload(11, 11), ask(0)];

  for (const [title, inputs, reason] of [
    ['takes a snapshot in its next round', first, 'undecodable-entry'],
    ['takes no other without a further one', [...first, stored, upload(13, null), ask(9e6)], null],
    ['goes on shipping if it has just taken one', [...first, stored, upload(13, 13), ask(600_000)], null],
    [
      'takes the next one after ten minutes',
      [...first, stored, upload(13, 13), upload(14, null), ask(602_000)],
      'undecodable-entry',
    ],
  ] as const)
    it(title, () => {
      const state = (inputs as unknown as ShipperInput[]).reduce(transition, RESUMING);
      assert.equal(state.name === 'needs-snapshot' ? state.reason : null, reason);
    });

  for (const product of PRODUCTS)
    it(`finds such an entry in a log of ${product.title}`, async () => {
      const rules = await product.data!.loadReplayRules();
      // The commands of the embedded engine belong to its state machine.
      const kind = product.name === 'native' ? 'confChange' : 'command';
      const entries = [
        { index: 11, term: 2, kind: 'noop', data: Buffer.alloc(0) },
        { index: 12, term: 2, kind, data: Buffer.from([0x3f, 0xc1, 0xff]) },
        { index: 13, term: 2, kind: 'noop', data: Buffer.alloc(0) },
      ];
      const tail = { isUnchecked: false, entries: () => entries };
      const cursor = { index: 10, term: 2, digest: null, isSnapshot: true } as const;
      const read = async (index: number) => (await readBatch(tail, cursor, { term: 2, index }, rules)) as Batch;
      assert.equal((await read(11)).undecodable, null);
      const { undecodable, tip } = await read(13);
      assert.deepEqual([undecodable, tip.index], [12, 13]);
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
