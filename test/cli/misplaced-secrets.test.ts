import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { buildConnection } from '../../src/cli/cluster/live-flags.ts';
import { freePorts } from '../../src/engine/system/free-ports.ts';
import { readPem } from '../../src/engine/system/pem-file.ts';
import { checkCredentials } from '../../src/engine/workflows/repository/s3/credential-format.ts';
import { ensureBuilt, runCli } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

/** A part of every secret below. */
const MARK = 'c0ffee42';
const PEM = `-----BEGIN PRIVATE KEY-----\nMIGHAgEA/${MARK}+x\n-----END PRIVATE KEY-----`;
const VAULT_TOKEN = `hvs.CAESIJ${MARK}abcdefghijklmnop`;

describe('secrets in the wrong place, or with the wrong characters', () => {
  const cwd = temporaryDirectory('raft-inspector-secrets-');
  let cluster: string[] = [];
  before(async () => {
    ensureBuilt();
    cluster = ['--cluster-kind', 'consul', '--endpoint', `127.0.0.1:${(await freePorts(1))[0]}`];
  });
  after(() => fs.rmSync(cwd, { recursive: true, force: true }));
  const wrote = (name: string, text: string): string => {
    fs.writeFileSync(path.join(cwd, name), text);
    return path.join(cwd, name);
  };
  const certificate = (): string => wrote('cert.pem', '-----BEGIN CERTIFICATE-----\nAA\n-----END CERTIFICATE-----\n');

  const cases: Record<string, () => string[]> = {
    'a token of Vault': () => ['--token-file', VAULT_TOKEN],
    'a token of Consul': () => [`--token-file=${MARK}-1111-2222-3333-444455556666`],
    'a token of any form': () => ['--token-file', `my${MARK}`],
    'a private key': () => ['--cert', certificate(), '--key', PEM],
    'a private key that the shell has split': () => ['--cert', certificate(), '--key', ...PEM.split(/\s/)],
    'a token for a flag that does not exist': () => [`--token=my${MARK}`],
    'a token for a misspelled flag': () => ['--token-fiel', `my${MARK}`],
    'a token without a flag': () => [VAULT_TOKEN],
    'a password': () => ['--user', `root:${MARK}`],
  };
  for (const [name, flags] of Object.entries(cases))
    it(`does not repeat ${name}`, () => {
      const log = wrote('run.log', '');
      const words = ['member', 'list', ...cluster, '--json', '--verbose', '--log-file', log, ...flags()];
      const { code, stdout, stderr } = runCli(words, { cwd, members: 'own' });
      assert.ok(code === 2 || code === 3, stderr);
      assert.doesNotMatch(stdout + stderr + fs.readFileSync(log, 'utf8'), new RegExp(MARK));
      assert.match(stderr, /into a file|--token-file|ETCDCTL_USER/);
    });

  it('does not repeat a key that a variable or a profile holds, and still names a missing file', () => {
    for (const key of [PEM, `AGE-SECRET-KEY-1${MARK}`, Buffer.from(PEM).toString('base64')])
      assert.throws(() => readPem(key), /^UnreadableError: <hidden>: no such file/);
    for (const file of ['vault.token', './token', '/run/secrets/token', 'secrets/token'])
      assert.throws(() => buildConnection('vault', [], { 'token-file': file }, {}), {
        message: `${file}: no such file`,
      });
  });

  for (const prefix of ['AGE-SECRET-KEY-1', 'AGE-SECRET-KEY-PQ-1', 'AGE-PLUGIN-YUBIKEY-1', 'age-secret-key-1'])
    it(`does not repeat a key of age in place of its file: ${prefix}`, () => {
      const body = prefix.startsWith('AGE') ? 'Q'.repeat(58) : 'q'.repeat(58);
      const log = wrote('run.log', '');
      const flags = ['--repo', 'none', '--identity', prefix + body, '--json', '--verbose', '--log-file', log];
      const { stdout, stderr } = runCli(['snapshot', 'verify', ...flags], { cwd, members: 'own' });
      assert.match(fs.readFileSync(log, 'utf8'), /"--identity","<hidden>"/);
      assert.doesNotMatch(stdout + stderr + fs.readFileSync(log, 'utf8'), new RegExp(body));
      assert.throws(() => readPem(prefix + body), /^UnreadableError: <hidden>: no such file/);
      assert.throws(() => readPem('age-secret-key-1.txt'), /age-secret-key-1\.txt: no such file/);
    });

  it('names an invisible character in a token', () => {
    const token = `${MARK}\u200b`;
    const file = wrote('token', token);
    const problem = 'has the invisible character U\\+200B at position 9$';
    assert.throws(() => buildConnection('vault', [], { 'token-file': file }, {}), new RegExp(problem));
    assert.throws(() => buildConnection('vault', [], {}, { VAULT_TOKEN: token }), new RegExp(`VAULT_TOKEN ${problem}`));
    assert.equal(buildConnection('vault', [], {}, { VAULT_TOKEN: `${MARK}\n` }).token, MARK);
  });

  it('warns once of an empty token file', () => {
    const { stderr } = runCli(['member', 'list', ...cluster, '--token-file', wrote('empty', '\n')], { members: 'own' });
    assert.equal(stderr.match(/WARNING {2}no token is sent: .*empty is empty/g)?.length, 1, stderr);
  });

  it('names a line break at the end of a secret access key', () => {
    assert.throws(() => checkCredentials('the environment', 'id', `${MARK}\n`, undefined), {
      message: 'the secret access key from the environment ends in a line break',
    });
  });
});
