import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import { isValidForHost } from '../../../src/engine/system/certificate-name.ts';
import { HttpClient } from '../../../src/engine/system/http.ts';
import { nameIn } from '../../../src/engine/sites/servers/host-certificates.ts';
import { onlyOnLinux, OPENSSL } from '../../helpers/linux-only.ts';

/** Returns a key and a certificate that signs itself, in one text. */
function issue(names: string): string {
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=common -keyout -';
  const words = [...request.split(' '), '-addext', `subjectAltName=${names}`];
  return execFileSync('openssl', words, { encoding: 'utf8', stdio: 'pipe' });
}

describe('the names in a certificate', () => {
  onlyOnLinux(OPENSSL);
  let pem: string;
  before(() => (pem = issue('DNS:*.vault-internal,DNS:Exact.example,DNS:part*.a.example,IP:127.0.0.1')));

  for (const [host, isValid] of [
    ['vault-0.vault-internal', true],
    ['VAULT-0.vault-internal.', true],
    ['exact.example', true],
    ['127.0.0.1', true],
    ['vault-internal', false],
    ['.vault-internal', false],
    ['a.b.vault-internal', false],
    ['vault-0.vault-internal.svc', false],
    ['partial.a.example', false],
    ['common', false],
    ['127.0.0.2', false],
  ] as const)
    it(`${isValid ? 'cover' : 'do not cover'} ${host}`, () =>
      assert.equal(isValidForHost(new X509Certificate(pem), host), isValid));

  it('let a client connect by a short wildcard, and by no other name', async () => {
    const server = https.createServer({ key: pem, cert: pem }, (_request, response) => response.end('ok'));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const certificate = new X509Certificate(pem);
    const tls = { ca: certificate.toString(), certificate: null, key: null };
    const ask = (serverName: string) => new HttpClient({ tls, serverName }).ask(url, { timeoutMs: 30_000 });
    try {
      assert.equal((await ask('vault-0.vault-internal')).body, 'ok');
      assert.equal((await ask(nameIn(certificate, 'vault-0'))).body, 'ok');
      await assert.rejects(ask('vault-0.elsewhere'), /for another name/);
    } finally {
      server.close().closeAllConnections();
    }
  });
});
