import { UsageError } from '../../../errors.ts';
import { HttpClient, NoAnswerError } from '../../../system/http.ts';
import { run } from '../../../system/process.ts';
import { checkCredentials, type Credentials, parseCredentials } from './credential-format.ts';
import { Failure } from './failure.ts';
import { type Profile, readProfile, readSecretFile } from './profiles.ts';
import { hasKeysInEnvironment, type Settings } from './settings.ts';

type Env = NodeJS.ProcessEnv;

const ECS_ORIGIN = 'http://169.254.170.2';
/** Without TLS, a container's token may go only to loopback and to the agents of ECS and EKS. */
const PLAIN_HOSTS = /^(?:localhost|127(?:\.\d+){3}|\[::1\]|169\.254\.170\.23?|\[fd00:ec2::23\])$/;
const KEYS_HINT = 'Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, set AWS_PROFILE, or give this machine a role';

/**
 * Takes credentials from the first source that is configured. A source that fails does not give way to the next, which
 * would be another identity.
 * @throws {UsageError | Failure}
 */
export async function loadCredentials(location: string, env: Env, settings: Settings): Promise<Credentials> {
  if (hasKeysInEnvironment(env)) return readEnvironment(env);
  if (env['AWS_ACCESS_KEY_ID'] || env['AWS_SECRET_ACCESS_KEY'])
    throw new UsageError(
      `the credentials for ${location} are incomplete`,
      'Set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
    );
  const found =
    (await loadProfile(env, settings, [env['AWS_PROFILE'] || 'default'])) ??
    (await loadWebIdentity(
      settings,
      env['AWS_WEB_IDENTITY_TOKEN_FILE'],
      env['AWS_ROLE_ARN'],
      env['AWS_ROLE_SESSION_NAME'],
    )) ??
    (await loadContainerRole(env, settings)) ??
    (await loadInstanceRole(env));
  if (found === null) throw new UsageError(`there are no credentials for ${location}`, KEYS_HINT);
  return found;
}

function readEnvironment(env: Env): Credentials {
  const { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret, AWS_SESSION_TOKEN: token } = env;
  return checkCredentials('the environment', id, secret, token);
}

/**
 * Returns null if the profile has no credentials, as one that only sets a region.
 * @param trail The name of the profile, and then those of the profiles that led to it by `source_profile`.
 */
async function loadProfile(env: Env, settings: Settings, trail: [string, ...string[]]): Promise<Credentials | null> {
  const [name] = trail;
  const source = `the AWS profile ${name}`;
  const profile = readProfile(env, name);
  if (profile === null && name === 'default') return null;
  if (profile === null)
    throw new UsageError(`${source} does not exist`, 'Check its name, AWS_CONFIG_FILE and AWS_SHARED_CREDENTIALS_FILE');
  const { aws_access_key_id: id, role_arn: roleArn, credential_process: command } = profile;
  // The keys of a source profile come before its role, which lets a profile be its own source.
  if (roleArn && !(id && trail.length > 1)) return await loadProfileRole(env, settings, trail, profile);
  if (id) return checkCredentials(source, id, profile['aws_secret_access_key'], profile['aws_session_token']);
  if (command) return await runCredentialProcess(`the credential_process of ${source}`, command, env, settings);
  if (profile['sso_session'] || profile['sso_start_url'] || profile['login_session'])
    throw new UsageError(
      `${source} signs in through a browser, which this tool does not support`,
      `Use another profile with: credential_process = aws configure export-credentials --profile ${name}`,
    );
  return null;
}

async function loadProfileRole(env: Env, settings: Settings, trail: string[], profile: Profile): Promise<Credentials> {
  const { role_arn: roleArn = '', source_profile: parent, role_session_name: session } = profile;
  const mistake = (problem: string, hint: string) => new UsageError(`the AWS profile ${trail[0]} ${problem}`, hint);
  if (profile['mfa_serial'])
    throw mistake('needs an MFA code, which this tool cannot ask for', 'Use a credential_process that asks for it');
  if (parent && trail.filter((name) => name === parent).length > 1)
    throw mistake('is part of a cycle of source profiles', 'Let source_profile lead to a profile with credentials');
  const identity = await loadWebIdentity(settings, profile['web_identity_token_file'], roleArn, session);
  if (identity !== null) return identity;
  const keys = parent
    ? await loadProfile(env, settings, [parent, ...trail])
    : await loadNamedSource(env, settings, profile['credential_source']);
  if (keys === null)
    throw mistake(
      'has no credentials with which to assume its role',
      'Check its source_profile, credential_source or web_identity_token_file',
    );
  return await (await import('./roles.ts')).assumeRole(settings, keys, profile);
}

async function loadNamedSource(env: Env, settings: Settings, name: string | undefined): Promise<Credentials | null> {
  if (name === 'EcsContainer') return await loadContainerRole(env, settings);
  if (name === 'Ec2InstanceMetadata') return await loadInstanceRole(env);
  return null;
}

/** No message quotes the command or its output, because either may hold a secret. */
async function runCredentialProcess(
  source: string,
  command: string,
  env: Env,
  settings: Settings,
): Promise<Credentials> {
  const { code, stdout, exceeded } = await run('/bin/sh', ['-c', command], { env, timeoutMs: settings.silenceMs });
  if (code === 0) return parseCredentials(source, stdout, 1);
  const hint = 'Run its command yourself to see the cause';
  if (code === 126 || code === 127) throw new UsageError(`${source} cannot be started`, hint);
  if (exceeded === 'time')
    throw new Failure(`${source} did not end in time`, hint, { isTransient: true, isSilent: true });
  throw new Failure(`${source} ${code === null ? 'did not end normally' : `ended with exit code ${code}`}`, hint);
}

async function loadWebIdentity(
  settings: Settings,
  file?: string,
  roleArn?: string,
  session?: string,
): Promise<Credentials | null> {
  if (!file) return null;
  if (!roleArn)
    throw new UsageError('there is a web identity token, but no role to assume with it', 'Set AWS_ROLE_ARN');
  const token = readSecretFile(file).trim();
  return await (await import('./roles.ts')).assumeRoleWithToken(settings, token, roleArn, session);
}

async function loadContainerRole(env: Env, { silenceMs }: Settings): Promise<Credentials | null> {
  const { AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: path, AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file } = env;
  const url = path ? ECS_ORIGIN + path : env['AWS_CONTAINER_CREDENTIALS_FULL_URI'];
  if (!url) return null;
  const source = "the container's credential endpoint";
  if (!URL.canParse(url) || !(url.startsWith('https://') || PLAIN_HOSTS.test(new URL(url).hostname)))
    throw new UsageError(
      `${source} has neither an HTTPS nor a local address`,
      `Check AWS_CONTAINER_CREDENTIALS_${path ? 'RELATIVE' : 'FULL'}_URI`,
    );
  const token = (file ? readSecretFile(file) : env['AWS_CONTAINER_AUTHORIZATION_TOKEN'])?.trim();
  const hint = "Check the container's role, its authorization token, and the agent that serves its credentials";
  const { status, body } = await new HttpClient()
    .ask(url, { headers: token ? { authorization: token } : {}, timeoutMs: silenceMs })
    .catch((error: unknown) => {
      if (!(error instanceof NoAnswerError)) throw error;
      throw new Failure(`${source} does not answer`, hint, { isTransient: true, isSilent: error.isTimeout });
    });
  if (status === 200) return parseCredentials(source, body);
  const isDenied = status === 401 || status === 403;
  const facts = isDenied ? { kind: 'refused' as const } : { isTransient: status >= 500 || status === 429 };
  throw new Failure(`${source} answered with HTTP ${status}`, hint, facts);
}

/** AWS's package takes the service's address from `process.env`, so the lookup can also be forbidden there. */
async function loadInstanceRole(env: Env): Promise<Credentials | null> {
  const isDisabled = [env, process.env].some((each) => !/^(?:false)?$/i.test(each['AWS_EC2_METADATA_DISABLED'] ?? ''));
  return isDisabled ? null : await (await import('./roles.ts')).readInstanceRole();
}
