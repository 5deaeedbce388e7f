import type { FileSnapshot } from './file-snapshots.ts';
import type { VaultReplay } from './vault-replay.ts';

/**
 * Vault reads these from vault.db to unseal, before it applies any entry. A rekey replaces them. `core/master` is not one
 * of them: it is written with every change of the keyring, and Vault unseals with an older one.
 */
const UNSEAL_KEYS = ['core/shamir-kek', 'core/seal-config', 'core/hsm/barrier-unseal-keys'];
/** A server that becomes active applies its whole log, and then writes more than a few entries one after the other. */
const COMMANDS_OF_AN_ACTIVE_SERVER = 8;
/** Far more than Vault lets wait at a time (physical.DefaultParallelOperations is 128). */
const MAX_WAITING_COMMANDS = 1024;
const NOTEWORTHY_COMMANDS = 64;

/** How far vault.db is behind the log. */
export interface VaultLag {
  /** Set when the two files cannot be started together, or cannot be from the same moment. */
  isFault: boolean;
  /** Completes "vault.db ". */
  what: string;
}

/**
 * Null when the distance is that of any server that was stopped at work. The log keeps no commit index, so an older copy
 * of vault.db can be told from a follower that was catching up only where the server is the only voter.
 */
export function vaultLag(applied: FileSnapshot, { behind, writes, last }: VaultReplay): VaultLag | null {
  const distance = `it has applied entry ${applied.index}, and the log goes on to ${last?.index}`;
  if (UNSEAL_KEYS.some((key) => (writes.get(key)?.index ?? 0) > applied.index))
    return { isFault: true, what: `does not have the newest unseal keys: ${distance}` };
  const isAlone = applied.servers?.length === 1 && !behind.hasConfiguration;
  const hasServedSince = behind.lastTerm > applied.term && behind.inLastTerm >= COMMANDS_OF_AN_ACTIVE_SERVER;
  if (isAlone && (hasServedSince || behind.commands > MAX_WAITING_COMMANDS))
    return { isFault: true, what: `is an older copy than the log: ${distance}` };
  if (!hasServedSince && behind.commands < NOTEWORTHY_COMMANDS) return null;
  return { isFault: false, what: `is an older copy, or its server was catching up: ${distance}` };
}
