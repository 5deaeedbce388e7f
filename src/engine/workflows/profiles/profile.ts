import os from 'node:os';
import path from 'node:path';
import { z } from 'zod';
import { UnreadableError, UsageError } from '../../errors.ts';
import { showList } from '../../model/measure-words.ts';
import { orElse } from '../../system/or-else.ts';
import { CLUSTER_KINDS } from '../../products/index.ts';
import { readTextFile } from '../../system/text-file.ts';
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

/** A configuration whose profiles are not checked. */
export const ANY_PROFILES = z.strictObject({ profiles: z.record(z.string(), z.unknown()).nullable() });
export const PROFILE_HINT = `Below "profiles:", each name holds any of ${showList(Object.keys(PROFILE.shape))}`;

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
  return (await readConfig(file, z.strictObject({ profiles: z.record(z.string(), PROFILE) }))).profiles;
}

export function readConfigText(file: string): string {
  try {
    return readTextFile(file, MAX_CONFIG_BYTES);
  } catch (cause) {
    throw cause instanceof UnreadableError ? new UsageError(cause.message, cause.hint, { cause }) : cause;
  }
}

async function readConfig<Schema extends z.ZodType>(file: string, schema: Schema): Promise<z.output<Schema>> {
  const { readYaml } = await import('../../system/read-yaml.ts');
  return readYaml(readConfigText(file), schema, { name: file, hint: PROFILE_HINT });
}

/** A mistake in another profile does not matter. @throws {UsageError} When there is no such profile, or it is invalid. */
export async function readProfile(name: string, env: NodeJS.ProcessEnv): Promise<Profile> {
  const file = configFile(env);
  if (!pathExists(file))
    throw new UsageError(
      `there is no profile ${name}: ${file} does not exist`,
      `Create it: profiles: { ${name}: { endpoint: https://10.0.0.11:2379 } }`,
    );
  const names = Object.keys((await readConfig(file, ANY_PROFILES)).profiles ?? {});
  const own = z.object({ profiles: z.object({ [name]: PROFILE }) });
  const profile = names.includes(name) ? (await readConfig(file, own)).profiles[name] : undefined;
  if (profile === undefined)
    throw new UsageError(`${file} has no profile ${name}`, `It has ${names.join(', ') || 'none'}`);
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
