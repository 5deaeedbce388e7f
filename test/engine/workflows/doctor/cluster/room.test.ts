import assert from 'node:assert/strict';
import { command } from '../../../../../src/engine/model/command.ts';
import { wrong } from '../../../../../src/engine/model/doctor-check.ts';
import type { Cure } from '../../../../../src/engine/workflows/doctor/cluster/maintenance.ts';
import { judgeRoom, type MemberRoom, withRoom } from '../../../../../src/engine/workflows/doctor/cluster/room.ts';

const MB = 1e6;
const CURES: Cure[] = [
  { kind: 'compact' },
  ...['a', 'b'].map((id): Cure => ({ kind: 'defragment', member: id, name: id })),
];
const space = ['a', 'b'].map((member) => ({ member, fileBytes: 500 * MB, usedBytes: 100 * MB, quotaBytes: null }));
const execute = command('doctor', [], { execute: true });
const room = (member: string, freeBytes: number): MemberRoom => ({ member, freeBytes, leftovers: [] });
const judge = (rooms: MemberRoom[], ...overrides: string[]) =>
  judgeRoom({ cures: CURES, space, rooms, overrides, execute })!;

describe('the room for a defragmentation', () => {
  it('is measured against the pages in use, and not judged if none is planned', () => {
    const { check, refusal } = judge([room('a', 120 * MB), room('b', 120 * MB)]);
    assert.deepEqual([check.ok, refusal], [true, null]);
    assert.equal(judgeRoom({ cures: [{ kind: 'end-alarm' }], space, rooms: [], overrides: [], execute }), null);
  });

  it('is refused with both figures if one disk lacks it, and no check advises the steps', () => {
    const rooms = [room('a', 120 * MB), room('b', 100 * MB)];
    const verdict = judge(rooms, 'room-unknown');
    assert.match(verdict.refusal?.message ?? '', /^no-space: the disk of b has 100 MB free, .* up to 118 MB$/);
    assert.match(
      verdict.refusal?.hint ?? '',
      /less than 83 MB without their history: raft-inspector doctor --execute .*--override no-space/,
    );
    const checks = withRoom([wrong('alarms', 'NOSPACE', 'Add --execute')], verdict);
    assert.doesNotMatch(JSON.stringify(checks), /--execute/);
    assert.equal(judge(rooms, 'no-space').refusal, null);
  });

  it('is not assumed for a disk that was not seen', () => {
    assert.match(
      judge([room('a', 120 * MB)], 'no-space').refusal?.message ?? '',
      /^room-unknown: .* of b was not seen/,
    );
    assert.equal(judge([room('a', MB)], 'no-space').refusal?.rule, 'room-unknown');
    assert.equal(judge([], 'room-unknown').refusal, null);
  });

  it('is refused, whatever is overridden, while the copy of a failed one lies there', () => {
    const leftovers = [{ file: '/d/db.tmp.1', bytes: MB, remove: { line: 'rm /d/db.tmp.1' } }];
    const { refusal } = judge([{ ...room('a', 900 * MB), leftovers }], 'no-space', 'room-unknown');
    assert.match(refusal?.message ?? '', /has left \/d\/db.tmp.1 \(1.0 MB\) on a/);
    assert.match(refusal?.hint ?? '', /: rm \/d\/db.tmp.1$/);
  });
});
