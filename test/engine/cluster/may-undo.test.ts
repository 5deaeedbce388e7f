import assert from 'node:assert/strict';
import { judgeUndo, listLaterChanges, type UndoHost } from '../../../src/engine/cluster/may-undo.ts';
import { down, listOf, member } from '../../helpers/fake-live-cluster.ts';

const KNOWN = ['old1', 'old2', 'old3', 'new3'];

function host(name: string, rest: Partial<UndoHost> = {}): UndoHost {
  return { name, isPending: true, isRunning: false, isWritten: false, laterChanges: [], list: null, ...rest };
}

const untouched = (name: string, rest: Partial<UndoHost> = {}) => host(name, { isPending: false, ...rest });
const judge = (...hosts: UndoHost[]) => {
  const { hasMovedOn, refusal } = judgeUndo(hosts, KNOWN);
  return refusal?.rule ?? hasMovedOn;
};

describe('the undo of a recovery', () => {
  it('takes nothing back if nobody has used the new data, even if old members run', () => {
    assert.equal(judge(untouched('a', { isRunning: true }), host('c')), false);
  });

  it('may take writes back if somebody else has started the server', () => {
    assert.equal(judge(host('c', { isRunning: true })), true);
    assert.equal(judge(host('c', { isWritten: true })), true);
    assert.equal(judge(host('c', { laterChanges: ['member-1'] })), true);
  });

  it('is refused after another command has changed a host that it would not put back, or has rebuilt one', () => {
    assert.equal(judge(untouched('a', { laterChanges: ['member-1'] }), host('c')), 'other-plan');
    assert.equal(judge(host('c', { laterChanges: ['20270101T000000Z-abcd-1'] })), 'other-plan');
  });

  it('is refused while members that it would not stop serve the new cluster', () => {
    const grown = listOf([member('new3'), member('x1')]);
    assert.equal(judge(untouched('a'), host('c', { isRunning: true, list: grown })), 'other-plan');
    assert.equal(judge(host('a', { isRunning: true }), host('c', { isRunning: true, list: grown })), true);
    for (const list of [listOf([member('new3'), down('x1')]), listOf([member('old1'), member('old3')])])
      assert.equal(judge(host('c', { isRunning: true, list })), true);
  });

  it('finishes once all data is back, unless another recovery has followed', () => {
    assert.equal(judge(untouched('c', { laterChanges: ['20270101T000000Z-abcd-1'] })), 'other-plan');
    assert.equal(judge(untouched('c', { isRunning: true, laterChanges: ['member-1'] })), false);
  });
});

describe('the changes that have followed a run on a host', () => {
  const at = (hour: number) => `2026-03-14T${String(hour).padStart(2, '0')}:00:00.000Z`;
  const run = { ids: ['run-1'], seen: [], firstAt: at(10), lastAt: at(12) };
  const list = (hours: Record<string, number>, more = {}) =>
    listLaterChanges(
      Object.entries(hours).map(([id, hour]) => ({ id, at: at(hour) })),
      { ...run, ...more },
    );

  it('are those after its own, and those between its steps', () => {
    assert.deepEqual(list({ old: 9, between: 11, 'run-1': 12, 'run-1-again': 13, later: 14 }), ['between', 'later']);
  });

  it('do not include an earlier one from a laptop whose clock was ahead', () => {
    assert.deepEqual(list({ ahead: 20, 'run-1': 21 }), []);
  });

  it('are judged by the times of the run if it has only stopped the server', () => {
    assert.deepEqual(list({ old: 9, later: 14 }), ['later']);
  });

  it('are all that an interrupted undo has not seen', () => {
    assert.deepEqual(list({ behind: 9, 'run-1': 11, judged: 14 }, { seen: ['run-1', 'judged'] }), ['behind']);
  });
});
