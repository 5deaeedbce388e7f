import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { EXIT } from '../../../src/engine/errors.ts';
import { run } from '../../../src/engine/system/process.ts';
import { S3Store } from '../../../src/engine/workflows/repository/s3/store.ts';
import { BUILT_PROGRAM, ensureBuilt, type Envelope } from '../../helpers/cli.ts';
import { buildExecutable } from '../../helpers/executable.ts';
import { CredentialStandIn } from '../../helpers/credential-stand-in.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';
import { WITHOUT_AWS } from '../../helpers/without-aws.ts';
import { failure, putAll, read, useMinio } from './bench.ts';

type Env = Record<string, string>;

const ROLE = 'arn:aws:iam::123456789012:role/stand-in';
const ONCE = { AWS_MAX_ATTEMPTS: '1', RAFT_INSPECTOR_S3_TIMEOUT: '2s' };

describe('the credentials for S3, from stand-ins for the services of AWS', () => {
  const bench = useMinio();
  let directory: string;
  let standIn: CredentialStandIn;
  before(() => void (directory = temporaryDirectory('raft-inspector-aws-')));
  beforeEach(async () => {
    standIn = await CredentialStandIn.start();
    const { AWS_ACCESS_KEY_ID: AccessKeyId = '', AWS_SECRET_ACCESS_KEY: SecretAccessKey = '' } = bench.minio.env;
    standIn.keys = { AccessKeyId, SecretAccessKey, SessionToken: '' };
    await putAll(bench.direct, ['a']);
  });
  afterEach(() => standIn?.close());
  after(() => directory === undefined || fs.rmSync(directory, { recursive: true }));

  function write(name: string, text: string): string {
    fs.writeFileSync(path.join(directory, name), text);
    return path.join(directory, name);
  }
  const withoutKeys = (env: Env = {}): Env => ({
    ...WITHOUT_AWS,
    PATH: process.env['PATH'] ?? '',
    AWS_ENDPOINT_URL_S3: bench.proxy.url,
    AWS_ENDPOINT_URL_STS: standIn.url,
    AWS_EC2_METADATA_SERVICE_ENDPOINT: standIn.url,
    ...env,
  });
  const open = (env?: Env) => new S3Store(`s3://backups/${bench.prefix}`, withoutKeys(env));
  const assertReads = async (store: S3Store) => assert.equal(String(await read(store, 'a')), 'a');
  const keyLines = (id = standIn.keys.AccessKeyId) =>
    `aws_access_key_id = ${id}\naws_secret_access_key = ${standIn.keys.SecretAccessKey}\n`;
  const profile = (lines: string): Env => ({
    AWS_PROFILE: 'p',
    AWS_CONFIG_FILE: write('config', `[profile p]\n${lines}`),
  });
  const byProcess = () =>
    profile(`credential_process = /bin/cat ${write('keys.json', JSON.stringify({ Version: 1, ...standIn.keys }))}`);
  const byRole = () =>
    profile(`role_arn = ${ROLE}\nsource_profile = base\nexternal_id = outside\n[profile base]\n${keyLines('base-id')}`);
  const byWebIdentity = () => ({ AWS_ROLE_ARN: ROLE, AWS_WEB_IDENTITY_TOKEN_FILE: write('token', 'hidden-1\n') });
  const byContainer = () => ({
    AWS_CONTAINER_CREDENTIALS_FULL_URI: `${standIn.url}/container`,
    AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: write('token', 'hidden-1\n'),
  });

  it('come from the environment first', async () => {
    await assertReads(bench.open({ ...profile(keyLines('wrong')), ...byContainer() }));
    await assertReads(bench.open({ AWS_PROFILE: 'missing' }));
    assert.deepEqual(standIn.requests, []);
  });

  it('come from a profile, with its endpoint, and are read again when the server rejects them', async () => {
    const store = open({
      ...profile(`endpoint_url = ${bench.proxy.url}`),
      AWS_SHARED_CREDENTIALS_FILE: write('credentials', `[p]\n${keyLines('retired')}`),
      AWS_ENDPOINT_URL_S3: '',
      AWS_ENDPOINT_URL: '',
      // If the profile's endpoint were ignored, this region would be refused before anything is sent.
      AWS_REGION: 'only.local',
    });
    await failure(store.get('a'), EXIT.refused);
    write('credentials', `[p]\n${keyLines()}`);
    await assertReads(store);
  });

  it('come from a role that a source profile assumes', async () => {
    await assertReads(open(byRole()));
    const [{ form, authorization } = assert.fail()] = standIn.requests;
    assert.deepEqual(
      ['Action', 'RoleArn', 'ExternalId'].map((name) => form.get(name)),
      ['AssumeRole', ROLE, 'outside'],
    );
    assert.match(authorization, /Credential=base-id\/\d+\/us-east-1\/sts\//);
  });

  it("come from MinIO's own STS, for a profile that is its own source", async () => {
    const env = profile(`role_arn = ${ROLE}\nsource_profile = p\n${keyLines()}`);
    await assertReads(open({ ...env, AWS_ENDPOINT_URL_STS: `http://${bench.minio.address}` }));
    assert.ok(bench.proxy.seen[0]?.request.headers['x-amz-security-token']);
  });

  it('come from a role that the container or a web identity of the profile assumes', async () => {
    await assertReads(open({ ...byContainer(), ...profile(`role_arn = ${ROLE}\ncredential_source = EcsContainer`) }));
    await assertReads(open(profile(`role_arn = ${ROLE}\nweb_identity_token_file = ${write('token', 't')}`)));
    assert.deepEqual(
      standIn.requests.map(({ path, form }) => form.get('Action') ?? path),
      ['/container', 'AssumeRole', 'AssumeRoleWithWebIdentity'],
    );
  });

  for (const [name, configure] of Object.entries({ 'web identity': byWebIdentity, container: byContainer })) {
    it(`are renewed with the current token of a ${name} when S3 calls them expired`, async () => {
      const { keys } = standIn;
      standIn.keys = { ...keys, SessionToken: 'expired' };
      bench.proxy.on(/./, (exchange) => {
        standIn.keys = keys;
        write('token', 'hidden-2');
        return exchange.reject(400, 'ExpiredToken');
      });
      const store = open({ ...configure(), AWS_MAX_ATTEMPTS: '1' });
      await assertReads(store);
      await assertReads(store);
      const tokens = standIn.requests.map(({ form, authorization }) => form.get('WebIdentityToken') ?? authorization);
      assert.deepEqual(tokens, ['hidden-1', 'hidden-2']);
    });

    for (const [fault, exit] of [
      [{ status: 403, code: 'AccessDenied' }, EXIT.refused],
      [{ status: 503, code: 'ServiceUnavailable' }, EXIT.unreachable],
      ['hang', EXIT.unreachable],
    ] as const)
      it(`end with exit ${exit} when the service of a ${name} answers ${JSON.stringify(fault)}`, async () => {
        standIn.fault = fault;
        assert.doesNotMatch((await failure(open({ ...configure(), ...ONCE }).get('a'), exit)).message, /hidden/);
        assert.equal(standIn.requests.length, 1);
      });
  }

  it('take a token that STS calls invalid for a mistake', async () => {
    standIn.fault = { status: 400, code: 'InvalidIdentityToken' };
    assert.match((await failure(open(byWebIdentity()).get('a'), EXIT.usage)).message, /InvalidIdentityToken/);
  });

  const mistakes: [() => Env, number, RegExp][] = [
    [() => ({}), EXIT.usage, /there are no credentials/],
    [() => ({ ...byContainer(), AWS_ACCESS_KEY_ID: 'id' }), EXIT.usage, /incomplete/],
    [() => ({ ...bench.minio.env, AWS_SESSION_TOKEN: 'hidden\nline' }), EXIT.usage, /malformed/],
    [() => ({ ...byContainer(), AWS_PROFILE: 'missing' }), EXIT.usage, /missing does not exist/],
    [() => profile(`role_arn = ${ROLE}\nsource_profile = p`), EXIT.usage, /cycle/],
    [() => profile(`role_arn = ${ROLE}\nmfa_serial = 1`), EXIT.usage, /MFA/],
    [() => profile(`role_arn = ${ROLE}\ncredential_source = Ec2InstanceMetadata`), EXIT.usage, /assume its role/],
    [() => profile(`role_arn = ${ROLE}\n${keyLines()}`), EXIT.usage, /does not name one source/],
    [() => ({ ...byContainer(), ...profile(keyLines().toUpperCase()) }), EXIT.usage, /incomplete keys/],
    [() => ({ ...byContainer(), AWS_SHARED_CREDENTIALS_FILE: directory }), EXIT.usage, /directory/],
    [
      () => profile(`role_arn = ${ROLE}\nsource_profile = q\n[profile q]\ncredential_process = cat; exit 4`),
      EXIT.unreachable,
      /profile q ended with exit code 4/,
    ],
    [() => profile('sso_session = company'), EXIT.usage, /browser/],
    [() => profile('credential_process = /nonexistent hidden'), EXIT.usage, /cannot be started/],
    [() => profile('credential_process = echo hidden'), EXIT.usage, /format/],
    [() => profile('credential_process = echo hidden >&2 && exit 3'), EXIT.unreachable, /exit code 3/],
    [() => profile('credential_process = exec sleep 60'), EXIT.unreachable, /in time/],
    [() => ({ ...byWebIdentity(), AWS_WEB_IDENTITY_TOKEN_FILE: '/nonexistent' }), EXIT.usage, /no such file/],
    [() => ({ AWS_CONTAINER_CREDENTIALS_FULL_URI: 'hidden' }), EXIT.usage, /local address/],
  ];
  for (const [configure, exit, expected] of mistakes)
    it(`report "${expected.source}" without a secret, and try no other source`, async () => {
      const { message, hint } = await failure(open({ ...configure(), ...ONCE }).get('a'), exit);
      assert.match(message, expected);
      assert.doesNotMatch(message + hint, /hidden/);
      assert.deepEqual([standIn.requests, bench.proxy.seen], [[], []]);
    });

  it('are not looked up in the metadata service by a test that forgets to forbid it', async () => {
    process.env['AWS_EC2_METADATA_SERVICE_ENDPOINT'] = standIn.url;
    const call = open({ AWS_EC2_METADATA_DISABLED: '' }).get('a');
    await failure(call, EXIT.usage).finally(() => Object.assign(process.env, WITHOUT_AWS));
    assert.deepEqual(standIn.requests, []);
  });

  for (const build of ['bundle', 'single executable'])
    describe(`in the ${build}`, () => {
      let program: readonly [string, ...string[]] = BUILT_PROGRAM;
      before(() => {
        ensureBuilt();
        if (build === 'bundle') return;
        program = [buildExecutable(path.join(directory, 'raft-inspector'))];
      });
      const byInstance = () => ({ AWS_EC2_METADATA_DISABLED: 'false' });
      const byRoleOfInstance = () => ({
        ...byInstance(),
        ...profile(`role_arn = ${ROLE}\ncredential_source = Ec2InstanceMetadata`),
      });

      async function runTool(verb: string[], env: Env): Promise<Envelope<unknown> & { stderr: string }> {
        const words = [...program.slice(1), 'snapshot', ...verb, '--repo', `s3://backups/${bench.prefix}`, '--json'];
        const { stdout, stderr } = await run(program[0], words, { env: withoutKeys(env), timeoutMs: 60_000 });
        return { ...(JSON.parse(stdout) as Envelope<unknown>), stderr };
      }

      const sources = Object.entries({ byProcess, byRole, byWebIdentity, byContainer, byInstance, byRoleOfInstance });
      for (const [name, configure] of sources)
        it(`are found ${name}, on the reading thread and on the main thread`, async () => {
          for (const verb of [['list'], ['prune', '--keep', '1']]) {
            const { exit, stderr } = await runTool(verb, configure());
            const expected = await runTool(verb, bench.minio.env);
            assert.deepEqual([exit, stderr], [expected.exit, expected.stderr]);
            assert.doesNotMatch(stderr, /Warning/);
          }
          assert.ok(bench.proxy.matching(/list-type/).length >= 2);
        });

      it('are reported missing when the metadata service keeps silent', async () => {
        standIn.fault = 'hang';
        const { exit, error, durationMs } = await runTool(['list'], byInstance());
        assert.equal(exit.code, EXIT.usage);
        assert.match(error?.message ?? '', /there are no credentials/);
        assert.ok(durationMs < 10_000);
      });
    });
});
