import assert from 'node:assert/strict';
import { settingsSoakMs } from '../../../../src/engine/workflows/upgrade/soak.ts';
import { isSteady, noteSighting, type Sighting, UNSEEN } from '../../../../src/engine/workflows/upgrade/steadiness.ts';

describe('whether the next member of an upgrade may follow', () => {
  /** One sighting a second, where a digit is a healthy cluster in that term. Marks each after which the run may go on. */
  function judge(story: string): string {
    const others: Record<string, Sighting> = {
      x: { kind: 'trouble' },
      a: { kind: 'trouble', member: 'a' },
      b: { kind: 'trouble', member: 'b' },
      A: { kind: 'restart', member: 'a', reportLagMs: 4000 },
      e: { kind: 'election' },
      u: { kind: 'unproven' },
    };
    let state = UNSEEN;
    return story.replaceAll(/./g, (letter, at) => {
      const seen = others[letter] ?? { kind: 'healthy', term: +letter };
      state = noteSighting(state, seen, at * 1000);
      return seen.kind === 'healthy' && isSteady(state, 4000, at * 1000) ? '+' : '.';
    });
  }

  for (const [what, story, expected] of [
    ['as soon as two looks agree', '111', '.++'],
    ['a period after trouble', '11x11111', '.+....++'],
    ['a period after the last trouble', 'x11x1111', '.......+'],
    ['a period after an election that the run has not caused', '1122222', '.+....+'],
    ['a period after a restart that has no proof', '11u1111', '.+....+'],
    ['at once after its own election', '11exx22', '.+....+'],
    ['a period after trouble that follows its own election', '11e2x2222', '.+......+'],
    ['no earlier because of its own election', '11xe2222', '.+....++'],
    ['at once after a late report of its own restart', '11A1aa1', '.+.+..+'],
    ['a period after the restarted member has been down later', '11A111a1111', '.+.+++....+'],
    ['a period after another member has been down meanwhile', '11Ab1111', '.+.....+'],
    ['never while the leader keeps changing', '12345678', '........'],
  ])
    it(`is so ${what}`, () => assert.equal(judge(story), expected));
});

describe("the soak for a member's own settings", () => {
  const plan = { kind: 'consul', from: '1.8.7', to: '1.8.7', hookRestart: null } as const;
  const edited = ['/etc/consul.d/server.hcl'];

  it('is left out only if they are known to be those of its process', () => {
    assert.deepEqual(
      [[], edited, null].map((each) => settingsSoakMs(plan, each)),
      [0, 15_000, 10_000],
    );
    assert.equal(settingsSoakMs({ ...plan, hookRestart: './restart.sh' }, []), 10_000);
  });

  it('gives way to --soak, and to a rollback', () => {
    assert.equal(settingsSoakMs({ ...plan, soakMs: 0 }, edited), 0);
    assert.equal(settingsSoakMs({ ...plan, rollBack: { planId: '', rebuilds: false } }, edited), 0);
  });
});
