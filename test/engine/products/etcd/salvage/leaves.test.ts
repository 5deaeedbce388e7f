// The file is a stand-in whose leaves and holes a test states.
import assert from 'node:assert/strict';
import { boltCounter } from '../../../../../src/engine/formats/bbolt/bytes.ts';
import type { BoltRemains, SoundLeaf } from '../../../../../src/engine/formats/bbolt/remains.ts';
import { bytesField } from '../../../../../src/engine/formats/protobuf-writer.ts';
import { completeKeys } from '../../../../../src/engine/products/etcd/salvage/complete-keys.ts';
import { Doubts } from '../../../../../src/engine/products/etcd/salvage/doubts.ts';
import type { Supply } from '../../../../../src/engine/products/etcd/salvage/patches.ts';
import { type Span, startOf } from '../../../../../src/engine/products/etcd/salvage/positions.ts';
import { encodePosition, keyOfRow, type Run, toRun } from '../../../../../src/engine/products/etcd/salvage/rows.ts';
import { openView, type Scanned, scanKeys, type View } from '../../../../../src/engine/products/etcd/salvage/view.ts';
import { leafOf } from '../../described-leaves.ts';
import { by, message, put, remove, revisionIs, thenPut, txn } from '../salvage-requests.ts';
import { gap, HOLE, listDoubts, logWithHoles, rowAt, showSpans } from './described.ts';

const pages = new Map<number, SoundLeaf>();
const file = { leafReader: () => (id: number) => pages.get(id) } as unknown as BoltRemains;

/** Takes rows such as `5a`, a put of a at revision 5, `6-a` for its deletion, and `7a+` for a put with the lease 1. */
function leaf(text: string): SoundLeaf {
  const rows = Array.from(text.matchAll(/(\d+)(-?)([a-z])(\+?)/g), ([, main, minus, key, plus]) =>
    rowAt(Number(main), key!, minus ? null : 'value', plus ? '1' : null),
  );
  const id = pages.size + 2;
  pages.set(
    id,
    leafOf(
      id,
      rows.map((row) => [encodePosition(row, row.isTombstone), row.message]),
    ),
  );
  return pages.get(id)!;
}

const runOf = (text: string): Run => toRun(file, leaf(text), Infinity)!;
const freed = (...leaves: string[]): Supply => ({ label: 'freed pages', runs: leaves.map(runOf), tree: null });
const puts = (keys: string): Uint8Array[] => keys.split('').map(put);
const asGuest = (request: Uint8Array) => by('guest', request);

interface Setting {
  readonly compacted?: number;
  readonly supplies?: Supply[];
  /** The database has not applied this many of the last entries. */
  readonly unapplied?: number;
}

/** Returns the keys that exist afterwards, and the doubts. Any request of `guest` may have been denied. */
function complete(
  leaves: string[],
  gaps: Span[],
  requests: Uint8Array[],
  { compacted = 0, supplies = [], unapplied = 0 }: Setting = {},
) {
  const isGuest = (request: Uint8Array): boolean => Buffer.from(request).includes('guest');
  const log = logWithHoles(
    requests.map((request) => (request === HOLE || isGuest(request) ? request : by('root', request))),
  );
  const auth = {
    rows: new Map([
      ['authEnabled', Buffer.of(1)],
      ['authRevision', boltCounter(5)],
    ]),
    isWhole: true,
  };
  const schema = {
    applied: log.last - unapplied,
    buckets: new Map([['auth', auth]]),
    compaction: { scheduled: compacted, finished: compacted },
  };
  const doubts = new Doubts();
  const completed = completeKeys(schema, { runs: leaves.map(runOf), gaps, torn: [] }, { supplies, log, doubts });
  const keys = new Set<string>();
  for (const row of completed.history.rows()) {
    if (row.isTombstone) keys.delete(keyOfRow(row));
    else keys.add(keyOfRow(row));
  }
  return { ...completed, doubts, found: [[...keys].sort().join(''), ...listDoubts(doubts)] };
}

describe('a gap in described leaves that the log cannot prove', () => {
  /** Revisions 4 and 5 are lost. The entries between the puts of b and of y have made them. */
  const between = (...requests: Uint8Array[]) =>
    complete(['2a 3b', '6y 7z'], [gap(4, 6)], [...puts('ab'), ...requests, ...puts('yz')]);

  it('is closed without a doubt if it can after all', () => {
    const { found, doubts, isEndProven, compacted } = between(put('c'), remove('a'));
    assert.deepEqual([found, doubts.isEmpty, isEndProven, compacted], [['bcyz'], true, true, 0]);
  });

  it('names the keys whose last write may have been denied, and compacts the history', () => {
    const { found, compacted, doubts } = between(asGuest(put('c')), asGuest(put('d')), put('d'));
    assert.deepEqual([found, compacted, doubts.report().losses.length], [['abcdyz', 'c damaged'], 5, 2]);
  });

  it('calls a key old that may have been deleted, or that already had the value', () => {
    assert.deepEqual(between(asGuest(remove('a')), asGuest(put('c')), put('d')).found, ['bcdyz', 'a old', 'c damaged']);
    assert.deepEqual(between(put('c'), asGuest(remove('c')), asGuest(put('d'))).found, ['abdyz', 'c old', 'd damaged']);
  });

  it('takes no guess for a key that has a later row, and does not doubt that key', () => {
    const requests = [...puts('ab'), asGuest(put('c')), asGuest(put('d')), put('e'), put('y'), remove('c'), put('z')];
    assert.deepEqual(complete(['2a 3b', '6y 7-c 8z'], [gap(4, 6)], requests).found, ['abdeyz', 'd damaged']);
  });

  it('does not guess a write for which no revision is left between two rows', () => {
    const requests = [
      put('a'),
      asGuest(put('x')),
      put('b'),
      asGuest(put('c')),
      asGuest(put('d')),
      put('e'),
      put('y'),
      asGuest(put('w')),
      put('z'),
    ];
    assert.deepEqual(complete(['2a 3b', '6y 7z'], [gap(4, 6)], requests).found, ['abcdeyz', 'c damaged', 'd damaged']);
  });

  it('does not guess a write that is too far from the gap, although a hole in the log hides the rows between', () => {
    const near = [...puts('ab'), asGuest(put('x')), HOLE, HOLE, ...puts('yz')];
    assert.deepEqual(complete(['2a 3b 4h', '6y 7z'], [gap(5, 6)], near).found, ['abhyz', 'revision 5-5 old']);
    // Here the hole has written so many rows that no entry before the gap is found to start from.
    const rows = Array.from({ length: 48 }, (_, n) => `${n + 3}h`).join(' ');
    const far = [asGuest(put('x')), put('a'), ...Array<Uint8Array>(49).fill(HOLE), ...puts('yz')];
    assert.deepEqual(complete([`2a ${rows}`, '52y 53z'], [gap(51, 52)], far).found, ['ahyz', 'revision 51-51 old']);
  });

  it('stays a range if the log begins inside it', () => {
    assert.deepEqual(complete(['2a 3b', '6y 7z'], [gap(4, 6)], puts('dyz')).found, ['abdyz', 'revision 4-5 old']);
  });

  it('does not let the revision go back if the end is lost', () => {
    const { found, history } = complete(['2a 3b'], [gap(4)], [...puts('ab'), asGuest(put('c')), asGuest(remove('c'))]);
    assert.deepEqual([found, history.lastRevision()], [['ab', 'c old'], 5]);
  });

  it('brings back no compacted key that the log deletes later, and names one that it may have changed', () => {
    const after = (...later: Uint8Array[]) =>
      complete(['2a 3b', '6y 7z'], [gap(4, 6)], [...puts('abcdyz'), ...later], { compacted: 9 }).found;
    assert.deepEqual(after(), ['abcdyz', 'revision 4-5 missing']);
    assert.deepEqual(after(remove('c')), ['abdyz', 'revision 4-5 missing']);
    assert.deepEqual(after(asGuest(put('c'))), ['abcdyz', 'c damaged', 'revision 4-5 missing']);
  });

  it('doubts the entries that are applied again if a reused page already holds their rows', () => {
    assert.deepEqual(complete(['2a 3b'], [], puts('xab'), { unapplied: 2 }).found, ['ab', 'entry 3-4 old']);
  });
});

describe('the rows from other copies of described leaves', () => {
  /** Revisions 4 and 5 are lost, and the history is compacted up to 9. */
  const patch = (supplies: Supply[], requests: Uint8Array[] = [], later = '10z') =>
    complete(['2a 3b', later], [gap(4, 6)], requests, { compacted: 9, supplies });
  const older = () => freed('3b 4c 5d 6x');

  it('are exact after the compaction, or from a copy that has been compacted as far', () => {
    assert.deepEqual(complete(['2a 3b', '6z'], [gap(4, 6)], [], { supplies: [older()] }).found, ['abcdz']);
    const tree = { applied: 1, compaction: { scheduled: 9, finished: 9 }, gaps: [] };
    assert.deepEqual(patch([{ ...older(), tree }]).found, ['abcdz']);
  });

  it('come with the caveat of their copy', () => {
    const caveat = 'It may be of another cluster.';
    assert.deepEqual(
      complete(['2a 3b', '6z'], [gap(4, 6)], [], { supplies: [{ ...older(), caveat }] }).doubts.report().losses,
      [caveat],
    );
  });

  it('are named if their keys may have been deleted since', () => {
    assert.deepEqual(patch([older()]).found, ['abcdz', 'c old', 'd old']);
    for (const deletion of [asGuest(remove('c')), deleteAt(3)])
      assert.deepEqual(patch([older()], [deletion]).found, ['abcdz', 'c old', 'd old']);
  });

  it('are dropped if another copy, the log or the end of a lease shows that they are gone', () => {
    const GONE = ['abdz', 'd old'];
    assert.deepEqual(patch([freed('3b 4c 5d 6x', '3b 5d 6x')]).found, GONE);
    assert.deepEqual(patch([freed('3b 4c 5d 6x', '8-c')]).found, GONE);
    assert.deepEqual(patch([freed('3b 4c+ 5d 6x')]).found, GONE);
    for (const deletion of [remove('c'), deleteAt(4)]) assert.deepEqual(patch([older()], [deletion]).found, GONE);
    assert.deepEqual(patch([freed('3b 4c 5-c 6x')]).found, ['abz']);
  });

  it('are named if a hole after their last write may hide a deletion', () => {
    assert.deepEqual(patch([older()], [put('c'), HOLE, put('d')]).found, ['abcdz', 'c old']);
  });

  it('need no doubt if the key has a later row, or the log ends with that very write', () => {
    assert.deepEqual(patch([older()], [], '10c').found, ['abcd', 'd old']);
    assert.deepEqual(patch([older()], [txn(revisionIs('c', 0), thenPut('c'))]).found, ['abcdz', 'd old']);
  });
});

/** Deletes the key c if it has this revision. */
function deleteAt(revision: number): Uint8Array {
  return txn(revisionIs('c', revision), message(2, message(3, bytesField(1, 'c'))));
}

describe('the gaps of a described tree', () => {
  const hole = (lower?: number) => ({
    kind: 'hole',
    torn: null,
    lower: lower === undefined ? null : encodePosition(startOf(lower)),
  });

  /** The walk offers each leaf for recall with its first key and that of the next leaf, as the real one does. */
  function scan(
    pieces: (SoundLeaf | ReturnType<typeof hole>)[],
    compacted = 0,
    changed: number[] = [],
    other: Scanned | null = null,
  ) {
    const firstKey = (piece?: (typeof pieces)[number]) =>
      piece && 'page' in piece ? piece.page.bytes.subarray(piece.cells.keys[0], piece.cells.values[0]) : null;
    let recalled = 0;
    const walkUnknown = (
      _root: unknown,
      _reached: unknown,
      recall: (id: number, first: Buffer, upper: Buffer | null) => object | null,
    ) =>
      pieces.map((piece, n) => {
        if (!('page' in piece)) return piece;
        const known = recall(piece.page.id, firstKey(piece)!, firstKey(pieces[n + 1]));
        recalled += Number(known !== null);
        return known ?? { kind: 'leaf', ...piece, lower: firstKey(piece) };
      });
    const view = { file: { walkUnknown }, compaction: { scheduled: compacted } } as unknown as View;
    const keys = scanKeys(view, changed, other);
    return { view, keys, recalled, gaps: showSpans(keys.gaps) };
  }

  it('are its holes, and the revisions that are missing after the compaction', () => {
    assert.equal(scan([leaf('2a 3b'), leaf(''), leaf('4c')]).gaps, '');
    assert.equal(scan([leaf('2a'), hole(3), hole(5), leaf('7c'), hole()]).gaps, '3-7 7.1-');
    assert.deepEqual(
      [0, 4, 6].map((compacted) => scan([leaf('2a'), leaf('7c')], compacted).gaps),
      ['2.1-7', '5-7', ''],
    );
    assert.deepEqual(
      [1, 5].map((lower) => scan([leaf('2a'), hole(lower), leaf('7c')]).gaps),
      ['2.1-7', '2.1-7'],
    );
  });

  it('include a leaf with a row that is known to have changed, which is kept as torn', () => {
    const leaves = [leaf('2a'), leaf('3b 4c'), leaf('5d')];
    for (const main of [3, 4]) {
      const { gaps, keys } = scan(leaves, 0, [main]);
      assert.deepEqual([gaps, keys.torn.length], ['3-5', 1]);
    }
  });

  it('do not depend on whether the other transaction was scanned first', () => {
    const [start, holed, end] = [leaf('2a'), leaf('3b 5c'), leaf('6d')];
    const compacted = scan([start, holed, end], 5);
    assert.deepEqual([compacted.gaps, scan([start, holed, end], 5, [], compacted).recalled], ['', 3]);
    const { gaps, recalled } = scan([start, holed, end], 2, [], compacted);
    assert.deepEqual([gaps, recalled], ['3-6', 2]);
    assert.equal(scan([start, holed, leaf('5x')], 5, [], compacted).recalled, 1);
  });
});

describe('a described transaction', () => {
  const rows = (pairs: Record<string, Buffer>) => ({
    kind: 'leaf',
    ...leafOf(
      1,
      Object.entries(pairs).map(([key, value]) => [Buffer.from(key), value]),
    ),
  });
  const HOLE = { kind: 'hole' };
  const applied = rows({ consistent_index: boltCounter(7) });

  function open(buckets: Record<string, object[]>): View | null {
    const remains = { readBuckets: () => new Map(Object.entries(buckets)), walk: (pieces: object[]) => pieces };
    return openView(remains as never, { origin: 'newest' } as never, 'its db');
  }

  it('is used only if it has its keys, and a whole meta bucket that shows the applied entry', () => {
    assert.equal(open({ key: [], meta: [applied] })?.applied, 7);
    const indexes = [boltCounter(0), Buffer.of(7), Buffer.alloc(8, 255)].map((index) => [
      rows({ consistent_index: index }),
    ]);
    for (const meta of [[applied, HOLE], [], ...indexes]) assert.equal(open({ key: [], meta }), null);
    assert.deepEqual([open({ meta: [applied] }), open({ key: [] })], [null, null]);
  });

  it('shows how far it is compacted, and which of its buckets are incomplete', () => {
    const compaction = rows({
      finishedCompactRev: encodePosition(startOf(4)),
      scheduledCompactRev: encodePosition(startOf(6)),
    });
    const view = open({ key: [], meta: [applied, compaction], lease: [HOLE, rows({ a: Buffer.of(1) })] })!;
    assert.deepEqual([view.compaction, [...view.buckets.keys()]], [{ scheduled: 6, finished: 4 }, ['meta', 'lease']]);
    assert.deepEqual(view.buckets.get('lease'), { rows: new Map([['a', Buffer.of(1)]]), isWhole: false });
  });
});
