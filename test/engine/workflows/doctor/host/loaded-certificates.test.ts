import assert from 'node:assert/strict';
import { once } from 'node:events';
import net from 'node:net';
import tls from 'node:tls';
import { good, wrong } from '../../../../../src/engine/model/doctor-check.ts';
import { issueMember, makeAuthority } from '../../../../../src/engine/raft/adapters/certificates.ts';
import { NoAnswerError } from '../../../../../src/engine/system/http.ts';
import { checkLoaded } from '../../../../../src/engine/workflows/doctor/host/loaded-certificates.ts';

const DAY_MS = 86_400_000;
const issue = (authority, validity = {}, hosts = ['n1']) =>
  issueMember(authority, { clusterId: 'c', memberId: 'n1', hosts }, validity);

describe('a certificate and the server that should have loaded it', () => {
  let [authority, renewed] = [null, null];
  before(async () => {
    authority = await makeAuthority('c');
    renewed = await issue(authority);
  });

  /** The server is a stand-in that takes TLS after the byte 3, as Consul's RPC port does. */
  async function compare(loaded, check = good('certificate', 'valid')) {
    const secure = tls.createServer({ cert: loaded.certificatePem, key: loaded.privateKeyPem }, (socket) =>
      socket.resume(),
    );
    const server = net.createServer((socket) =>
      socket.once('readable', () => (socket.read(1)[0] === 3 ? secure.emit('connection', socket) : socket.destroy())),
    );
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const texts = { crt: renewed.certificatePem, key: renewed.privateKeyPem, ca: authority.certificatePem };
    const shownAt = { address: `0.0.0.0:${server.address().port}`, firstByte: 3, reloads: ['certificate'] };
    const files = { name: 'certificate', certificate: 'crt', key: 'key', ca: 'ca', names: ['n1'], shownAt };
    const source = { read: (file) => ({ text: texts[file] }) };
    return checkLoaded(files, check, { pid: 7, isUntrusted: false }, { source }).finally(() => server.close());
  }

  it('passes if they are the same', async () => {
    assert.deepEqual(await compare(renewed), good('certificate', 'valid'));
  });

  it('is a warning while the old one is accepted, and a failure afterwards', async () => {
    const judge = async (...old) => {
      const { ok, fix, cause } = await compare(await issue(authority, ...old));
      return [ok, fix, cause?.id];
    };
    const failed = [false, 'kill -HUP 7', 'certificate-not-loaded'];
    assert.deepEqual(await judge({ days: 5 }), [null, 'kill -HUP 7', undefined]);
    assert.deepEqual(await judge({ days: 30, nowMs: Date.now() - 31 * DAY_MS }), failed);
    assert.deepEqual(await judge({}, ['other']), failed);
  });

  it('is never reloaded from a file that is at fault', async () => {
    const { fix, detail } = await compare(await issue(authority), wrong('certificate', 'no key', 'Find it'));
    assert.equal(fix, 'Find it');
    assert.match(detail, /do not reload or restart it/);
  });

  it('is told from a refusal of the client', () => {
    const flaw = (code: string) => new NoAnswerError('', false, { code }, true).flaw;
    const codes = ['CERT_HAS_EXPIRED', 'ERR_TLS_CERT_ALTNAME_INVALID', 'UNABLE_TO_VERIFY_LEAF_SIGNATURE'];
    assert.deepEqual(codes.map(flaw), ['expired', 'name', 'authority']);
    for (const code of ['ERR_SSL_SSLV3_ALERT_CERTIFICATE_EXPIRED', 'ERR_SSL_TLSV1_ALERT_UNKNOWN_CA', 'EPROTO'])
      assert.equal(flaw(code), undefined);
  });
});
