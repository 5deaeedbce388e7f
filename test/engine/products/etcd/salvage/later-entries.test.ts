import assert from 'node:assert/strict';
import { boltCounter } from '../../../../../src/engine/formats/bbolt/bytes.ts';
import { varintField } from '../../../../../src/engine/formats/protobuf-writer.ts';
import { Doubts } from '../../../../../src/engine/products/etcd/salvage/doubts.ts';
import { doubtLostEntries, emptyLog } from '../../../../../src/engine/products/etcd/salvage/kept-log.ts';
import { applyLaterEntries } from '../../../../../src/engine/products/etcd/salvage/later-entries.ts';
import { proveWindow } from '../../../../../src/engine/products/etcd/salvage/replay-window.ts';
import { keyOfRow } from '../../../../../src/engine/products/etcd/salvage/rows.ts';
import { salvageDb } from '../../../../../src/engine/products/etcd/salvage/salvaged-db.ts';
import { logOf, message, put, remove, revisionIs, thenPut, txn } from '../salvage-requests.ts';
import { gap, historyOf, HOLE, listDoubts, logWithHoles, rowAt, SURROUNDINGS } from './described.ts';

describe('the described entries behind damage', () => {
  /** The base has applied entry 1, and holds the key a at revision 2. */
  function apply(requests: Uint8Array[], doubted?: string) {
    const doubts = new Doubts();
    const meta = { rows: new Map([['term', boltCounter(1)]]), isWhole: true };
    const schema = { applied: 1, buckets: new Map([['meta', meta]]), compaction: { scheduled: 0, finished: 0 } };
    const base = { label: 'its db', origin: 'newest', schema, keys: { runs: [], gaps: [], torn: [] } } as const;
    const db = salvageDb(base, { log: logOf([]), supplies: [], others: [] }, doubts);
    db.history.add([rowAt(2, 'a')]);
    if (doubted !== undefined) doubts.name(doubted, 'old');
    const result = applyLaterEntries(db, { ...logWithHoles(requests), lastTerm: 4, isEndKnown: true, copy: null }, 1)!;
    const keys = Array.from(result.history.rows(), (row) => `${row.isTombstone ? '-' : ''}${keyOfRow(row)}`).join(' ');
    return { ...result, found: [keys, ...listDoubts(doubts)], losses: doubts.report().losses.length };
  }
  const ifUnchanged = txn(revisionIs('a', 2), thenPut('b'));

  it('get their own revisions if nothing is lost, and the result is still not called exact', () => {
    const { found, losses, compacted, applied, buckets } = apply([ifUnchanged, remove('a')]);
    assert.deepEqual([found, losses, compacted, applied], [['a b -a'], 1, 0, 3]);
    assert.deepEqual(Object.fromEntries(buckets.get('meta')!), {
      term: boltCounter(4),
      consistent_index: boltCounter(3),
    });
  });

  it('are only guessed if a key of the base is in doubt', () => {
    const { found, losses, compacted, buckets } = apply([ifUnchanged], 'z');
    assert.deepEqual([found, losses, compacted], [['a b', 'b damaged', 'z old'], 3, 3]);
    assert.deepEqual(buckets.get('meta')!.get('scheduledCompactRev')!.subarray(0, 8), boltCounter(3));
  });

  it('may each have failed if there is a hole or an alarm among them', () => {
    assert.deepEqual(apply([put('b'), HOLE, put('c')]).found, ['a b c', 'b damaged', 'c damaged', 'entry 3-3 old']);
    assert.deepEqual(apply([message(10, varintField(1, 1)), put('c')]).found, ['a c', 'c damaged']);
  });

  it('are announced as lost as far as the member is known to have held them', () => {
    const lost = (
      heldTo: number | null,
      later: { last: number; isEndKnown: boolean } | null,
      forcedCutEnd = 0,
    ): string => {
      const doubts = new Doubts();
      doubtLostEntries({ ...emptyLog(10), last: 20, heldTo, survey: { forcedCutEnd } as never }, 10, later, doubts);
      return listDoubts(doubts).join();
    };
    assert.deepEqual(
      [20, 21, null].map((heldTo) => lost(heldTo, null)),
      ['', 'entry 21-21 old', 'entry 21- old'],
    );
    assert.deepEqual(
      [null, 30, 31].map((heldTo) => lost(heldTo, { last: 30, isEndKnown: true })),
      ['', '', 'entry 31- old'],
    );
    assert.equal(lost(20, { last: 30, isEndKnown: false }), 'entry 31- old');
    assert.deepEqual(
      [10, 11].map((end) => lost(20, null, end)),
      ['', 'entry 11-11 old'],
    );
  });
});

describe('the proof of a described entry with several writes', () => {
  /** The first row of revision 11 is that of a, and the given spans are lost. */
  function prove(
    second: string | null,
    gaps = [{ from: { main: 11, sub: 1 }, to: gap(12).from }],
    request = txn(thenPut('a'), thenPut('b')),
  ) {
    const rows = [rowAt(11, 'a'), ...(second === null ? [] : [{ ...rowAt(11, second), sub: 1 }]), rowAt(12, 'z')];
    const job = {
      history: historyOf(rows),
      log: logOf([request, put('z')]),
      applied: 3,
      states: new Map(),
      isEndIntact: true,
      surroundings: SURROUNDINGS,
    };
    const proof = proveWindow({ start: { index: 1, revision: 10 }, end: { index: 3, revision: 12 }, gaps }, job, 0);
    return proof.kind === 'proven' ? proof.rows.map(keyOfRow) : proof.reason;
  }

  it('needs each write to equal its row or to lie in a gap, and each row to be one of the writes', () => {
    assert.deepEqual([prove(null), prove('b', [])], [['b'], []]);
    assert.deepEqual(
      [prove('x', []), prove(null, []), prove('b', [], put('a'))],
      ['rows-differ', 'rows-differ', 'rows-differ'],
    );
  });
});
