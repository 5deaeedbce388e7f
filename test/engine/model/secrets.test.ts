import assert from 'node:assert/strict';
import { withoutSecrets } from '../../../src/cli/frame/hide-secrets.ts';
import { hideSecrets, withoutCredentials } from '../../../src/engine/model/secrets.ts';

describe('secrets in text that is kept', () => {
  const hidden = [
    ['http://root:pw@10.0.0.1:2379', 'http://root:<hidden>@10.0.0.1:2379'],
    ['--endpoint=https://root:p@s/s@etcd-1:2379', '--endpoint=https://root:<hidden>@etcd-1:2379'],
    ['"root:pw@etcd-1:2379" is not an address', '"root:<hidden>@etcd-1:2379" is not an address'],
    ['etcdctl --user root:pw get x', 'etcdctl --user root:<hidden> get x'],
    ["curl -u 'ops:pw' https://a", "curl -u 'ops:<hidden>' https://a"],
    ["etcdctl --user root:'pa$$ word' get x", 'etcdctl --user root:<hidden> get x'],
    ['etcdctl --user=root:"pw" get x', 'etcdctl --user=root:<hidden> get x'],
    ["etcdctl --user 'root:$ecret word' get x", "etcdctl --user 'root:<hidden>' get x"],
    ['curl -u "ops:two;words" https://a', 'curl -u "ops:<hidden>" https://a'],
    ['etcdctl --user root:-pw get x', 'etcdctl --user root:<hidden> get x'],
    ['etcdctl --password  pw get x', 'etcdctl --password  <hidden> get x'],
    ['ETCDCTL_USER=root:pw etcdctl get x', 'ETCDCTL_USER=root:<hidden> etcdctl get x'],
    ["etcdctl --password 'two words' get x", 'etcdctl --password <hidden> get x'],
    ['consul members -token=abc; true', 'consul members -token=<hidden>; true'],
    ['VAULT_TOKEN=hvs.abc vault status', 'VAULT_TOKEN=<hidden> vault status'],
    ['vault operator unseal -address=https://v1 a2V5', 'vault operator unseal -address=https://v1 <hidden>'],
    ['vault login abc && vault status', 'vault login <hidden> && vault status'],
    ['bao login -no-print -address https://v1 "abc"', 'bao login -no-print -address https://v1 <hidden>'],
    [
      'vault login -method=userpass username=ops password=pw',
      'vault login -method=userpass username=ops password=<hidden>',
    ],
    [`echo hvs.${'a'.repeat(24)} | vault login -`, 'echo <hidden> | vault login -'],
    ['CONSUL_HTTP_AUTH=ops:pw consul members', 'CONSUL_HTTP_AUTH=ops:<hidden> consul members'],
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
      'vault login -method oidc role=ops; vault login "$TOKEN"',
      'VAULT_TOKEN="$(cat token)" vault status -token=$TOKEN',
      'etcdctl --user "root:$PASSWORD" --user root:$PASSWORD --user root:"$PASSWORD"',
      'ssh -u ops; journalctl -u etcd',
    ])
      assert.equal(hideSecrets(text), text);
  });

  it('hides the credentials of a recorded --endpoint, whatever characters they have', () => {
    for (const [typed, kept] of [
      ['https://root:$ecret@etcd-1:2379', 'https://root:<hidden>@etcd-1:2379'],
      ['https://root:1234/5@etcd-1:2379', 'https://root:<hidden>@etcd-1:2379'],
      ['root:pw@etcd-1', 'root:<hidden>@etcd-1'],
      ['https://made-up-token@vault-1', 'https://<hidden>@vault-1'],
      ['unix:///run/etcd@1.sock', 'unix:///run/etcd@1.sock'],
      ['https://a:2379,https://b:2379', 'https://a:2379,https://b:2379'],
    ] as const)
      assert.deepEqual(withoutSecrets(['--endpoint', typed, `--endpoint=${typed}`]), [
        '--endpoint',
        kept,
        `--endpoint=${kept}`,
      ]);
  });

  it('removes credentials from an endpoint', () => {
    assert.equal(withoutCredentials('https://root:p@s/s@etcd-1:2379'), 'https://etcd-1:2379');
    assert.equal(withoutCredentials('root:pw@etcd-1:2379'), 'etcd-1:2379');
    assert.equal(withoutCredentials('https://made-up-token@etcd-1:2379'), 'https://etcd-1:2379');
    for (const plain of ['https://etcd-1:2379', '[::1]:2379', 'unix:///run/etcd@1.sock'])
      assert.equal(withoutCredentials(plain), plain);
  });
});
