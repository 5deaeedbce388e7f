import assert from 'node:assert/strict';
import { withScope } from '../../../../src/engine/workflows/upgrade/plan-scope.ts';
import { checkRollback } from '../../../../src/engine/workflows/upgrade/preflight.ts';

describe('a plan for a half-upgraded cluster', () => {
  const check = (kind: 'vault' | 'etcd', older: string, newer: string, to: string) =>
    checkRollback(kind, [older, older, newer].map((version) => ({ version })) as never, to);

  it('warns before it takes Vault back', () => {
    const [warning] = check('vault', '1.20.4', '1.21.4', '1.20.4');
    assert.equal(warning?.ok, null);
    assert.match(warning.detail, /1\.21\.4.*upgrade abort --roll-back/);
  });

  it('does not warn if it goes on, or if the product can go back', () => {
    assert.deepEqual(check('vault', '1.20.4', '1.21.4', '1.21.4'), []);
    assert.deepEqual(check('etcd', '3.4.23', '3.5.16', '3.4.23'), []);
  });
});

describe('a plan for a cluster whose members all have the new version', () => {
  it('keeps the way back of the upgrade that has failed, and is otherwise a restart', () => {
    const [plan, due] = [{ from: '2', to: '2', wayBack: 'restart' }, [{ id: 'a' }]];
    const failed = { from: '1', to: '2', wayBack: 'snapshot' };
    assert.deepEqual(withScope(plan, due, failed), failed);
    assert.deepEqual(withScope(plan, due, null), { ...plan, only: ['a'] });
  });
});
