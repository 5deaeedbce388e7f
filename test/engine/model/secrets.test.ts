import assert from 'node:assert/strict';
import { hideSecrets, withoutCredentials } from '../../../src/engine/model/secrets.ts';

describe('secrets in text that is kept', () => {
  const hidden = [
    ['http://root:pw@10.0.0.1:2379', 'http://root:<hidden>@10.0.0.1:2379'],
    ['--endpoint=https://root:p@s/s@etcd-1:2379', '--endpoint=https://root:<hidden>@etcd-1:2379'],
    ['"root:pw@etcd-1:2379" is not an address', '"root:<hidden>@etcd-1:2379" is not an address'],
    ['etcdctl --user root:pw get x', 'etcdctl --user root:<hidden> get x'],
    ["curl -u 'ops:pw' https://a", "curl -u 'ops:<hidden>' https://a"],
    ['ETCDCTL_USER=root:pw etcdctl get x', 'ETCDCTL_USER=root:<hidden> etcdctl get x'],
    ["etcdctl --password 'two words' get x", 'etcdctl --password <hidden> get x'],
    ['consul members -token=abc; true', 'consul members -token=<hidden>; true'],
    ['VAULT_TOKEN=hvs.abc vault status', 'VAULT_TOKEN=<hidden> vault status'],
    ['vault operator unseal -address=https://v1 a2V5', 'vault operator unseal -address=https://v1 <hidden>'],
    ['curl -H "X-Vault-Token: abc" x', 'curl -H "X-Vault-Token: <hidden>" x'],
    ['curl -H "Authorization: Bearer abc" x', 'curl -H "Authorization: Bearer <hidden>" x'],
  ] as const;
  for (const [text, shown] of hidden)
    it(`hides the secret in ${text}`, () => {
      assert.equal(hideSecrets(text), shown);
      assert.equal(hideSecrets(shown), shown);
    });

  it('leaves addresses, ssh places, file names and variables alone', () => {
    for (const text of [
      'https://10.0.0.1:2379,https://10.0.0.2:2379',
      'n1=ops@etcd-1:/var/lib/etcd',
      'https://a:8200/v1/ops@example.org',
      '--token-file /etc/token',
      'VAULT_TOKEN="$(cat token)" vault status -token=$TOKEN',
      'ssh -u ops; journalctl -u etcd',
    ])
      assert.equal(hideSecrets(text), text);
  });

  it('removes credentials from an endpoint', () => {
    assert.equal(withoutCredentials('https://root:p@s/s@etcd-1:2379'), 'https://etcd-1:2379');
    assert.equal(withoutCredentials('root:pw@etcd-1:2379'), 'etcd-1:2379');
    assert.equal(withoutCredentials('https://made-up-token@etcd-1:2379'), 'https://etcd-1:2379');
    for (const plain of ['https://etcd-1:2379', '[::1]:2379', 'unix:///run/etcd@1.sock'])
      assert.equal(withoutCredentials(plain), plain);
  });
});
