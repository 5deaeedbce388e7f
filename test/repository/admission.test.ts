import assert from 'node:assert/strict';
import type { Descent } from '../../src/engine/workflows/repository/descent.ts';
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
function judge(
  snapshot: Partial<Observed>,
  stored: Partial<Contents> = {},
  descents: Descent[] = [],
  isGuarded = true,
) {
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
    sharesEntries: false,
    beginsHistory: false,
    isShipping: false,
    ...snapshot,
  };
  return judgeSnapshot(buildCatalog(contents, Date.parse(TAKEN_AT)), observed, descents, isGuarded);
}

function admit(...given: Parameters<typeof judge>) {
  const judged = judge(...given);
  assert.ok(judged.verdict === 'admitted', judged.verdict);
  return { ...judged, ...judged.placement };
}

const verdictOn = (...given: Parameters<typeof judge>) => judge(...given).verdict;
const CONSUL = { product: 'consul', clusterId: 'dc1', revision: null };
const VAULT = { product: 'vault', revision: null };
const holding = (more: Partial<SnapshotRecord>) => ({ records: [{ ...RECORD, ...more }], hasRevisions: false });

/** The tool has taken the cluster back to entry 100, and given it the member m2. */
function descent(more: Partial<Descent> = {}): Descent {
  const [from, to] = [
    { members: ['m1'], index: 100 },
    { members: ['m2'], index: 100, revision: 90 },
  ];
  return { format: 1, id: 'run-1', kind: 'rewind', at: '', product: 'etcd', from, to, leavesEntries: true, ...more };
}
const DESCENDANT = { ...STRANGER, index: 101, revision: 90 };

describe('the admission of a snapshot to a repository of made-up records', () => {
  it('rejects another cluster or product, at any size and at the same addresses', () => {
    const atSameAddresses = { ...STRANGER, addresses: CLUSTER.addresses };
    for (const snapshot of [STRANGER, { product: 'consul' }, { ...STRANGER, ...EMPTIED }, atSameAddresses])
      assert.equal(verdictOn(snapshot), 'stranger');
  });

  it('rejects the recovery of a refused cluster, unless its source reaches the end of the backups', () => {
    const recovered = (index: number) => {
      const [from, to] = [
        { members: ['m1'], index },
        { members: ['m2'], index, revision: null },
      ];
      const refusal = { ...REFUSAL, members: ['m1'] };
      return verdictOn({ ...STRANGER, index: index + 1 }, { refusal }, [descent({ kind: 'recovery', from, to })]);
    };
    assert.deepEqual([recovered(4), recovered(1000)], ['stranger', 'admitted']);
  });

  it('rejects a Vault that was initialised again under the same names, and a Consul with other servers', () => {
    for (const index of [4, 900, 5000]) {
      assert.equal(verdictOn({ ...VAULT, clusterId: 'c2', index }, holding(VAULT)), 'stranger');
      assert.equal(verdictOn({ ...CONSUL, members: ['m2'], index }, holding(CONSUL)), 'stranger');
    }
  });

  it('does not let a copy of a Vault on other servers replace its original', () => {
    assert.equal(verdictOn({ ...VAULT, members: ['m2'], index: 900 }, holding(VAULT)), 'namesake');
  });

  it('rejects a cluster with the old ids that does not continue the backups, however many writes it has', () => {
    for (const snapshot of [EMPTIED, REWOUND, { hasDiverged: true }]) assert.equal(verdictOn(snapshot), 'namesake');
  });

  it('begins a new timeline with any of them if the guard is overridden', () => {
    for (const [snapshot, stored] of [[STRANGER], [EMPTIED], [{ ...CONSUL, members: ['m2'] }, holding(CONSUL)]]) {
      const { relation, timeline } = admit(snapshot!, stored, [], false);
      assert.deepEqual([relation, timeline], ['replaces', 2]);
    }
  });

  for (const [title, snapshot, stored, expected] of [
    ['the first snapshot', STRANGER, { records: [] }, ['first', 1]],
    ['a snapshot that continues the backups', {}, {}, ['continues', 1]],
    ['an etcd whose members were all replaced', { members: ['m2'] }, {}, ['continues', 1]],
    [
      'other servers with the stored entries',
      { ...CONSUL, members: ['m2'], sharesEntries: true },
      holding(CONSUL),
      ['continues', 1],
    ],
    ['a forced recovery that has kept stored entries', { hasDiverged: true, sharesEntries: true }, {}, ['replaces', 2]],
    ['a Vault with the old data at an early entry', { ...VAULT, index: 4 }, holding(VAULT), ['replaces', 2]],
    ['an empty member that no majority confirms', { ...EMPTIED, isCurrent: false }, {}, ['unplaced', 1]],
  ] as const)
    it(`admits ${title} with the relation "${expected[0]}"`, () => {
      const { relation, timeline } = admit(snapshot, stored);
      assert.deepEqual([relation, timeline], expected);
    });

  it('knows a member that has joined since the last snapshot by the proof of the shipper', () => {
    const history = '20260301T100000000Z-0000000a-t1-00000000';
    const stored = {
      ...holding({ ...CONSUL, history }),
      shipped: { history, index: 1000, completeAtMs: 0, member: 'm2' },
    };
    assert.equal(admit({ ...CONSUL, members: ['m2'] }, stored).relation, 'continues');
  });

  it('follows a record of descent, however far back the cluster has gone, and through an earlier record', () => {
    assert.equal(admit(DESCENDANT, {}, [descent()]).relation, 'replaces');
    const second = descent({
      id: 'run-2',
      from: { members: ['m2'], index: 101 },
      to: { members: ['m3'], index: 101, revision: null },
    });
    assert.equal(verdictOn({ ...DESCENDANT, members: ['m3'] }, {}, [second]), 'stranger');
    assert.equal(admit({ ...DESCENDANT, members: ['m3'] }, {}, [second, descent()]).timeline, 2);
  });

  it('begins a timeline for a rewound cluster that has kept its ids and overtaken the backups', () => {
    const [kept, stored] = [
      descent({ product: 'consul', to: { members: ['m1'], index: 100, revision: null } }),
      holding(CONSUL),
    ];
    assert.equal(admit(CONSUL, stored, [kept]).relation, 'replaces');
    assert.equal(admit(CONSUL, stored, [{ ...kept, leavesEntries: false }]).relation, 'continues');
  });

  it('admits by a record no other cluster than its own, and only until a later snapshot has settled it', () => {
    const verdicts = [{ members: ['m3'] }, { index: 99 }, { revision: 89 }].map((other) =>
      verdictOn({ ...DESCENDANT, ...other }, {}, [descent()]),
    );
    assert.deepEqual(verdicts, ['stranger', 'namesake', 'namesake']);
    const refusal = { ...REFUSAL, clusterId: 'c2', passedOver: ['run-1'] };
    assert.equal(verdictOn(DESCENDANT, { refusal }, [descent()]), 'namesake');
    assert.equal(verdictOn(DESCENDANT, { records: [{ ...RECORD, settles: ['run-1'] }] }, [descent()]), 'stranger');
    const ofVault = descent({ product: 'vault', to: { members: ['m1'], index: 100, revision: null } });
    assert.equal(verdictOn({ ...VAULT, clusterId: 'c2' }, holding(VAULT), [ofVault]), 'namesake');
  });

  it('upholds a refusal against the refused cluster, and not against the old one or a recorded one', () => {
    assert.equal(verdictOn({}, { refusal: REFUSAL }), 'namesake');
    assert.equal(admit({}, { refusal: { ...REFUSAL, members: ['m9'] } }).relation, 'continues');
    assert.equal(admit({ sharesEntries: true }, { refusal: REFUSAL }).relation, 'continues');
    assert.equal(admit(DESCENDANT, { refusal: REFUSAL }, [descent()]).liftsRefusal, true);
  });

  it('passes the cluster id on only to a snapshot that has none and continues the backups', () => {
    assert.equal(admit({ clusterId: null }).clusterId, 'c1');
    assert.equal(admit({ ...REWOUND, clusterId: null }, {}, [], false).clusterId, null);
    assert.equal(admit({ ...REWOUND, clusterId: 'c2' }, {}, [], false).clusterId, 'c2');
  });

  it('lifts a standing refusal only with a snapshot that could be placed', () => {
    assert.equal(admit({}).liftsRefusal, false);
    assert.equal(admit(EMPTIED, { refusal: REFUSAL }, [], false).liftsRefusal, true);
    assert.equal(admit({ isCurrent: false }, { refusal: REFUSAL }, [], false).liftsRefusal, false);
  });
});
