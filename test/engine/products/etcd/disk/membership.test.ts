import assert from 'node:assert/strict';
import { Membership } from '../../../../../src/engine/products/etcd/disk/membership.ts';
import type { StoredConfChange } from '../../../../../src/engine/products/etcd/disk/raft-messages.ts';

function change(type: StoredConfChange['type'], id: string, facts: Partial<StoredConfChange> = {}): StoredConfChange {
  return { type, id, isPromote: false, name: null, peerUrls: [`http://${id}:2380`], clientUrls: [], ...facts };
}

/** Voters a and b, learner c; d was removed. */
function founded(): Membership {
  const membership = new Membership();
  const steps = [
    change('add-voter', 'a'),
    change('add-voter', 'b'),
    change('add-learner', 'c'),
    change('add-voter', 'd'),
    change('remove', 'd'),
  ];
  steps.forEach((step, at) => assert.ok(membership.apply(step, at + 1), `step ${at}`));
  return membership;
}

function view({ voters, learners, index }: Membership): unknown {
  return { voters: [...voters].sort(), learners: [...learners].sort(), index };
}

// ValidateConfigurationChange, server/etcdserver/api/membership/cluster.go of etcd v3.5.30.
describe('etcd membership: what the store rejects has no effect', () => {
  for (const [what, rejected] of [
    ['adding a known id', change('add-voter', 'a', { peerUrls: ['http://new:2380'] })],
    ['adding a removed id', change('add-voter', 'd')],
    ['adding a peer URL in use', change('add-voter', 'e', { peerUrls: ['http://b:2380'] })],
    ['adding a learner with a known id', change('add-learner', 'b')],
    ['promoting a voter', change('add-voter', 'a', { isPromote: true, peerUrls: [] })],
    ['promoting an unknown member', change('add-voter', 'e', { isPromote: true, peerUrls: [] })],
    ['removing an unknown member', change('remove', 'e')],
    ['removing a removed member', change('remove', 'd')],
    ['updating an unknown member', change('update', 'e')],
    ['updating a removed member', change('update', 'd')],
    ['updating to a peer URL in use', change('update', 'a', { peerUrls: ['http://b:2380'] })],
    ['adding a second learner', change('add-learner', 'e')],
  ] as const) {
    it(what, () => {
      const membership = founded();
      const before = view(membership);
      assert.equal(membership.apply(rejected, 9), false);
      assert.deepEqual(view(membership), before);
    });
  }

  it('promotes a learner, and updates nothing but peer URLs', () => {
    const membership = founded();
    assert.ok(membership.apply(change('add-voter', 'c', { isPromote: true, peerUrls: [] }), 6));
    assert.deepEqual(view(membership), { voters: ['a', 'b', 'c'], learners: [], index: 6 });
    assert.deepEqual(membership.members.get('c')?.peerUrls, ['http://c:2380']);
    assert.ok(membership.apply(change('update', 'a', { name: 'other', peerUrls: ['http://moved:2380'] }), 7));
    assert.deepEqual(
      [membership.members.get('a')?.name, membership.members.get('a')?.peerUrls],
      [null, ['http://moved:2380']],
    );
  });

  it('an update takes the learner from a learner, for the member list but not for raft', () => {
    const membership = founded();
    assert.ok(membership.apply(change('update', 'c', { peerUrls: ['http://moved:2380'] }), 6));
    assert.equal(membership.members.get('c')?.isLearner, false);
    const before = view(membership);
    assert.equal(membership.apply(change('add-voter', 'c', { isPromote: true, peerUrls: [] }), 7), false);
    assert.deepEqual(view(membership), before);
    // Nor does it count as a learner any more.
    assert.ok(membership.apply(change('add-learner', 'e'), 8));
  });

  it('releases that keep the learner promote it', () => {
    const membership = new Membership({ maxLearners: 2, keepsLearners: true });
    const steps = [
      change('add-voter', 'a'),
      change('add-learner', 'b'),
      change('add-learner', 'c'),
      change('update', 'b', { peerUrls: ['http://moved:2380'] }),
      change('add-voter', 'b', { isPromote: true, peerUrls: [] }),
    ];
    steps.forEach((step, at) => assert.ok(membership.apply(step, at + 1), `step ${at}`));
    assert.deepEqual(view(membership), { voters: ['a', 'b'], learners: ['c'], index: 5 });
  });
});
