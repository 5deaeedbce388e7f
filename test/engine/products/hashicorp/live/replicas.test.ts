import assert from 'node:assert/strict';
import { judgeSamples } from '../../../../../src/engine/products/hashicorp/live/replicas.ts';

/** Each sample is the index of the leader and that of the server. Their listings differ unless a third item says so. */
const judge = (...samples: [number, number, 'same'?][]): string =>
  judgeSamples(
    samples.map(([leader, own, same]) => ({
      leader: { index: leader, digest: 'same' },
      own: { index: own, digest: same ?? 'other' },
    })),
  );

describe("a server's listing beside its leader's", () => {
  it('differs if it does so twice at equal indexes', () => {
    assert.equal(judge([7, 7]), 'unknown');
    assert.equal(judge([7, 7], [9, 8], [11, 11]), 'different');
  });

  it('is the same after a change of rights has reached both', () =>
    assert.equal(judge([7, 7], [7, 7, 'same']), 'same'));

  it('proves nothing while the server is behind', () => assert.equal(judge([9, 7], [9, 7], [9, 7]), 'unknown'));

  it('differs if the server stays ahead of a leader that does not move', () => {
    assert.equal(judge([7, 9], [7, 9], [7, 9]), 'different');
    assert.equal(judge([7, 9], [9, 11], [11, 13]), 'unknown');
  });
});
