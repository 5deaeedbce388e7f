import assert from 'node:assert/strict';
import { bytesField, varintField } from '../../../../../src/engine/formats/protobuf-writer.ts';
import { Doubts } from '../../../../../src/engine/products/etcd/salvage/doubts.ts';
import { type LogFacts, readLogFacts } from '../../../../../src/engine/products/etcd/salvage/log-facts.ts';
import type { Row } from '../../../../../src/engine/products/etcd/salvage/rows.ts';
import {
  advanceBuckets,
  checkBuckets,
  repairBuckets,
} from '../../../../../src/engine/products/etcd/salvage/small-buckets.ts';
import { describeSurroundings, leaseKey } from '../../../../../src/engine/products/etcd/salvage/surroundings.ts';
import type { Schema, SmallBucket } from '../../../../../src/engine/products/etcd/salvage/view.ts';
import { encodeUser } from '../../../../../src/engine/products/etcd/users.ts';
import { by, logOf, message, put } from '../salvage-requests.ts';
import { historyOf, HOLE, listDoubts, logWithHoles, request, rowAt } from './described.ts';

const grant = (id: number, seconds = 30) => message(8, varintField(1, seconds), varintField(2, id));
const revoke = (id: number) => message(9, varintField(1, id));
const ALARM = message(10, varintField(1, 1));
const ADD_USER = message(1100, bytesField(1, 'reader'));

/** The first request is entry 2, and the database has applied up to entry 9. */
const factsOf = (...requests: Uint8Array[]): LogFacts => readLogFacts(logOf(requests), 9, new Map());

const bucket = (rows: Record<string, Buffer>, isWhole = true): SmallBucket => ({
  rows: new Map(Object.entries(rows)),
  isWhole,
});
const LOST = bucket({}, false);
const counter = (value: number): Buffer => Buffer.of(0, 0, 0, 0, 0, 0, 0, value);
const auth = (isEnabled: boolean, revision = 5) =>
  bucket({ authEnabled: Buffer.of(Number(isEnabled)), authRevision: counter(revision) });
const users = (role: string, isWhole = true) =>
  bucket({ admin: encodeUser({ name: 'admin', hash: 'h', roles: [role] }) }, isWhole);
const leases = (id: number, isWhole = true) => bucket({ [leaseKey(`${id}`)]: varintField(1, id) }, isWhole);

function schemaOf(buckets: Record<string, SmallBucket>): Schema {
  return { applied: 9, buckets: new Map(Object.entries(buckets)), compaction: { scheduled: 0, finished: 0 } };
}

describe('what decides about a described entry besides its keys', () => {
  it('knows a lease from the log, and otherwise only from a whole bucket', () => {
    const facts = factsOf(put('a'), grant(1), put('a'), revoke(1), revoke(1), grant(2), grant(2), put('a'), revoke(2));
    const known = (lease: SmallBucket, id: string, ...indexes: number[]) =>
      indexes.map((index) => describeSurroundings(schemaOf({ lease }), facts).hasLease(id, index));
    assert.deepEqual(known(LOST, '1', 2, 3, 5, 6), [null, true, true, false]);
    assert.deepEqual([known(LOST, '2', 6, 7, 11), known(LOST, '3', 9)], [[null, true, true], [null]]);
    assert.deepEqual([known(leases(3), '3', 9), known(leases(3), '2', 9)], [[true], [false]]);
    const again = factsOf(grant(1, 10), revoke(1), grant(1, 20));
    assert.deepEqual([again.granted.get('1'), again.revoked.size], [{ index: 4, seconds: 20 }, 0]);
  });

  it('may have rejected a write under an alarm, with authentication, or before either was changed', () => {
    const requests = [
      request([]),
      request([], { user: 'root', authRevision: 5 }),
      request([], { user: 'root', authRevision: 4 }),
      request([], { user: 'guest', authRevision: 5 }),
      request([{ kind: 'end-lease', lease: '1' }]),
      request([{ kind: 'end-lease', lease: '1' }], { user: 'guest' }),
    ];
    const rejected = (buckets: Record<string, SmallBucket>, facts = factsOf(put('a')), index = 3): string =>
      requests.map((each) => Number(describeSurroundings(schemaOf(buckets), facts).mayReject(each, index))).join('');
    assert.deepEqual(
      [rejected({}), rejected({ auth: auth(false) }), rejected({ auth: LOST })],
      ['000000', '000000', '000000'],
    );
    assert.equal(rejected({ auth: auth(true) }), '101101');
    assert.equal(rejected({ auth: LOST }, factsOf()), '111101');
    assert.equal(rejected({ alarm: bucket({ x: Buffer.of() }) }), '111101');
    for (const change of [ALARM, ADD_USER])
      assert.deepEqual(
        [2, 3].map((index) => rejected({}, factsOf(put('a'), change), index)),
        ['111111', '000000'],
      );
    assert.equal(rejected({}, factsOf(put('a'), message(10, varintField(1, 0))), 2), '000000');
  });

  it('takes the highest compaction, and forgets the revision of the users when they change', () => {
    assert.equal(factsOf(...[5, 8, 6].map((revision) => message(7, varintField(1, revision)))).compacted, 8);
    const write = by('guest', put('a'));
    assert.deepEqual(
      [factsOf(ADD_USER, write, put('a')).authRevision, factsOf(write, ADD_USER).authRevision],
      [5, null],
    );
    assert.deepEqual(
      [1000, 1100].map((field) => factsOf(put('a'), message(field, bytesField(1, 'x'))).mayHaveAuth),
      [true, false],
    );
  });
});

describe('the repair of described buckets', () => {
  function repair(
    buckets: Record<string, SmallBucket>,
    facts = factsOf(put('a')),
    others: Schema[] = [],
    rows: Row[] = [],
    compacted = 0,
  ) {
    const doubts = new Doubts();
    const keys = { history: historyOf(rows), facts, compacted, isEndProven: true, method: [] };
    const repaired = repairBuckets(schemaOf(buckets), keys, others, doubts);
    const rowsOf = (name: string) => Object.fromEntries(repaired.buckets.get(name) ?? []);
    return { ...repaired, rowsOf, doubts, losses: doubts.report().losses.join(' ') };
  }

  it('doubts nothing if they are whole, and records the applied entry and the compaction', () => {
    const { doubts, hasLostRights, lacksAdministrator, rowsOf } = repair({ auth: auth(true), lease: leases(1) });
    assert.deepEqual([doubts.isEmpty, hasLostRights, lacksAdministrator], [true, false, false]);
    assert.deepEqual(
      [rowsOf('meta'), Object.keys(rowsOf('lease'))],
      [{ consistent_index: counter(9) }, [leaseKey('1')]],
    );
    assert.deepEqual(
      repair({}, undefined, [], [], 7).rowsOf('meta')['scheduledCompactRev']?.subarray(0, 8),
      counter(7),
    );
  });

  it('calls a bucket incomplete that holds a row of another one', () => {
    const foreign = bucket({ ...Object.fromEntries(users('root').rows), other: bytesField(1, 'x') });
    const checked = checkBuckets(schemaOf({ authUsers: foreign, lease: leases(1), auth: LOST }).buckets);
    assert.deepEqual([...checked.values()], [users('root', false), leases(1), LOST]);
  });

  it('turns a lost authentication on, unless the log shows that it was off, and says so', () => {
    const on = repair({ auth: LOST }, factsOf(by('guest', put('a'))));
    assert.deepEqual(on.rowsOf('auth'), Object.fromEntries(auth(true).rows));
    assert.match(on.losses, /^The setting for authentication is lost\. It is turned on[^.]*\.$/);
    const off = repair({ auth: LOST, authUsers: LOST });
    assert.deepEqual([off.rowsOf('auth'), off.hasLostRights], [{}, false]);
    assert.match(off.losses, /^The setting for authentication is lost, with any users.*reach the server\.$/);
  });

  it('turns authentication on if requests behind a hole name a user, and says so', () => {
    const after = (isEnabled: boolean, ...requests: Uint8Array[]) => {
      const { buckets, losses } = advanceBuckets(
        repair({ auth: auth(isEnabled) }),
        readLogFacts(logWithHoles(requests), 9, new Map()),
      );
      return [buckets.get('auth')!.get('authEnabled')![0], ...losses.map((sentence) => sentence.slice(0, 16))];
    };
    const named = by('guest', put('a'));
    assert.deepEqual(after(false, HOLE, named), [1, 'The lost entries', 'Authentication i']);
    assert.deepEqual(
      [after(true, HOLE, named), after(false, HOLE, put('a'))],
      [
        [1, 'The lost entries'],
        [0, 'The lost entries', 'Authentication i'],
      ],
    );
    assert.deepEqual(after(false, named), [0]);
  });

  it('takes lost users only from a whole copy of the same revision', () => {
    const from = (...copies: [number, SmallBucket][]) =>
      repair(
        { auth: auth(true), authUsers: LOST },
        undefined,
        copies.map(([revision, authUsers]) => schemaOf({ auth: auth(true, revision), authUsers })),
      );
    const found = from([4, users('old')], [5, users('root')]);
    assert.deepEqual(
      [found.buckets.get('authUsers'), found.doubts.isEmpty, found.hasLostRights],
      [users('root').rows, true, false],
    );
    const lost = from([4, users('root')], [5, users('root', false)]);
    assert.deepEqual([lost.rowsOf('authUsers'), lost.hasLostRights, lost.lacksAdministrator], [{}, true, true]);
    assert.match(lost.losses, /Users or roles are lost.*stays on/);
    assert.equal(
      repair({ auth: LOST, authUsers: LOST }, factsOf(), [schemaOf({ authUsers: users('root') })]).hasLostRights,
      true,
    );
  });

  it('says that roles are lost, and whether an administrator is left', () => {
    const lacking = ['root', 'reader'].map(
      (role) => repair({ auth: auth(true), authUsers: users(role), authRoles: LOST }).lacksAdministrator,
    );
    assert.deepEqual(lacking, [false, true]);
    assert.match(repair({ auth: auth(false), authRoles: LOST }).losses, /Users or roles are lost.*is off/);
  });

  it('grants lost leases again, except for those that were revoked', () => {
    const rows = ['1', '2', '3'].map((lease, n) => rowAt(n + 2, lease, 'v', lease));
    const { rowsOf, losses } = repair(
      { lease: leases(1, false) },
      factsOf(revoke(1), grant(2, 30)),
      [],
      [...rows, rowAt(5, 'plain')],
    );
    const granted = [
      [2, 30],
      [3, 3600],
    ].map(([id, seconds]) => [leaseKey(`${id}`), Buffer.concat([varintField(1, id!), varintField(2, seconds!)])]);
    assert.deepEqual(Object.entries(rowsOf('lease')), granted);
    assert.match(losses, /granted again \(2\)/);
    assert.match(repair({ lease: leases(1, false) }, undefined, [], rows.slice(0, 1)).losses, /incomplete, but no key/);
  });

  it('names a key whose lease has ended only if its deletion may be lost', () => {
    const doubted = (compacted: number) =>
      repair({ lease: leases(1) }, undefined, [], [rowAt(5, 'lock', 'v', '2')], compacted).doubts;
    assert.deepEqual(
      [doubted(4).isEmpty, listDoubts(doubted(5)), doubted(5).report().losses.length],
      [true, ['lock old'], 1],
    );
  });
});
