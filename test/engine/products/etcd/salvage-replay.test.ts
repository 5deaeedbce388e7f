import assert from 'node:assert/strict';
import { bytesField } from '../../../../src/engine/formats/protobuf-writer.ts';
import { Doubts } from '../../../../src/engine/products/etcd/salvage/doubts.ts';
import { History } from '../../../../src/engine/products/etcd/salvage/history.ts';
import { readLogFacts } from '../../../../src/engine/products/etcd/salvage/log-facts.ts';
import { startOf } from '../../../../src/engine/products/etcd/salvage/positions.ts';
import { makeRow } from '../../../../src/engine/products/etcd/salvage/rows.ts';
import { doubtLaterEntries } from '../../../../src/engine/products/etcd/salvage/salvaged-db.ts';
import { repairBuckets } from '../../../../src/engine/products/etcd/salvage/small-buckets.ts';
import { leaseKey } from '../../../../src/engine/products/etcd/salvage/surroundings.ts';
import { by, logOf, message, put, revisionIs, thenPut, txn } from './salvage-requests.ts';

describe('what the log shows about authentication', () => {
  const mayHaveAuth = (...requests: Uint8Array[]): boolean => readLogFacts(logOf(requests), 100, new Map()).mayHaveAuth;

  it('counts it as off only if there are writes, and no sign of a user', () => {
    assert.equal(mayHaveAuth(), true);
    assert.equal(mayHaveAuth(put('a')), false);
    assert.equal(mayHaveAuth(by('guest', put('a')), put('b')), true);
  });

  it('counts it as on if a client has logged in, although the only writes were denied', () => {
    assert.equal(mayHaveAuth(message(1012, bytesField(1, 'reader')), put('a')), true);
  });
});

describe('the leases of a history with a gap', () => {
  it('lets a key expire whose lease has ended in the gap, and grants no other lease', () => {
    const leased = (main: number, key: string, lease: string) =>
      makeRow(startOf(main), key, { value: Buffer.from('value'), lease, createRevision: main, version: 1 });
    const history = new History([], [], 0);
    history.add([leased(2, 'lock', 'a'), leased(3, 'ended', 'b'), leased(4, 'alive', 'c')]);
    history.add([makeRow(startOf(20), 'ended', null)]);
    const buckets = new Map([['lease', { rows: new Map([[leaseKey('c'), Buffer.alloc(0)]]), isWhole: true }]]);
    const facts = readLogFacts(logOf([]), 100, new Map());
    const doubts = new Doubts();
    const repaired = repairBuckets(
      { applied: 100, buckets, compaction: { scheduled: 0, finished: 0 } },
      { history, facts, compacted: 19, isEndProven: false, method: [] },
      [],
      doubts,
    );
    assert.deepEqual([...(repaired.buckets.get('lease')?.keys() ?? [])], ['c', 'a'].map(leaseKey));
    assert.deepEqual(doubts.report().keys, [{ key: 'lock', risk: 'old' }]);
  });
});

describe('the entries that etcd applies after a salvage', () => {
  it('names the key of a comparison if keys have other revisions, although no value is in doubt', () => {
    const log = logOf([put('a'), txn(revisionIs('b', 11), thenPut('b'))]);
    const named = (isRenumbered: boolean): string[] => {
      const doubts = new Doubts();
      doubtLaterEntries(log, 1, { hasLostRights: false, isRenumbered }, doubts);
      return doubts.report().keys.map(({ key }) => key);
    };
    assert.deepEqual([named(false), named(true)], [[], ['b']]);
  });
});
