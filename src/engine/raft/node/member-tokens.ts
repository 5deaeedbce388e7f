import { readTextFile } from '../../system/text-file.ts';
import { JwtTokens, fetchKeySet, KeySet, MAX_KEY_SET_BYTES } from '../access/jwt-tokens.ts';
import { requestKeys } from '../access/request-keys.ts';
import { MACHINE_NAMES } from '../../model/machine-names.ts';
import type { Tokens } from '../ports/caller.ts';
import { ConfigError } from './config-error.ts';
import { isUrl } from './config-schema.ts';
import type { NodeConfig } from './config.ts';
import type { Log } from './line-log.ts';

/**
 * A URL that does not answer never keeps a member from starting: the others may need its vote.
 * @param isOwnMachine A service's own commands mean what it takes them for, even if its machine has a built-in name.
 * @throws {ConfigError} When the file of keys cannot be used.
 */
export async function openTokens(
  config: NodeConfig,
  auth: NonNullable<NodeConfig['auth']>,
  log: Log,
  isOwnMachine: boolean,
): Promise<Tokens> {
  const { keys: source, issuer, audience = config.clusterId, rolesClaim } = auth;
  const keys = new KeySet(
    () => (isUrl(source) ? fetchKeySet(source) : readTextFile(source, MAX_KEY_SET_BYTES)),
    (reason) => log.write('warn', 'cannot read auth.keys; any keys read earlier stay in use', { reason }),
  );
  if (isUrl(source)) void keys.refresh(0);
  else
    await keys.load().catch((cause: Error) => {
      const hint = 'Name a JSON Web Key Set with the public keys of the issuer: {"keys": [...]}';
      throw new ConfigError(config.file, 'auth.keys', `${source} cannot be used: ${cause.message}`, hint, { cause });
    });
  const machine = MACHINE_NAMES.find((name) => name === config.machine && !isOwnMachine) ?? null;
  return new JwtTokens(keys.find, { issuer, audience, rolesClaim }, requestKeys(machine));
}
