import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { UnreadableError, UsageError } from '../../errors.ts';
import { findObjectStoreScheme } from '../../model/repository-location.ts';
import { HIDDEN, looksLikeSecretFor } from '../../model/secrets.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { orElse } from '../../system/or-else.ts';
import { readTextFile } from '../../system/text-file.ts';
import { pathExists } from '../../system/permission.ts';
import { ANY_PROFILES, PROFILE, PROFILE_HINT, type WrittenProfile } from './schema.ts';
import { parseSections } from './sections.ts';

const MAX_CONFIG_BYTES = 1024 * 1024;

/** The keys that name a file on this machine. */
export const LOCAL_FILES = [
  'cacert',
  'cert',
  'key',
  'token-file',
  'sudo-password-file',
  'kubeconfig',
  'identity',
  'rehearse-token-file',
  'login-token-file',
] as const;

/** A profile whose paths on this machine are absolute. */
export type Profile = WrittenProfile & {
  /** `from` as a path on this machine, for use without hosts. */
  readonly localFrom?: string | undefined;
};

export type NamedProfile = { readonly name: string } & (
  | { readonly profile: Profile; readonly error: null }
  | { readonly profile: null; readonly error: UsageError }
);

/** Returns `~/.config/raft-inspector/config.yaml`, unless XDG_CONFIG_HOME names another directory. */
export function configFile(env: NodeJS.ProcessEnv): string {
  const home = env['XDG_CONFIG_HOME'] || path.join(env['HOME'] || orElse(os.homedir, '/'), '.config');
  return path.join(home, 'raft-inspector/config.yaml');
}

/**
 * Every name in the file, with its profile or its own error. There are none without a file.
 * @param shownAs The name of the file in errors, where its path is too long.
 * @throws {UsageError} When the file as a whole cannot be read.
 */
export async function readProfiles(env: NodeJS.ProcessEnv, shownAs?: string): Promise<NamedProfile[]> {
  if (!pathExists(configFile(env))) return [];
  return [...(await openConfig(env, shownAs))].map(([name, read]) => {
    try {
      return { name, profile: read(), error: null };
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      return { name, profile: null, error };
    }
  });
}

/** A mistake in another profile does not matter. @throws {UsageError} When there is no such profile, or it is invalid. */
export async function readProfile(name: string, env: NodeJS.ProcessEnv): Promise<Profile> {
  const file = configFile(env);
  if (!pathExists(file))
    throw new UsageError(
      `there is no profile ${name}: ${file} does not exist`,
      `Create it: profiles: { ${name}: { endpoint: https://10.0.0.11:2379 } }`,
    );
  const readers = await openConfig(env);
  const read = readers.get(name);
  if (read === undefined)
    throw new UsageError(`${file} has no profile ${name}`, `It has ${[...readers.keys()].join(', ') || 'none'}`);
  return read();
}

export function readConfigText(file: string): string {
  try {
    return readTextFile(file, MAX_CONFIG_BYTES);
  } catch (cause) {
    throw cause instanceof UnreadableError ? new UsageError(cause.message, cause.hint, { cause }) : cause;
  }
}

async function openConfig(env: NodeJS.ProcessEnv, shownAs?: string): Promise<Map<string, () => Profile>> {
  const file = configFile(env);
  const { openYaml } = await import('../../system/read-yaml.ts');
  const open = (text: string): Map<string, () => Profile> => {
    // Quotes are checked for each profile, and not for the whole.
    const document = openYaml(text, { name: shownAs ?? file, hint: PROFILE_HINT, prose: ['profiles'] });
    const read = (name: string) => withPaths(document.read(PROFILE, ['profiles', name]), path.dirname(file), env);
    return new Map(Object.keys(document.read(ANY_PROFILES).profiles ?? {}).map((name) => [name, () => read(name)]));
  };
  const text = readConfigText(file);
  try {
    return open(text);
  } catch (error) {
    const sections = error instanceof UsageError ? parseSections(text, open) : null;
    if (sections === null) throw error;
    const read = (name: string): Profile => {
      const section = sections.get(name);
      const profile = section instanceof Map ? section.get(name)?.() : undefined;
      if (profile === undefined) throw section instanceof UsageError ? section : error;
      return profile;
    };
    return new Map([...sections.keys()].map((name) => [name, () => read(name)]));
  }
}

function withPaths(written: WrittenProfile, directory: string, env: NodeJS.ProcessEnv): Profile {
  const at = (place: string): string => path.resolve(directory, place.replace(/^~(?=\/)/, env['HOME'] ?? '~'));
  // A command that begins with ./ or ../ names a script, which must be the same in every working directory.
  const script = (line: string): string =>
    line.replace(/^\.\.?\//, (start) => `${shellQuote(path.resolve(directory, start))}/`);
  const { from, repo, check, spares, 'unseal-command': unseal } = written;
  const profile = { ...written };
  for (const key of LOCAL_FILES) {
    const file = written[key];
    if (file === undefined) continue;
    // A secret that stands in place of its file must not reach a message as part of a path.
    profile[key] = looksLikeSecretFor(key, file) && !fs.existsSync(at(file)) ? HIDDEN : at(file);
  }
  if (repo !== undefined && findObjectStoreScheme(repo) === null) profile.repo = at(repo);
  if (check !== undefined) profile.check = check.map(script);
  if (unseal !== undefined) profile['unseal-command'] = script(unseal);
  if (!Array.isArray(spares) && spares?.kubeconfig !== undefined)
    profile.spares = { ...spares, kubeconfig: at(spares.kubeconfig) };
  return from === undefined ? profile : { ...profile, localFrom: at(from) };
}
