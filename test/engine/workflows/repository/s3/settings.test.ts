import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { UsageError } from '../../../../../src/engine/errors.ts';
import { withAttempts } from '../../../../../src/engine/workflows/repository/s3/attempts.ts';
import { Failure } from '../../../../../src/engine/workflows/repository/s3/failure.ts';
import { readSettings } from '../../../../../src/engine/workflows/repository/s3/settings.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' };
const CONFIG = `
[default]
region = eu-west-1 # a comment
[profile lab]\r
region=lab-1\r
endpoint_url = http://general.test
services = own
s3 =
  addressing_style = virtual
max_attempts = 9
[services own]
s3 =
  endpoint_url = https://storage.test:9000
`;

describe('the settings of S3', () => {
  let home: string;
  beforeEach(() => fs.mkdirSync(path.join((home = temporaryDirectory('raft-inspector-aws-')), '.aws')));
  afterEach(() => fs.rmSync(home, { recursive: true }));
  const settings = (env: NodeJS.ProcessEnv = {}, bucket = 'backups') =>
    readSettings(`s3://${bucket}/a`, { HOME: home, ...env });

  it('choose the style of the address', async () => {
    const cases: [NodeJS.ProcessEnv, string, string][] = [
      [{}, 'backups', 'https://backups.s3.us-east-1.amazonaws.com'],
      [{}, 'my.backups', 'https://s3.us-east-1.amazonaws.com/my.backups'],
      [{ AWS_DEFAULT_REGION: 'cn-north-1' }, 'backups', 'https://backups.s3.cn-north-1.amazonaws.com.cn'],
      [{}, 'my_Backups', 'https://s3.us-east-1.amazonaws.com/my_Backups'],
      [{ AWS_REGION: 'eusc-de-east-1' }, 'backups', 'https://backups.s3.eusc-de-east-1.amazonaws.eu'],
      [{ AWS_USE_FIPS_ENDPOINT: 'true' }, 'backups', 'https://backups.s3-fips.us-east-1.amazonaws.com'],
      [{ AWS_USE_DUALSTACK_ENDPOINT: 'True' }, 'backups', 'https://backups.s3.dualstack.us-east-1.amazonaws.com'],
      [{ AWS_USE_FIPS_ENDPOINT: 'true', AWS_ENDPOINT_URL: 'http://a.test' }, 'backups', 'http://a.test/backups'],
      [{ RAFT_INSPECTOR_S3_ADDRESSING_STYLE: 'path' }, 'backups', 'https://s3.us-east-1.amazonaws.com/backups'],
      [{ AWS_ENDPOINT_URL: 'http://storage.test:9000/s3/' }, 'backups', 'http://storage.test:9000/s3/backups'],
    ];
    for (const [env, bucket, url] of cases) assert.equal((await settings(env, bucket)).bucketUrl, url);
  });

  it('come from the profile where the environment has none', async () => {
    fs.writeFileSync(path.join(home, '.aws/config'), CONFIG);
    assert.equal((await settings()).region, 'eu-west-1');
    const { bucketUrl, region, maxAttempts, stsEndpoint } = await settings({ AWS_PROFILE: 'lab' });
    assert.deepEqual(
      [bucketUrl, region, maxAttempts, stsEndpoint],
      ['https://backups.storage.test:9000', 'lab-1', 9, 'http://general.test'],
    );
    const own = await settings({
      AWS_PROFILE: 'lab',
      AWS_REGION: 'r',
      AWS_ENDPOINT_URL: 'http://own.test',
      RAFT_INSPECTOR_S3_ADDRESSING_STYLE: 'path',
    });
    assert.deepEqual([own.bucketUrl, own.region], ['http://own.test/backups', 'r']);
  });

  it('need no readable files when the keys are in the environment', async () => {
    fs.mkdirSync(path.join(home, '.aws/credentials'));
    await assert.rejects(settings(), UsageError);
    assert.equal((await settings(KEYS)).region, 'us-east-1');
  });

  it('do not turn to AWS when the file that names the endpoint is not UTF-8', async () => {
    fs.writeFileSync(path.join(home, '.aws/config'), '# Zürich\n[default]\nendpoint_url = http://a.test\n', 'latin1');
    await assert.rejects(settings(KEYS), { exitCode: 2, message: /config: is not UTF-8 text$/ });
  });

  for (const env of [
    { AWS_MAX_ATTEMPTS: '0' },
    { AWS_REGION: 'other.test/' },
    { AWS_ENDPOINT_URL_S3: 'https://user:secret@storage.test' },
    { RAFT_INSPECTOR_S3_ADDRESSING_STYLE: 'host' },
    { RAFT_INSPECTOR_S3_ADDRESSING_STYLE: 'virtual', AWS_ENDPOINT_URL: 'http://127.0.0.1:9000' },
    { RAFT_INSPECTOR_S3_SSE: 'secret' },
    { RAFT_INSPECTOR_S3_SSE_KMS_KEY_ID: 'key', RAFT_INSPECTOR_S3_SSE: 'AES256' },
    { RAFT_INSPECTOR_S3_TIMEOUT: '15' },
  ])
    it(`name the mistake in ${JSON.stringify(env)}`, () =>
      assert.rejects(
        settings(env),
        (error) =>
          error instanceof UsageError &&
          error.message.startsWith(Object.keys(env)[0]!) &&
          !error.message.includes('secret'),
      ));

  async function recordPauses(env: NodeJS.ProcessEnv, isSilent: boolean): Promise<number[]> {
    const pauses: number[] = [];
    const clock = { nowMs: () => 0, pause: async (ms: number) => void pauses.push(ms) };
    const fail = () => Promise.reject(new Failure('it failed', '', { isTransient: true, isSilent }));
    await assert.rejects(withAttempts(await settings(env), fail, clock), Failure);
    return pauses;
  }

  it('spread each pause over a limit that doubles', async () => {
    const runs = await Promise.all(Array.from({ length: 300 }, () => recordPauses({ AWS_MAX_ATTEMPTS: '9' }, false)));
    assert.ok(runs.every((pauses) => pauses.length === 8));
    for (const [at, limitMs] of [500, 1000, 2000, 4000, 8000, 16_000, 20_000, 20_000].entries()) {
      const shares = runs.map((pauses) => pauses[at]! / limitMs);
      assert.ok(Math.min(...shares) < 0.1 && Math.max(...shares) > 0.9 && Math.max(...shares) < 1);
    }
  });

  it('give a server that hangs less than a minute by default', async () => {
    const pauses = await recordPauses({}, true);
    assert.ok(pauses.reduce((sum, ms) => sum + ms, (pauses.length + 1) * (await settings()).silenceMs) < 60_000);
    assert.equal((await recordPauses({}, false)).length, 4);
  });
});
