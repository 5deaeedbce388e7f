import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseKnownFiles } from '@smithy/core/config';
import { UnreadableError, UsageError } from '../../../errors.ts';
import { orElse } from '../../../system/or-else.ts';
import { readTextFile } from '../../../system/text-file.ts';

const MAX_FILE_BYTES = 4 << 20;
const BROWSER_KEYS = ['sso_session', 'sso_start_url', 'login_session'];
const ROLE_SOURCES = ['source_profile', 'credential_source', 'web_identity_token_file'];

type Env = NodeJS.ProcessEnv;
/** A nested setting has the name of its parent in front, as in `s3.addressing_style`. */
export type Profile = Readonly<Record<string, string | undefined>>;
type Profiles = Readonly<Record<string, Profile | undefined>>;

export function nameProfile(env: Env): string {
  return env['AWS_PROFILE'] || 'default';
}

/** The options with which the SDK reads AWS's shared files. */
export function locateFiles(env: Env) {
  const home = env['HOME'] || orElse(() => os.homedir(), '/');
  const expand = (file: string) => (file.startsWith('~/') ? path.join(home, file.slice(2)) : file);
  return {
    configFilepath: expand(env['AWS_CONFIG_FILE'] || '~/.aws/config'),
    filepath: expand(env['AWS_SHARED_CREDENTIALS_FILE'] || '~/.aws/credentials'),
    ignoreCache: true,
  };
}

/** @throws {UsageError} If a file exists and cannot be read. The SDK would take it for an empty one. */
export function readProfiles(env: Env): Promise<Profiles> {
  const files = locateFiles(env);
  for (const file of [files.configFilepath, files.filepath])
    if (file !== os.devNull && fs.existsSync(file)) readSecretFile(file);
  return parseKnownFiles(files);
}

/** Returns the settings of the chosen profile, together with those of its `services` section. */
export async function readProfile(env: Env): Promise<Profile> {
  const profiles = await readProfiles(env);
  const own = inLowerCase(profiles[nameProfile(env)]);
  return { ...inLowerCase(profiles[`services.${own['services']}`]), ...own };
}

function inLowerCase(profile: Profile = {}): Profile {
  return Object.fromEntries(Object.entries(profile).map(([key, value]) => [key.toLowerCase(), value]));
}

/** It is also true of a profile whose keys the SDK overlooks, so that no other source takes its place. */
export function hasCredentials(profile: Profile): boolean {
  const keys = inLowerCase(profile);
  return ['aws_access_key_id', 'role_arn', 'credential_process', ...BROWSER_KEYS].some((key) => keys[key]);
}

/**
 * Follows `source_profile` to the profile that supplies the first credentials, and returns the settings that it uses.
 * @throws {UsageError} If the SDK would fail, or would pass over a role or a key that a profile names.
 */
export function findKeyHolder(profiles: Profiles, name: string, trail: string[] = []): { name: string; keys: Profile } {
  const mistake = blame(name);
  const profile = profiles[name];
  if (profile === undefined)
    throw mistake('does not exist', 'Check its name, AWS_CONFIG_FILE and AWS_SHARED_CREDENTIALS_FILE');
  const { aws_access_key_id: id, role_arn: roleArn } = inLowerCase(profile);
  if (id && !(profile['aws_access_key_id'] && profile['aws_secret_access_key']))
    throw mistake('has incomplete keys', 'Give it aws_access_key_id and aws_secret_access_key, both in lower case');
  // The keys of a source profile come before its role, which lets a profile be its own source.
  if (id && (!roleArn || trail.length > 0)) return { name, keys: {} };
  if (!roleArn && profile['credential_process'])
    return { name, keys: { credential_process: profile['credential_process'] } };
  if (!roleArn && BROWSER_KEYS.some((key) => profile[key]))
    throw mistake(
      'signs in through a browser, which this tool does not support',
      `Use another profile with: credential_process = aws configure export-credentials --profile ${name}`,
    );
  if (trail.includes(name))
    throw mistake('is part of a cycle of source profiles', 'Let source_profile lead to a profile with credentials');
  const source = findRoleSource(name, profile);
  const value = profile[source] ?? '';
  return source === 'source_profile'
    ? findKeyHolder(profiles, value, [...trail, name])
    : { name, keys: { [source]: value } };
}

/** Returns the name of the setting that says where the credentials for the profile's role come from. */
function findRoleSource(name: string, profile: Profile): string {
  const mistake = blame(name);
  if (profile['mfa_serial'])
    throw mistake('needs an MFA code, which this tool cannot ask for', 'Use a credential_process that asks for it');
  if (!/^\d*$/.test(profile['duration_seconds'] ?? ''))
    throw mistake('does not have a valid duration_seconds', 'Write a whole number');
  const [source, ...others] = ROLE_SOURCES.filter((key) => profile[key]);
  const hasRivalKeys = source === 'web_identity_token_file' && profile['aws_access_key_id'] !== undefined;
  if (!profile['role_arn'] || !source || others.length > 0 || hasRivalKeys)
    throw mistake(
      'does not name one source of credentials',
      `Give it keys, a credential_process, or role_arn with one of ${ROLE_SOURCES.join(', ')}, all in lower case`,
    );
  return source;
}

function blame(name: string): (problem: string, hint: string) => UsageError {
  return (problem, hint) => new UsageError(`the AWS profile ${name} ${problem}`, hint);
}

/** Reads a file that a setting names, and never quotes its content. @throws {UsageError} */
export function readSecretFile(file: string): string {
  try {
    return readTextFile(file, MAX_FILE_BYTES);
  } catch (error) {
    if (!(error instanceof UnreadableError)) throw error;
    throw new UsageError(error.message, error.hint, { cause: error });
  }
}
