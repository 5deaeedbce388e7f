import fs from 'node:fs';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { dump } from 'js-yaml';
import { UsageError } from '../../errors.ts';
import { makeDirectories, replaceDurably } from '../../system/durable.ts';
import { REAL_FILES } from '../../system/file-ops.ts';
import { orElse } from '../../system/or-else.ts';
import { readYaml } from '../../system/read-yaml.ts';
import { unwritableError } from '../../operations/steps/unwritable.ts';
import { configFile, type Profile, readConfigText } from './profile.ts';
import { ANY_PROFILES, PROFILE_HINT } from './schema.ts';
import { pathExists } from '../../system/permission.ts';

const VALUES = [
  'host',
  'container',
  'statefulset',
  'context',
  'helper-image',
  'from',
  'service-stop',
  'service-start',
  'cluster-kind',
  'endpoint',
  'region',
  'tls-server-name',
] as const;
const LOCAL_FILES = ['cacert', 'cert', 'key', 'token-file', 'sudo-password-file', 'kubeconfig'] as const;

/**
 * Adds a profile to the configuration file, and returns that file. The text that is already there stays as it is.
 * @throws {UsageError} If the name is taken, or the profile cannot be added without rewriting the file.
 */
export function saveProfile(name: string, given: Profile, env: NodeJS.ProcessEnv): string {
  const named = configFile(env);
  const file = orElse(() => fs.realpathSync(named), named);
  const profile = Object.fromEntries([
    ...VALUES.flatMap((key) => (given[key] === undefined ? [] : [[key, given[key]]])),
    ...LOCAL_FILES.flatMap((key) => (given[key] === undefined ? [] : [[key, path.resolve(given[key])]])),
  ]) as Profile;
  const before = pathExists(file) ? readConfigText(file) : 'profiles:\n';
  const profilesIn = (text: string) => readYaml(text, ANY_PROFILES, { name: file, hint: PROFILE_HINT }).profiles ?? {};
  const profiles = profilesIn(before);
  if (Object.hasOwn(profiles, name))
    throw new UsageError(`${file} already has a profile ${name}`, 'Choose another name');

  const indent = /^profiles:.*\n(?:\s*(?:#.*)?\n)*( +)/m.exec(before)?.[1] ?? '  ';
  const added = dump({ [name]: profile }, { lineWidth: -1 }).replaceAll(/^(?=.)/gm, indent);
  const after = `${before.trimEnd()}\n${added}`;
  const written = orElse(() => profilesIn(after), null);
  if (!isDeepStrictEqual(written, { ...profiles, [name]: profile }))
    throw new UsageError(`a profile cannot be appended to ${file}`, 'Add it with an editor');
  try {
    makeDirectories(REAL_FILES, path.dirname(file), 0o700);
    replaceDurably(REAL_FILES, file, after, 0o600);
  } catch (cause) {
    throw unwritableError(file, cause, '');
  }
  return file;
}
