import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { clientEnvironment } from '../../src/cli/cluster/client-environment.ts';
import {
  buildConnection,
  type LiveFlagValues,
  operatorCredentials,
  withProfile,
} from '../../src/cli/cluster/live-flags.ts';
import type { UsageError } from '../../src/engine/errors.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe("the variables of the products' own clients", () => {
  const root = temporaryDirectory('raft-inspector-client-');
  after(() => fs.rmSync(root, { recursive: true, force: true }));

  function write(name: string, text: string): string {
    fs.mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
    fs.writeFileSync(path.join(root, name), text);
    return path.join(root, name);
  }
  const pem = (body: string): string => `-----BEGIN CERTIFICATE-----\n${body}\n-----END CERTIFICATE-----\n`;
  const connect = (kind: string, env: NodeJS.ProcessEnv, flags: LiveFlagValues = {}) =>
    buildConnection(kind, ['https://127.0.0.1:1'], flags, { HOME: root, ...env });

  it('give the token in the order of that client', () => {
    const [file, empty] = [write('token', 'of-file\n'), write('empty', '')];
    write('.vault-token', 'of-login');
    assert.equal(connect('consul', { CONSUL_HTTP_TOKEN: 'own', CONSUL_HTTP_TOKEN_FILE: file }).token, 'of-file');
    assert.equal(connect('consul', { CONSUL_HTTP_TOKEN: 'own', CONSUL_HTTP_TOKEN_FILE: empty }).token, 'own');
    assert.equal(connect('consul', {}).token, null);
    assert.equal(connect('vault', {}).token, 'of-login');
    assert.equal(connect('vault', { BAO_TOKEN_PATH: file }).token, 'of-file');
    assert.equal(connect('vault', { VAULT_TOKEN: 'own' }).token, 'own');
    assert.equal(connect('vault', { VAULT_TOKEN: 'own' }, { 'token-file': file }).token, 'of-file');
    assert.throws(() => connect('vault', {}, { 'token-file': write('two', 'a\nb') }), /the token and nothing else/);
  });

  it('say what stands around a token, and do not repeat it', () => {
    for (const [text, problem] of [
      ['"hunter2"', /has quotes around it$/],
      ["export VAULT_TOKEN='hunter2'", /has a name before it$/],
      ['CONSUL_HTTP_TOKEN=hunter2', /has a name before it$/],
      ['SecretID:  hunter2', /has a name before it$/],
      ['{"token":"hunter2"}', /has JSON around it$/],
    ] as const) {
      const isRight = ({ message, hint }: UsageError) => problem.test(message) && !(message + hint).includes('hunter2');
      assert.throws(() => connect('vault', {}, { 'token-file': write('wrapped', `${text}\r\n`) }), isRight, text);
      assert.throws(() => connect('vault', { VAULT_TOKEN: text }), isRight, text);
    }
    for (const token of ['c2VjcmV0dG9rZW4=', 'a=b', 'token'])
      assert.equal(connect('consul', {}, { 'token-file': write('plain', token) }).token, token);
  });

  it("come after a profile's token, with hosts as with endpoints", () => {
    const profile = { 'token-file': write('of-profile', 'of-profile') };
    const env = {
      NOMAD_TOKEN: 'other',
      CONSUL_HTTP_TOKEN: 'other',
      VAULT_TOKEN: 'other',
      RAFT_INSPECTOR_TOKEN: 'other',
    };
    for (const name of ['consul', 'nomad', 'vault']) {
      assert.equal(connect(name, env, withProfile({}, { ...profile, 'cluster-kind': name })).token, 'of-profile');
      assert.equal(operatorCredentials({}, profile, env)({ name }).token, 'of-profile');
      assert.equal(operatorCredentials({}, {}, env)({ name }).token, 'other');
      assert.equal(
        operatorCredentials({ 'token-file': write('typed', 'typed') }, profile, env)({ name }).token,
        'typed',
      );
    }
    assert.equal(operatorCredentials({}, profile, env)({ name: 'native' }).currentToken(), 'of-profile');
  });

  it("prefer OpenBao's names, even if they are empty", () => {
    assert.equal(clientEnvironment('vault', { BAO_ADDR: 'bao', VAULT_ADDR: 'vault' }).endpoints, 'bao');
    assert.equal(clientEnvironment('vault', { BAO_ADDR: 'bao', VAULT_AGENT_ADDR: 'agent' }).endpoints, 'agent');
    assert.equal(clientEnvironment('vault', { BAO_TOKEN: '', VAULT_TOKEN: 'vault' }).token, null);
  });

  it('give the authority as a file, else as text, else as a directory', () => {
    const VAULT_CAPATH = path.dirname(write('authorities/a.pem', pem('AAAA')));
    write('authorities/more/b.crt', pem('BBBB'));
    write('authorities/README', 'no certificate');
    assert.equal(connect('vault', { VAULT_CAPATH }).tls?.ca, pem('AAAA') + pem('BBBB'));
    const env = { VAULT_CAPATH, VAULT_CACERT_BYTES: pem('CCCC') };
    assert.equal(connect('vault', env).tls?.ca, pem('CCCC'));
    assert.equal(connect('vault', { ...env, VAULT_CACERT: write('d.pem', pem('DDDD')) }).tls?.ca, pem('DDDD'));
    assert.throws(() => connect('nomad', { NOMAD_CAPATH: path.dirname(write('none/a', '')) }), /holds no certificate/);
  });

  it('give the server name, unless the flag does', () => {
    const env = { NOMAD_TLS_SERVER_NAME: 'server.global.nomad' };
    assert.equal(connect('nomad', env).serverName, 'server.global.nomad');
    assert.equal(connect('nomad', env, { 'tls-server-name': 'own' }).serverName, 'own');
    assert.throws(() => connect('nomad', env, { 'tls-server-name': 'https://own:4646' }), /not a host name/);
  });
});
