import assert from 'node:assert/strict';
import { bytesField } from '../../../../src/engine/formats/protobuf-writer.ts';
import { History } from '../../../../src/engine/products/etcd/salvage/history.ts';
import { END, startOf } from '../../../../src/engine/products/etcd/salvage/positions.ts';
import {
  MAX_WINDOW_BYTES,
  proveWindow,
  type UnprovenReason,
} from '../../../../src/engine/products/etcd/salvage/replay-window.ts';
import { keyOfRow, makeRow } from '../../../../src/engine/products/etcd/salvage/rows.ts';
import type { Window } from '../../../../src/engine/products/etcd/salvage/windows.ts';
import { by, elsePut, logOf, message, put, remove, revisionIs, thenPut, txn, versionIs } from './salvage-requests.ts';

interface Setting {
  /** The keys of the rows that can be read, by revision. */
  readonly stored?: Readonly<Record<number, string>>;
  readonly window?: Partial<Window>;
  readonly compacted?: number;
  readonly lostUpTo?: number;
  readonly isEndIntact?: boolean;
}

/**
 * Returns the keys of the proven rows, or the reason why there is no proof. Unless the setting differs, all revisions
 * from 11 on are lost. Any request of `guest` may be denied.
 */
function replay(requests: readonly Uint8Array[], setting: Setting = {}): string[] | UnprovenReason {
  const { stored = {}, compacted = 0, lostUpTo = 0, isEndIntact = false } = setting;
  const log = logOf(requests);
  const history = new History([], [], compacted);
  const content = { value: Buffer.from('value'), lease: null, createRevision: 2, version: 1 };
  history.add(Object.entries(stored).map(([main, key]) => makeRow(startOf(Number(main)), key, content)));
  const proof = proveWindow(
    { start: { index: 1, revision: 10 }, end: null, gaps: [{ from: startOf(11), to: END }], ...setting.window },
    {
      history,
      log,
      applied: log.last,
      states: new Map(),
      isEndIntact,
      surroundings: { hasLease: () => true, keepsValue: () => false, mayReject: ({ user }) => user === 'guest' },
    },
    lostUpTo,
  );
  return proof.kind === 'proven' ? proof.rows.map(keyOfRow) : proof.reason;
}

/** The lost revisions begin at 11, and the row of one more put follows them. */
function prove(lostRevisions: number, requests: readonly Uint8Array[], setting: Setting = {}) {
  const revision = 11 + lostRevisions;
  const end = { index: requests.length + 2, revision };
  const window = { end, gaps: [{ from: startOf(11), to: startOf(revision) }], ...setting.window };
  return replay([...requests, put('next')], { isEndIntact: true, stored: { [revision]: 'next' }, ...setting, window });
}

describe('the proof of lost rows, on a log that the test builds', () => {
  it('proves writes that may have failed by the number of revisions', () => {
    assert.deepEqual(prove(2, [by('guest', put('a')), txn(versionIs('a', 1), thenPut('b'))]), ['a', 'b']);
    assert.deepEqual(prove(1, [by('guest', put('a')), txn(revisionIs('other', 3), thenPut('b'))]), ['a']);
  });

  it('takes the branch that a known comparison chooses', () => {
    assert.deepEqual(prove(1, [txn(revisionIs('a', 3), thenPut('b'), elsePut('c'))]), ['c']);
  });

  it('needs an entry whose revision is known before the gap', () => {
    assert.equal(prove(1, [put('a')], { window: { start: null } }), 'start-unknown');
  });

  it('proves nothing if entries in a hole of the log may have written the rows', () => {
    assert.equal(prove(1, [put('a')], { window: { lacksEntries: true } }), 'entries-lost');
  });

  it('needs the keys as they were at the start, which a later compaction has removed', () => {
    assert.deepEqual(prove(1, [put('a')], { compacted: 10 }), ['a']);
    assert.equal(prove(1, [put('a')], { compacted: 11 }), 'start-compacted');
  });

  it('proves nothing if a write may have been denied, and the end of the tree is lost', () => {
    assert.equal(replay([by('guest', put('a'))]), 'outcome-unknown');
  });

  it('counts a write without a row as denied only while the end of the tree agrees with the log', () => {
    assert.deepEqual(replay([by('guest', put('a'))], { isEndIntact: true }), []);
    assert.equal(replay([put('a'), by('guest', put('b'))], { isEndIntact: true }), 'outcome-unknown');
  });

  it('proves nothing if a write that cannot fail has no revision', () => {
    assert.equal(prove(1, [put('a'), put('b')]), 'rows-differ');
    assert.equal(prove(1, [by('guest', put('a')), put('b')]), 'rows-differ');
  });

  it('proves nothing if either of two writes may have been denied', () => {
    assert.deepEqual(prove(1, [put('a'), by('guest', put('b'))]), ['a']);
    assert.equal(prove(1, [by('guest', put('a')), by('guest', put('b'))]), 'revision-contested');
  });

  it('proves nothing if either branch of an unknown comparison makes a revision', () => {
    assert.equal(prove(1, [txn(versionIs('a', 7), thenPut('b'), elsePut('c'))]), 'outcome-ambiguous');
  });

  it('proves nothing about a transaction inside a transaction', () => {
    const nested = txn(message(2, message(4, revisionIs('a', 3), thenPut('b'), elsePut('c'))));
    assert.equal(prove(1, [nested]), 'outcome-ambiguous');
  });

  it('proves nothing if a denied write lets a later one succeed in its place', () => {
    const compared = [by('guest', put('a')), put('b'), txn(revisionIs('b', 11), thenPut('b'))];
    assert.equal(prove(2, compared), 'outcome-ambiguous');
    assert.equal(prove(3, [put('a'), by('guest', remove('a')), put('b'), remove('a')]), 'outcome-ambiguous');
  });

  it('does not choose between two branches that write if the row of the compared key may be lost', () => {
    const requests = [txn(revisionIs('old', 3), thenPut('b'), elsePut('c'))];
    assert.equal(prove(1, requests, { lostUpTo: 5 }), 'branch-unknown');
  });

  it('gives up if the lost rows would take too much memory', () => {
    const large = message(4, bytesField(1, 'a'), bytesField(2, Buffer.alloc(MAX_WINDOW_BYTES / 8)));
    assert.equal(prove(8, Array<Uint8Array>(8).fill(large)), 'too-large');
  });

  it('does not conclude that a last comparison has failed if the row of its key may be lost', () => {
    const requests = [put('a'), txn(revisionIs('old', 3), thenPut('old'))];
    assert.deepEqual(replay(requests), ['a']);
    assert.equal(replay(requests, { lostUpTo: 5 }), 'lost-key-unconfirmed');
  });

  it('lets a later row or the end of an intact tree confirm such a comparison', () => {
    const requests = [put('a'), txn(revisionIs('old', 3), thenPut('old'))];
    assert.deepEqual(prove(1, requests, { lostUpTo: 5 }), ['a']);
    assert.deepEqual(replay(requests, { lostUpTo: 5, stored: { 11: 'a' }, isEndIntact: true }), []);
  });

  it('proves nothing if the entries make fewer revisions than are lost', () => {
    assert.equal(prove(3, [put('a')]), 'end-missed');
  });

  it('takes rows after the last entry for those of a later transaction, unless it has skipped an entry', () => {
    const window = { gaps: [{ from: startOf(13), to: END }] };
    const setting = { window, stored: { 11: 'a', 12: 'later' } };
    assert.deepEqual(replay([put('a')], setting), []);
    assert.equal(replay([put('a'), by('guest', put('b'))], setting), 'rows-unexplained');
  });
});
