// Chooses one of the SDK's providers. Its default chain would move on to another identity when a source fails. The
// errors of the providers can quote a command or an answer, so none of their messages is passed on.
import { fromHttp } from '@aws-sdk/credential-provider-http';
import { fromIni } from '@aws-sdk/credential-provider-ini';
import { fromTokenFile } from '@aws-sdk/credential-provider-web-identity';
import { externalDataInterceptor } from '@smithy/core/config';
import { fromInstanceMetadata } from '@smithy/credential-provider-imds';
import { UsageError } from '../../../errors.ts';
import { run } from '../../../system/process.ts';
import { untilAborted } from '../../../system/wait.ts';
import { checkCredentials, type Credentials } from './credential-format.ts';
import { Failure } from './failure.ts';
import { findKeyHolder, hasCredentials, locateFiles, nameProfile, readProfiles, readSecretFile } from './profiles.ts';
import { createAssumers } from './roles.ts';
import type { Settings } from './settings.ts';

type Env = NodeJS.ProcessEnv;
type Found = Omit<Credentials, 'sessionToken' | 'expiration'> & Partial<Record<'sessionToken' | 'expiration', unknown>>;

/** A machine outside EC2 waits twice this long before it reports that it has no credentials. */
const METADATA_TIMEOUT_MS = 1000;
const CONTAINER = "the container's credential endpoint";
const INSTANCE = 'the instance metadata service';
const logger = { debug() {}, info() {}, warn() {}, error() {} };

/**
 * Takes credentials from the first source after the environment that is configured, or returns null if none is.
 * @throws {UsageError | Failure}
 */
export async function loadFromProviders(env: Env, settings: Settings): Promise<Credentials | null> {
  const profiles = await readProfiles(env);
  const name = nameProfile(env);
  if (profiles[name] === undefined ? name !== 'default' : hasCredentials(profiles[name]))
    return check(`the AWS profile ${name}`, await loadProfile(env, settings, findKeyHolder(profiles, name)));
  if (env['AWS_WEB_IDENTITY_TOKEN_FILE']) return check('STS', await loadWebIdentity(env, settings));
  if (env['AWS_CONTAINER_CREDENTIALS_RELATIVE_URI'] || env['AWS_CONTAINER_CREDENTIALS_FULL_URI']) {
    const options = configureContainer(env, settings);
    return check(CONTAINER, await askContainer(settings, async () => await fromHttp(options)()));
  }
  if (isMetadataDisabled(env)) return null;
  const found = await fromInstanceMetadata({ timeout: METADATA_TIMEOUT_MS, logger })().catch(judgeInstance);
  return found && check(INSTANCE, found);
}

function check(source: string, { accessKeyId, secretAccessKey, sessionToken, expiration }: Found): Credentials {
  const keys = checkCredentials(source, accessKeyId, secretAccessKey, sessionToken);
  if (!(expiration instanceof Date)) return keys;
  if (!Number.isNaN(expiration.getTime())) return { ...keys, expiration };
  throw new UsageError(`the credentials from ${source} have a malformed Expiration`, 'Write it in ISO 8601');
}

/** The SDK takes the service's address from `process.env`, so the lookup can also be forbidden there. */
function isMetadataDisabled(env: Env): boolean {
  return [env, process.env].some((each) => !/^(?:false)?$/i.test(each['AWS_EC2_METADATA_DISABLED'] ?? ''));
}

/** Returns null if there is no metadata service, or the instance has no role. */
function judgeInstance(error: unknown): null {
  const { statusCode = 0 } = error as { statusCode?: number };
  if (statusCode < 500 && statusCode !== 429) return null;
  throw new Failure(`${INSTANCE} answered with HTTP ${statusCode}`, 'Try again later', { isTransient: true });
}

async function loadProfile(env: Env, settings: Settings, holder: ReturnType<typeof findKeyHolder>): Promise<Found> {
  const source = `the AWS profile ${holder.name}`;
  const options = { ...locateFiles(env), ...createAssumers(settings, env), profile: nameProfile(env), logger };
  const load = (more = {}) => fromIni({ ...options, ...more })();
  const { credential_source: service, web_identity_token_file: tokenFile, credential_process: command } = holder.keys;
  if (service === 'EcsContainer') {
    const container = configureContainer(env, settings);
    return await askContainer(settings, () => load(container));
  }
  const unusable = new UsageError(
    `${source} has no credentials${service ? ' with which to assume its role' : ' that can be used'}`,
    service
      ? 'Check its credential_source, the role of this machine, and AWS_EC2_METADATA_DISABLED'
      : 'Give it both aws_access_key_id and aws_secret_access_key, and write the names of its settings in lower case',
  );
  // The SDK does not look at the variable for a profile.
  if (service === 'Ec2InstanceMetadata' && isMetadataDisabled(env)) throw unusable;
  if (tokenFile) readSecretFile(tokenFile);
  const explainProcess = command ? limitProcess(`the credential_process of ${source}`, env, settings) : null;
  return await load({ timeout: METADATA_TIMEOUT_MS }).catch((error: unknown) => {
    throw error instanceof Failure ? error : (judgeInstance(error) ?? explainProcess?.() ?? unusable);
  });
}

/**
 * The SDK would wait for a `credential_process` for ever, with its standard input open. This is the only way to give it
 * another `exec`. Returns a function that explains why the SDK got no credentials from it.
 */
function limitProcess(source: string, env: Env, { silenceMs }: Settings): () => Error {
  let result: Awaited<ReturnType<typeof run>> | undefined;
  externalDataInterceptor.interceptToken('exec', (command: string, ...rest: unknown[]) => {
    const done = rest.at(-1) as (error: unknown, output?: { stdout: string }) => void;
    run('/bin/sh', ['-c', command], { env, timeoutMs: silenceMs }).then((ended) => {
      result = ended;
      done(ended.code === 0 ? null : new Error('it failed'), ended);
    }, done);
  });
  return () => {
    const { code = 0, exceeded } = result ?? {};
    const hint = 'Run its command yourself to see the cause';
    if (code === 126 || code === 127) return new UsageError(`${source} cannot be started`, hint);
    if (exceeded === 'time')
      return new Failure(`${source} did not end in time`, hint, { isTransient: true, isSilent: true });
    if (code !== 0)
      return new Failure(`${source} ${code === null ? 'did not end normally' : `ended with exit code ${code}`}`, hint);
    return new UsageError(
      `${source} did not return valid credentials in AWS's format`,
      'Check that it returns JSON with "Version": 1, AccessKeyId and SecretAccessKey, and no Expiration in the past',
    );
  };
}

function loadWebIdentity(env: Env, settings: Settings): Promise<Found> {
  const { AWS_WEB_IDENTITY_TOKEN_FILE: webIdentityTokenFile = '', AWS_ROLE_ARN: roleArn } = env;
  if (!roleArn)
    throw new UsageError('there is a web identity token, but no role to assume with it', 'Set AWS_ROLE_ARN');
  readSecretFile(webIdentityTokenFile);
  const roleSessionName = env['AWS_ROLE_SESSION_NAME'] ?? '';
  return fromTokenFile({ ...createAssumers(settings, env), webIdentityTokenFile, roleArn, roleSessionName })();
}

function configureContainer(env: Env, { silenceMs }: Settings) {
  const file = env['AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE'];
  // The SDK would send the line break at the end of the file.
  const token = file ? readSecretFile(file) : (env['AWS_CONTAINER_AUTHORIZATION_TOKEN'] ?? '');
  return {
    awsContainerCredentialsRelativeUri: env['AWS_CONTAINER_CREDENTIALS_RELATIVE_URI'] ?? '',
    awsContainerCredentialsFullUri: env['AWS_CONTAINER_CREDENTIALS_FULL_URI'] ?? '',
    awsContainerAuthorizationToken: token.trim(),
    awsContainerAuthorizationTokenFile: '',
    timeout: silenceMs,
    maxRetries: 0,
    logger,
  };
}

/** The SDK's timeout ends when an answer begins, so there is a second one. It leaves time for a request to STS. */
function askContainer({ silenceMs }: Settings, ask: () => Promise<Found>): Promise<Found> {
  return untilAborted(ask(), AbortSignal.timeout(3 * silenceMs)).catch((error: unknown) => {
    if (error instanceof Failure) throw error;
    const text = String(error);
    if (/Invalid URL|URL not accepted|No HTTP credential provider host/.test(text))
      throw new UsageError(
        `${CONTAINER} has neither an HTTPS nor a local address`,
        'Check AWS_CONTAINER_CREDENTIALS_RELATIVE_URI and AWS_CONTAINER_CREDENTIALS_FULL_URI',
      );
    const hint = "Check the container's role, its authorization token, and the agent that serves its credentials";
    const status = (error as { statusCode?: number }).statusCode ?? Number(/with status: (\d+)$/.exec(text)?.[1] ?? 0);
    if (status === 0)
      throw new Failure(`${CONTAINER} gave no credentials`, hint, {
        isTransient: true,
        isSilent: /Timeout/.test(text),
      });
    const isDenied = status === 401 || status === 403;
    const facts = isDenied ? { kind: 'refused' as const } : { isTransient: status >= 500 || status === 429 };
    throw new Failure(`${CONTAINER} answered with HTTP ${status}`, hint, facts);
  });
}
