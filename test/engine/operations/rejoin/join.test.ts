import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { reasonInLog } from '../../../../src/engine/sites/services/server-log.ts';
import { issueMember, makeAuthority, reissueMember } from '../../../../src/engine/raft/adapters/certificates.ts';
import { fitChanges } from '../../../../src/engine/operations/members/join-settings.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { OPENSSL, skipUnlessLinux } from '../../../helpers/linux-only.ts';

describe('joining a host', () => {
  let root: string;
  beforeEach(() => (root = temporaryDirectory('raft-inspector-join-')));
  afterEach(() => fs.rmSync(root, { recursive: true }));

  it('finds why a server ended, before a stack trace and the lines of its supervisor', () => {
    const fatal = '{"level":"fatal","msg":"discovery failed","error":"member count is unequal","stacktrace":"main"}';
    const supervisor = 'Dec 01 10:00:00 h systemd[1]: etcd.service: Failed with result exit-code';
    assert.equal(reasonInLog(`starting\n${fatal}\n${supervisor}\n`), 'discovery failed: member count is unequal');
    assert.equal(
      reasonInLog('panic: tocommit(9) is out of range\n\ngoroutine 1:\n'),
      'panic: tocommit(9) is out of range',
    );
    assert.equal(reasonInLog('==> Error starting agent: bind\nExiting\n'), '==> Error starting agent: bind');
    assert.equal(reasonInLog(null), null);
  });

  for (const algorithm of [['rsa:2048'], ['ec', '-pkeyopt', 'ec_paramgen_curve:P-384'], ['ed25519']])
    it(`issues a certificate for a new id and the old key, with an authority of ${algorithm[0]}`, async function () {
      skipUnlessLinux(this, OPENSSL);
      const made = ['-nodes', '-subj', '/O=shop/CN=authority', '-keyout', 'ca.key', '-out', 'ca.crt'];
      execFileSync('openssl', ['req', '-x509', '-newkey', ...algorithm, ...made], { cwd: root, stdio: 'ignore' });
      const [authorities = '', authorityKey = ''] = ['ca.crt', 'ca.key'].map((name) =>
        fs.readFileSync(path.join(root, name), 'utf8'),
      );
      const other = await makeAuthority('other');
      const { certificatePem } = await issueMember(other, { clusterId: 'shop', memberId: 'n1', hosts: ['10.0.0.1'] });
      const member = { clusterId: 'shop', memberId: 'n1-g2' };

      const issued = new X509Certificate(
        (await reissueMember(certificatePem, member, { authorities, authorityKey })) ?? '',
      );
      const [old, authority] = [new X509Certificate(certificatePem), new X509Certificate(authorities)];
      assert.equal(issued.subjectAltName, 'URI:raft-inspector://shop/member/n1-g2, IP Address:10.0.0.1');
      assert.ok(issued.checkIssued(authority) && issued.verify(authority.publicKey));
      assert.ok(issued.publicKey.equals(old.publicKey));
      assert.deepEqual([issued.validTo, issued.keyUsage], [old.validTo, old.keyUsage]);
      assert.equal(
        await reissueMember(certificatePem, member, { authorities, authorityKey: other.privateKeyPem }),
        null,
      );
    });

  it('writes the changes in the form of a manifest, and names the settings to remove', async () => {
    const file = path.join(root, 'etcd.yaml');
    const command = ['etcd', '--data-dir=/var/lib/etcd', '--force-new-cluster'];
    fs.writeFileSync(file, JSON.stringify({ kind: 'Pod', spec: { containers: [{ name: 'etcd', command }] } }));
    const changes = { 'initial-cluster-state': 'existing', 'force-new-cluster': null, discovery: null };
    const [step] = await fitChanges('etcd', file, changes);
    assert.equal(step?.command, '- --initial-cluster-state=existing');
    assert.match(step.text, /remove force-new-cluster if present, and set:$/);
  });
});
