import assert from 'node:assert/strict';
import { type Answer, judged } from './operator.ts';
import { assertNoFalseHealth, FalseHealthError } from './trouble.ts';

const answerOf = (code: number, data: object | null = null) =>
  ({ words: ['doctor'], exit: { code }, data, findings: [] }) as unknown as Answer<never>;
const members = (...healthy: boolean[]) => ({
  members: healthy.map((each, at) => ({ name: `n${at + 1}`, healthy: each })),
});
const check = (name: string, ok: boolean | null) => ({ checks: [{ name, ok }] });

describe('the judge of the scenarios, on built answers', () => {
  const oneDown = { what: 'n2 is dead', down: ['n2'] };
  const noLeader = { ...oneDown, hasNoLeader: true };

  it('notices every way of calling a cluster in trouble healthy', () => {
    for (const [command, answer, trouble] of [
      ['member list', answerOf(0), oneDown],
      ['member list', answerOf(11, members(true, true, true)), oneDown],
      ['doctor', answerOf(0), { what: 'a certificate has expired' }],
      ['doctor', answerOf(3, check('members', true)), oneDown],
      ['doctor', answerOf(3, check('leader', true)), noLeader],
      ['leader show', answerOf(0), noLeader],
    ] as const)
      assert.throws(() => assertNoFalseHealth(command, answer, trouble), FalseHealthError, command);
  });

  it('lets true and unsure answers pass', () => {
    assertNoFalseHealth('member list', answerOf(3, members(true, false, true)), oneDown);
    assertNoFalseHealth('doctor', answerOf(11, check('members', null)), oneDown);
    assertNoFalseHealth('leader show', answerOf(0), oneDown);
  });

  it('does not ask again after a false "healthy", although the next answer would be right', async () => {
    const answers = [answerOf(0), answerOf(3)];
    const judge = (answer: Answer): void => assertNoFalseHealth('doctor', answer, oneDown);
    await assert.rejects(
      judged(async () => answers.shift()!, judge),
      FalseHealthError,
    );
    assert.equal(answers.length, 1);
  });
});
