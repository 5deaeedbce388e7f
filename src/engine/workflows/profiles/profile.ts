import os from 'node:os';
import path from 'node:path';
import { z } from 'zod';
import { UsageError } from '../../errors.ts';
import { showList } from '../../model/measure-words.ts';
import { orElse } from '../../system/or-else.ts';
import { parseTypedYaml } from '../../system/typed-yaml.ts';
import { CLUSTER_KINDS } from '../../products/index.ts';
import { readTextFile } from '../../system/text-file.ts';
import { withBoundedAliases } from '../../system/yaml-aliases.ts';
import { pathExists } from '../../system/permission.ts';

const MAX_CONFIG_BYTES = 1024 * 1024;

const texts = z.union([z.string().transform((text) => [text]), z.array(z.string()).min(1)]);

/** A profile holds the flags that would name a cluster on the command line. */
const PROFILE = z.strictObject({
  endpoint: texts.optional(),
  'cluster-kind': z.enum(CLUSTER_KINDS).optional(),
  region: z.string().optional(),
  cacert: z.string().optional(),
  cert: z.string().optional(),
  key: z.string().optional(),
  'tls-server-name': z.string().optional(),
  'token-file': z.string().optional(),
  host: texts.optional(),
  'sudo-password-file': z.string().optional(),
  container: texts.optional(),
  statefulset: z.string().optional(),
  context: z.string().optional(),
  kubeconfig: z.string().optional(),
  'helper-image': z.string().optional(),
  from: z.string().optional(),
  'service-stop': z.string().optional(),
  'service-start': z.string().optional(),
});

const CONFIG = z.strictObject({ profiles: z.record(z.string(), PROFILE) });

export type Profile = z.output<typeof PROFILE> & {
  /** `from` as a path on this machine, for use without hosts. */
  readonly localFrom?: string | undefined;
};

/** Returns `~/.config/raft-inspector/config.yaml`, unless XDG_CONFIG_HOME names another directory. */
export function configFile(env: NodeJS.ProcessEnv): string {
  const home = env['XDG_CONFIG_HOME'] || path.join(env['HOME'] || orElse(os.homedir, '/'), '.config');
  return path.join(home, 'raft-inspector/config.yaml');
}

/** All profiles as they are written, or none if there is no file. @throws {UsageError} When the file is invalid. */
export async function readProfiles(env: NodeJS.ProcessEnv): Promise<Record<string, Profile>> {
  const file = configFile(env);
  if (!pathExists(file)) return {};
  const { load } = await import('js-yaml');
  let value: unknown;
  try {
    value = withBoundedAliases(parseTypedYaml(readTextFile(file, MAX_CONFIG_BYTES), load).value);
  } catch (cause) {
    const [reason = ''] = (cause as Error).message.split('\n');
    throw new UsageError(`${file} cannot be read: ${reason}`, 'It is YAML: see docs/stores.md', { cause });
  }
  const config = CONFIG.safeParse(value);
  if (!config.success) {
    const [issue] = config.error.issues;
    throw new UsageError(
      `${file}: ${[issue?.path.join('.'), issue?.message].filter(Boolean).join(': ')}`,
      `A profile holds ${showList(Object.keys(PROFILE.shape))}`,
    );
  }
  return config.data.profiles;
}

/** @throws {UsageError} When there is no such profile, or the file is invalid. */
export async function readProfile(name: string, env: NodeJS.ProcessEnv): Promise<Profile> {
  const file = configFile(env);
  if (!pathExists(file))
    throw new UsageError(
      `there is no profile ${name}: ${file} does not exist`,
      `Create it: profiles: { ${name}: { endpoint: https://10.0.0.11:2379 } }`,
    );
  const profiles = await readProfiles(env);
  const profile = Object.hasOwn(profiles, name) ? profiles[name] : undefined;
  if (profile === undefined)
    throw new UsageError(`${file} has no profile ${name}`, `It has ${Object.keys(profiles).join(', ') || 'none'}`);
  const at = (place: string | undefined): string | undefined =>
    place === undefined ? undefined : path.resolve(path.dirname(file), place.replace(/^~(?=\/)/, env['HOME'] ?? '~'));
  const { cacert, cert, key, 'token-file': tokenFile } = profile;
  return {
    ...profile,
    cacert: at(cacert),
    cert: at(cert),
    key: at(key),
    'token-file': at(tokenFile),
    'sudo-password-file': at(profile['sudo-password-file']),
    kubeconfig: at(profile.kubeconfig),
    localFrom: at(profile.from),
  };
}
