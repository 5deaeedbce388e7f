import assert from 'node:assert/strict';
import { bytesField } from '../../../../../src/engine/formats/protobuf-writer.ts';
import { completeKeys } from '../../../../../src/engine/products/etcd/salvage/complete-keys.ts';
import { Doubts } from '../../../../../src/engine/products/etcd/salvage/doubts.ts';
import { addTornRows } from '../../../../../src/engine/products/etcd/salvage/guessed-rows.ts';
import { findLastRequests } from '../../../../../src/engine/products/etcd/salvage/last-requests.ts';
import { readLogFacts } from '../../../../../src/engine/products/etcd/salvage/log-facts.ts';
import { patchGaps, type Supply } from '../../../../../src/engine/products/etcd/salvage/patches.ts';
import {
  contains,
  mayFollow,
  type Span,
  splitAt,
  startOf,
} from '../../../../../src/engine/products/etcd/salvage/positions.ts';
import type { Row, Run } from '../../../../../src/engine/products/etcd/salvage/rows.ts';
import { doubtLaterEntries, nameKeysOf } from '../../../../../src/engine/products/etcd/salvage/salvaged-db.ts';
import { type ViewKeys, withLostEdges, withLostEnd } from '../../../../../src/engine/products/etcd/salvage/view.ts';
import { WatchedKeys } from '../../../../../src/engine/products/etcd/salvage/watched-keys.ts';
import { findNeighbours, findWindows, listDigests } from '../../../../../src/engine/products/etcd/salvage/windows.ts';
import { by, elsePut, logOf, message, put, remove, revisionIs, thenPut, txn } from '../salvage-requests.ts';
import {
  gap,
  historyOf,
  HOLE,
  listDoubts,
  logWithHoles,
  request,
  rowAt,
  showSpans,
  SURROUNDINGS,
} from './described.ts';

const removeRange = (from: string, end: string) => message(5, bytesField(1, from), bytesField(2, end));
const runOf = (first: number, last: number) => ({ first: startOf(first), last: startOf(last) }) as Run;
const compactedAt = (scheduled: number, finished = scheduled) => ({ scheduled, finished });

describe('the positions of rows', () => {
  it('follow each other without a gap after the compaction', () => {
    const next = [
      [5, 1],
      [5, 2],
      [6, 0],
      [6, 1],
      [7, 0],
      [9, 0],
    ].map(([main, sub]) => ({ main: main!, sub: sub! }));
    const allowed = (compacted: number): string =>
      next.map((each) => Number(mayFollow(startOf(5), each, compacted))).join('');
    assert.deepEqual([0, 6, 8].map(allowed), ['101000', '111110', '111111']);
    assert.deepEqual(
      [2, 3].map((main) => mayFollow(startOf(0), startOf(main), 0)),
      [true, false],
    );
  });

  it('are in a span from its start up to but not including its end', () => {
    assert.deepEqual(
      [4, 5, 7, 8].map((main) => contains(gap(5, 8), startOf(main))),
      [false, true, true, false],
    );
    assert.equal(showSpans(splitAt([gap(2, 5), gap(3, 8), gap(5, 9)], startOf(5))), '2-5 3-5 5-8 5-9');
  });
});

describe('the edges of a described tree', () => {
  const keysOf = (runs: [number, number][], gaps: Span[] = []) =>
    ({ runs: runs.map((run) => runOf(...run)), gaps }) as unknown as ViewKeys;

  it('are lost if another transaction has compacted rows beyond them', () => {
    const gapsOf = (keys: ViewKeys, ...other: [number, number][]): string =>
      showSpans(withLostEdges(keys, keysOf(other), 50).gaps);
    const middle = keysOf(
      [
        [20, 25],
        [28, 30],
      ],
      [gap(26, 28)],
    );
    assert.deepEqual(
      [gapsOf(middle, [20, 30]), gapsOf(middle, [20, 30], [51, 60]), gapsOf(middle)],
      ['26-28', '26-28', '26-28'],
    );
    assert.equal(gapsOf(middle, [19, 30], [50, 60]), '0-20 26-28 30.1-');
    assert.equal(gapsOf(keysOf([[20, 30]], [gap(10, 20), gap(31)]), [10, 30], [40, 45]), '10-20 31-');
    assert.equal(gapsOf(keysOf([[20, 30]], [gap(15, 20)]), [10, 30]), '0-20');
    assert.equal(gapsOf(keysOf([]), [10, 30]), '0-');
  });

  it('get one open end if something else shows that rows are missing', () => {
    const ends = [keysOf([[2, 9]], [gap(4, 5)]), keysOf([[2, 9]], [gap(12)]), keysOf([])].map((keys) =>
      showSpans(withLostEnd(keys).gaps),
    );
    assert.deepEqual(ends, ['4-5 10-', '12-', '0-']);
  });
});

describe('the patches for the gaps of a described tree', () => {
  const schema = { applied: 100, buckets: new Map(), compaction: compactedAt(10) };
  const loose = (label: string, ...runs: [number, number][]): Supply => ({
    label,
    runs: runs.map((run) => runOf(...run)),
    tree: null,
  });
  const tree = (label: string, last: number, more: Partial<Supply['tree']> = {}): Supply => ({
    ...loose(label, [2, last]),
    tree: { applied: 90, compaction: compactedAt(10), gaps: [], ...more },
  });
  const patch = (gaps: Span[], ...supplies: Supply[]): string[] => {
    const { open, used, opened } = patchGaps(gaps, schema, supplies);
    return [showSpans(open), ...[used, opened].map((some) => some.map(({ label }) => label).join(''))];
  };

  it('close only what a copy really covers', () => {
    assert.deepEqual(patch([gap(20, 30)], loose('a', [2, 19], [30, 40]), loose('b', [15, 22], [26, 35])), [
      '22.1-26',
      'b',
      'ab',
    ]);
    assert.deepEqual(patch([gap(20, 30)], tree('a', 25)), ['26-30', 'a', 'a']);
    assert.deepEqual(patch([gap(20, 30)], tree('a', 40, { gaps: [gap(22, 24)] })), ['22-24', 'a', 'a']);
    assert.equal(patch([gap(20, 30)], tree('a', 40, { compaction: compactedAt(24) }))[0], '20-25');
  });

  it('take nothing for a lost end from a later transaction', () => {
    assert.deepEqual(
      [100, 101].map((applied) => patch([gap(20, 22), gap(30)], tree('a', 40, { applied }))[0]),
      ['41-', '30-'],
    );
    assert.deepEqual(
      [patch([gap(30)], tree('a', 40, { applied: 101 })), patch([gap(30, 35)], tree('a', 40, { applied: 101 }))],
      [
        ['30-', '', 'a'],
        ['', 'a', 'a'],
      ],
    );
  });

  it('open further copies for as long as a row may have been compacted away', () => {
    const older = tree('a', 40, { compaction: compactedAt(10, 9) });
    assert.deepEqual(
      [gap(10, 11), gap(11, 12)].map((each) => patch([each], older, tree('b', 40))[2]),
      ['ab', 'a'],
    );
    assert.deepEqual([patch([gap(5, 8)], tree('a', 40), older)[2], patch([], older)[2]], ['a', '']);
    const { patches } = patchGaps([gap(5, 8)], schema, [loose('c', [2, 9]), older, tree('b', 40)]);
    assert.deepEqual(
      patches[0]!.copies.map(({ isCompacted }) => isCompacted),
      [false, false, true],
    );
  });
});

describe('the entries that wrote the gaps of a described history', () => {
  /** Each letter is a put, from revision 2 and entry 2 on. A dash is a lost revision, and `_` a lost entry. */
  function windowsOf(
    stored: string,
    logged: string,
    gaps: Span[],
    { compacted = 0, applied = logged.length + 1 } = {},
  ): string[] {
    const history = historyOf(
      stored.split('').flatMap((key, n) => (key === '-' ? [] : rowAt(n + 2, key))),
      compacted,
    );
    const log = logWithHoles(logged.split('').map((key) => (key === '_' ? HOLE : put(key))));
    const surrounded = findNeighbours(history, gaps);
    return findWindows(surrounded, readLogFacts(log, applied, listDigests(surrounded)), {
      log,
      applied,
      history,
      isEndIntact: false,
    }).map(
      ({ start, end, gaps: own, lacksEntries }) =>
        `${start?.index ?? ''}..${end?.index ?? ''} for ${showSpans(own)}${lacksEntries ? ', incomplete' : ''}`,
    );
  }
  const [STORED, LOGGED, GAPS] = ['abcd--ghij', 'abcdefghij', [gap(6, 8)]];

  it('reach three matched rows beyond a gap on each side', () => {
    assert.deepEqual(windowsOf(STORED, LOGGED, GAPS), ['3..10 for 6-8']);
    assert.deepEqual(windowsOf('abcd', LOGGED, [gap(6)]), ['3.. for 6-']);
  });

  it('begin at a row that is not compacted if there is one, and use no entry that is ambiguous or not applied', () => {
    assert.deepEqual(
      [4, 6].map((compacted) => windowsOf(STORED, LOGGED, GAPS, { compacted })),
      [['4..10 for 6-8'], ['3..10 for 6-8']],
    );
    assert.deepEqual(windowsOf(STORED, 'abcdcfghij', GAPS), ['2..10 for 6-8']);
    assert.deepEqual(windowsOf(STORED, LOGGED, GAPS, { applied: 9 }), ['3..9 for 6-8']);
  });

  it('have no start if the log begins inside the gap', () => {
    assert.deepEqual(
      [windowsOf(STORED, 'fghij', GAPS), windowsOf('abcd', 'f', [gap(6)])],
      [['..5 for 6-8'], ['.. for 6-']],
    );
  });

  it('are not found if entries and rows have another order, or the log does not reach the database', () => {
    for (const logged of ['abdcefghij', 'ghijefabcd', 'xyz']) assert.deepEqual(windowsOf(STORED, logged, GAPS), []);
    for (const applied of [1, 12]) assert.deepEqual(windowsOf('abcd', LOGGED, [gap(6)], { applied }), []);
  });

  it('stop before a hole in the log, and prove nothing if that hole may hold one of them', () => {
    const around = (logged: string): string[] => windowsOf(STORED, logged, GAPS);
    assert.deepEqual([around('ab_defghij'), around('abcde_ghij')], [['5..10 for 6-8'], ['3..10 for 6-8, incomplete']]);
    // The row of b may be that of a twin in the hole, but only if the hole leaves room for all later revisions.
    assert.deepEqual(around('abcdefgh_j'), ['3..9 for 6-8']);
    assert.deepEqual(
      [6, 7, 8].map((lost) =>
        around(`abcdefgh${'_'.repeat(lost)}j`)
          .join()
          .endsWith('incomplete'),
      ),
      [false, false, true],
    );
  });

  it('are shared by gaps whose entries overlap', () => {
    assert.deepEqual(windowsOf('abc-efgh-jkl', 'abcdefghijkl', [gap(5, 6), gap(10, 11)]), ['2..13 for 5-6 10-11']);
    assert.deepEqual(windowsOf('abc-efghi-klm', 'abcdefghijklm', [gap(5, 6), gap(11, 12)]), [
      '2..8 for 5-6',
      '8..14 for 11-12',
    ]);
    assert.deepEqual(windowsOf('-bc-', 'abcd', [gap(2, 3), gap(5)]), ['.. for 2-3 5-']);
  });
});

describe('the last described request for a key', () => {
  const lastOf = (...requests: Uint8Array[]): string[] => {
    const found = findLastRequests(['c', 'a', 'b'], { log: logOf(requests), applied: 3, surroundings: SURROUNDINGS });
    return Array.from(
      found,
      ([key, { index, digest, needs }]) => `${digest === null ? '-' : ''}${key} at ${index} needs ${needs}`,
    );
  };

  it('is among those that the database has applied, and may be the deletion of a range', () => {
    assert.deepEqual(lastOf(put('a'), remove('a'), put('a')), ['-a at 3 needs 0']);
    assert.deepEqual(lastOf(put('x'), removeRange('a', 'c')), ['-a at 3 needs 0', '-b at 3 needs 0']);
  });

  it('is sure to succeed only if nothing but the revision of its own key can stop it', () => {
    assert.deepEqual(lastOf(txn(revisionIs('a', 7), thenPut('a'))), ['a at 2 needs 7']);
    const conditions = [
      [revisionIs('b', 7)],
      [revisionIs('a', 0)],
      [revisionIs('a', 7), revisionIs('b', 7)],
      [revisionIs('a', 7), elsePut('x')],
    ];
    for (const each of [by('guest', put('a')), ...conditions.map((parts) => txn(...parts, thenPut('a')))])
      assert.deepEqual(lastOf(each), ['a at 2 needs null']);
  });
});

describe('the doubts about a described history', () => {
  it('rank any range below any named key, and that below none', () => {
    const kinds = [
      () => {},
      (each: Doubts) => each.addLoss('x'),
      (each: Doubts) => each.name('a', 'old'),
      (each: Doubts) => each.addEntries(5, 6),
      (each: Doubts) => each.addRevisions(gap(5, 6), 'old'),
      (each: Doubts) => each.addKeys('a', 'b'),
    ];
    const all = kinds.map((add) => {
      const doubts = new Doubts();
      add(doubts);
      return [doubts.isEmpty, doubts.concernsKeys, doubts.weight];
    });
    assert.deepEqual(all, [
      [true, false, 0],
      [false, false, 1],
      [false, true, 1],
      ...Array(3).fill([false, true, 10_000]),
    ]);
  });

  it('join touching revisions only if their risk is the same, and cover all keys if there are too many ranges', () => {
    const doubts = new Doubts();
    for (const [span, risk] of [
      [gap(9, 10), 'old'],
      [gap(2, 3), 'missing'],
      [gap(3, 8), 'old'],
      [gap(4, 6), 'old'],
      [gap(10), 'old'],
    ] as const)
      doubts.addRevisions(span, risk);
    assert.deepEqual(listDoubts(doubts), ['revision 2-2 missing', 'revision 3-7 old', 'revision 9- old']);
    for (let n = 0; n < 150; n++) doubts.addKeys(`k${n}`, `l${n}`);
    assert.deepEqual(listDoubts(doubts).slice(-2), ['key k99-l99 old', 'key - old']);
  });

  it('include the later entries that may now have another outcome', () => {
    const log = logOf([
      txn(revisionIs('x', 1), thenPut('x')),
      put('a'),
      txn(revisionIs('b', 11), thenPut('b'), elsePut('c')),
      removeRange('d', 'e'),
    ]);
    const doubted = (hasLostRights: boolean, key?: string): string[] => {
      const doubts = new Doubts();
      if (key !== undefined) doubts.name(key, 'missing');
      doubtLaterEntries(log, 2, { hasLostRights, isRenumbered: false }, doubts);
      return listDoubts(doubts);
    };
    assert.deepEqual(doubted(false, 'z'), ['b damaged', 'c damaged', 'z missing']);
    assert.deepEqual(doubted(true), ['a old', 'b damaged', 'c damaged', 'key d-e old']);
  });

  it('name no key for the end of a lease, which has none', () => {
    const doubts = new Doubts();
    nameKeysOf(
      request([
        { kind: 'end-lease', lease: '1' },
        { kind: 'delete', key: 'a' },
      ]),
      'old',
      doubts,
    );
    assert.deepEqual(listDoubts(doubts), ['a old']);
  });

  it('include the key of each torn row that is the newest of its key', () => {
    const [history, watched, doubts] = [historyOf([rowAt(7, 'd'), rowAt(12, 'b')]), new WatchedKeys(), new Doubts()];
    for (const key of 'abcde') watched.addKey(key);
    for (const row of history.rows()) watched.note(row);
    const torn: Row[] = [
      rowAt(5, 'a'),
      rowAt(5, 'a'),
      rowAt(6, 'b'),
      rowAt(7, 'd'),
      rowAt(8, 'c', null),
      rowAt(10, 'e'),
    ];
    const added = addTornRows(torn, [gap(2, 3), gap(5, 10)], {
      history,
      watched,
      doubts,
      log: logOf([]),
      applied: 1,
      surroundings: SURROUNDINGS,
    });
    assert.deepEqual([added, Array.from(history.rows(), ({ main }) => main)], [3, [5, 6, 7, 8, 12]]);
    assert.deepEqual(listDoubts(doubts), ['a damaged', 'c missing']);
  });

  it('include every gap that the log does not reach, with old keys unless the compaction had finished there', () => {
    const doubted = (scheduled: number, finished: number) => {
      const doubts = new Doubts();
      const schema = { applied: 100, buckets: new Map(), compaction: compactedAt(scheduled, finished) };
      const { isEndProven } = completeKeys(
        schema,
        { runs: [], gaps: [gap(5, 10)], torn: [] },
        { supplies: [], log: logOf([]), doubts },
      );
      assert.equal(isEndProven, false);
      return [...listDoubts(doubts), doubts.report().losses.length];
    };
    assert.deepEqual(
      [doubted(9, 9), doubted(9, 8)],
      [
        ['revision 5-9 missing', 0],
        ['revision 5-9 old', 0],
      ],
    );
    assert.deepEqual(doubted(7, 7), ['revision 5-7 missing', 'revision 8-9 old', 1]);
  });
});
