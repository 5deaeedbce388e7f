import assert from 'node:assert/strict';
import type { KeyCondition, KeyOperation } from '../../../../../src/engine/disk/keys.ts';
import type { EtcdRequest } from '../../../../../src/engine/products/etcd/data/requests.ts';
import { Assumptions } from '../../../../../src/engine/products/etcd/salvage/assumptions.ts';
import { Machine, type Prediction, toKeyState } from '../../../../../src/engine/products/etcd/salvage/machine.ts';
import { decodeRow } from '../../../../../src/engine/products/etcd/salvage/rows.ts';
import { WatchedKeys } from '../../../../../src/engine/products/etcd/salvage/watched-keys.ts';
import { request, rowAt, SURROUNDINGS } from './described.ts';

const put = (key: string, lease: string | null = null): KeyOperation => ({
  kind: 'put',
  key,
  value: Buffer.from('new'),
  lease,
});
const remove = (key: string, end?: string): KeyOperation => ({
  kind: 'delete',
  key,
  ...(end !== undefined && { end }),
});
const END_LEASE: KeyOperation = { kind: 'end-lease', lease: 'a' };
const either = (...conditions: KeyCondition[]): EtcdRequest =>
  request([put('yes')], { conditions, onFailure: [put('no')] });

/** At revision 10, `a` and `b` exist, `b` with the lease a, and `gone` has been deleted. */
function machineAt(isGuessing = false): Machine {
  const rows = { b: rowAt(6, 'b', 'old', 'a'), a: rowAt(5, 'a', 'old'), gone: rowAt(7, 'gone', null) };
  const states = new Map(Object.entries(rows).map(([key, row]) => [key, toKeyState(row, true)]));
  return new Machine(states, 10, SURROUNDINGS, isGuessing);
}

function show({ writes, isCertain, isDecided }: Prediction): string {
  const keys = writes.map(({ key, content }) => (content === null ? `-${key}` : key)).join(' ') || 'nothing';
  return `${keys}${isDecided ? '' : ', undecided'}${isCertain ? '' : ', uncertain'}`;
}

describe('the prediction of what a described entry has written', () => {
  const OPEN = 'yes, undecided, uncertain';
  const CASES: [title: string, request: EtcdRequest, expected: string, whenGuessing?: string][] = [
    ['a put', request([put('c')]), 'c'],
    ['a put that may be denied', request([put('c')], { user: 'guest' }), 'c, uncertain'],
    ['a put beside a read of the history', request([put('c')], { readsHistory: true }), 'c, uncertain'],
    ['a put with a lease', request([put('c', 'a')]), 'c'],
    ['a put with a lease that may not exist', request([put('c', 'f'), put('d')]), 'c d, uncertain'],
    ['a put with an ended lease', request([put('d'), put('c', 'e')]), 'nothing', 'nothing, uncertain'],
    [
      'a put that keeps the value of no key',
      request([{ kind: 'put', key: 'gone', lease: null }]),
      'nothing',
      'nothing, uncertain',
    ],
    [
      'a put that keeps the lease of no key',
      request([{ kind: 'put', key: 'c', value: Buffer.of(1) }]),
      'nothing',
      'nothing, uncertain',
    ],
    ['a deletion of no key, even if it may be denied', request([remove('gone')], { user: 'guest' }), 'nothing'],
    ['a deletion of a range', request([remove('a', 'z')]), '-a -b'],
    ['a deletion up to a key', request([remove('a', 'b')]), '-a'],
    ['two deletions of one key', request([remove('b'), remove('b', 'z'), remove('a')]), '-b -a'],
    ['the end of a lease', request([END_LEASE]), '-b'],
    ['a transaction within another', request([put('yes')], { isNested: true }), OPEN],
    ['an unknown comparison', either({ key: 'a', exists: true }, null), OPEN],
    [
      'one beside a comparison that fails',
      either(null, { key: 'gone', exists: true }),
      'no',
      'no, undecided, uncertain',
    ],
    ['a comparison with the value', either({ key: 'a', value: Buffer.from('old') }), 'yes', OPEN],
    [
      'a comparison with another value',
      either({ key: 'a', value: Buffer.from('x') }),
      'no',
      'no, undecided, uncertain',
    ],
    ['a comparison with the revision', either({ key: 'a', revision: 5 }, { key: 'gone', revision: 0 }), 'yes', OPEN],
    ['a comparison with a later revision', either({ key: 'a', revision: 6 }, { key: 'gone', revision: 8 }), 'no', OPEN],
    ['a comparison with an earlier revision', either({ key: 'a', revision: 4 }), 'no', 'no, undecided, uncertain'],
    [
      'a comparison with the revision of a deletion',
      either({ key: 'gone', revision: 7 }),
      'no',
      'no, undecided, uncertain',
    ],
  ];
  for (const [title, given, expected, whenGuessing = expected] of CASES)
    it(`is "${expected}" for ${title}`, () => {
      assert.deepEqual(
        [false, true].map((isGuessing) => show(machineAt(isGuessing).predict(given, 1))),
        [expected, whenGuessing],
      );
    });

  it('numbers rows and versions as etcd does, and makes no revision for nothing', () => {
    const machine = machineAt();
    const apply = (...operations: KeyOperation[]): string[] =>
      machine.commit(machine.predict(request(operations), 1), request(operations)).map((row) => {
        const { key, value, lease, createRevision, version } = decodeRow(row);
        const content = [key, Buffer.from(value), lease, createRevision, version].join();
        return `${row.main}.${row.sub} ${row.isTombstone ? `-${key}` : content}`;
      });
    assert.deepEqual(apply(put('a'), put('gone'), { kind: 'put', key: 'b' }), [
      '11.0 a,new,,5,2',
      '11.1 gone,new,,11,1',
      '11.2 b,old,a,6,2',
    ]);
    assert.deepEqual([apply(remove('c')), apply(remove('c', 'z')), apply(remove('gone'))], [[], ['12.0 -gone'], []]);
  });

  it('guesses that only the first of two comparisons with one revision holds', () => {
    const machine = machineAt(true);
    const given = either({ key: 'a', revision: 8 });
    machine.commit(machine.predict(given, 1), given);
    assert.match(show(machine.predict(given, 2)), /^no,/);
  });

  it('depends on a lost row if it reads a key whose newest row may be lost', () => {
    const from = (given: EtcdRequest, machine = machineAt()) =>
      [0, 1, 4, 5].find((upTo) => machine.dependsOnLost(given, upTo));
    const reading = [
      either(null, { key: 'a', exists: true }),
      request([remove('a')]),
      request([], { onFailure: [put('c'), { kind: 'put', key: 'a', lease: null }] }),
    ];
    assert.deepEqual(
      [...reading, request([{ kind: 'put', key: 'a', value: Buffer.of(1) }])].map((given) => from(given)),
      [5, 5, 5, 5],
    );
    assert.deepEqual(
      [remove('c'), remove('a', 'b'), END_LEASE, put('a')].map((each) => from(request([each]))),
      [1, 1, 1, undefined],
    );
    const rewritten = machineAt();
    rewritten.commit(rewritten.predict(request([put('a')]), 1), request([]));
    assert.equal(from(request([remove('a')]), rewritten), undefined);
  });
});

describe('an assumption about a described entry', () => {
  const wrote = (key: string, isCertain = true): Prediction => ({
    writes: [{ key, content: null }],
    isCertain,
    isDecided: true,
  });
  const NOTHING: Prediction = { writes: [], isCertain: true, isDecided: true };

  it('makes later entries ambiguous that depend on it, until a row confirms it', () => {
    const assumptions = new Assumptions();
    const onKey = (key: string) => ({ conditions: [null, { key, exists: true as const }] });
    const ambiguous = (): boolean[] =>
      [
        [request([put('x')], { ...onKey('a'), onFailure: [put('y')] }), wrote('x')] as const,
        [request([put('x')], onKey('later')), NOTHING] as const,
        [request([], { onFailure: [remove('x'), remove('a')] }), NOTHING] as const,
        [request([remove('x', 'y')]), NOTHING] as const,
        [request([END_LEASE]), NOTHING] as const,
        [request([put('x')], onKey('a')), wrote('x')] as const,
        [request([], { ...onKey('a'), onFailure: [put('x')] }), wrote('x')] as const,
        [request([remove('earlier')], onKey('earlier')), NOTHING] as const,
        [request([remove('a')]), wrote('a')] as const,
      ].map(([given, prediction]) => assumptions.isAmbiguous(given, prediction));
    assumptions.add(wrote('earlier'));
    assert.equal(ambiguous().includes(true), false);
    assumptions.add(wrote('a', false));
    assumptions.add(wrote('later'));
    assert.deepEqual(ambiguous(), [true, true, true, true, true, false, false, false, false]);
    assumptions.confirm();
    assert.equal(ambiguous().includes(true), false);
  });
});

describe('the keys that are followed for described entries', () => {
  function follow(...requests: EtcdRequest[]) {
    const watched = new WatchedKeys();
    for (const each of requests) watched.addRequest(each);
    for (const key of 'abcdefg')
      for (const main of [5, 9, 7]) watched.note(rowAt(main, key, 'v', key === 'g' ? 'a' : null));
    for (const { main } of watched.states.values()) assert.equal(main, 9);
    const keys = Array.from(watched.states, ([key, { value }]) => (value === null ? key : key.toUpperCase()));
    return [keys.join(''), watched.names && [...watched.names].sort().join('')];
  }

  it('are those that they name, with the value if that is compared or kept', () => {
    const conditions = [null, { key: 'a', revision: 1 }, { key: 'b', value: Buffer.of(1) }];
    assert.deepEqual(follow(request([put('c'), { kind: 'put', key: 'd' }], { conditions, onFailure: [remove('e')] })), [
      'aBcDe',
      'abcde',
    ]);
  });

  it('are all in their ranges, and all with their leases', () => {
    assert.deepEqual(
      follow(request([remove('f', 'g'), remove('b', 'd'), remove('a', 'c'), remove('b', 'c'), remove('e', 'a')])),
      ['abcf', undefined],
    );
    assert.deepEqual(follow(request([END_LEASE])), ['g', undefined]);
  });
});
