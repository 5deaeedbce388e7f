import assert from 'node:assert/strict';
import { withPodNames } from '../../src/cli/render/upgrade.ts';

describe('the members in the screens of an upgrade', () => {
  const id = '3c0ace82-34a3-2887-a3a0-9ac91c543fe3';
  const members = [
    { name: id, address: 'vault-2.vault-internal:8201' },
    { name: 'east', address: 'vault-1.vault-internal:8201' },
  ];
  const show = (connection: object) => withPodNames({ members, connection } as never, `${id}, then east`);

  it('are named after their pods if their own names are random', () => {
    assert.equal(show({ statefulset: 'vault/vault' }), 'vault-2, then east');
  });

  it('keep their names on hosts', () => {
    assert.equal(show({ host: 'vault-1,vault-2' }), `${id}, then east`);
  });
});
