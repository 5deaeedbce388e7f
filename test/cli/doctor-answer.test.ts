import assert from 'node:assert/strict';
import { checkedAnswer } from '../../src/cli/render/doctor.ts';
import { shellFix, unread, wrong } from '../../src/engine/model/doctor-check.ts';

describe('the JSON of a doctor report', () => {
  it('has only the documented fields of a check', () => {
    const checks = [wrong('owner', 'mode 0500', shellFix('chmod 700 data')), unread('data', 'permission denied')];
    assert.deepEqual(checkedAnswer({ state: 'ill', checks }).data, {
      state: 'ill',
      checks: [
        { name: 'owner', ok: false, detail: 'mode 0500', fix: 'chmod 700 data' },
        { name: 'data', ok: null, detail: 'not known: permission denied', isUnread: true },
      ],
    });
  });
});
