import type { KeyChange } from '../../../disk/replay.ts';
import type { ReplicatedEntry } from '../../../model/reading.ts';
import { SealSettings } from '../snapshot/vault-seal.ts';
import { chunkOf } from './raft-log.ts';
import { decodeVaultWrites, type VaultWrite } from './vault-operations.ts';

export const STORED_ROOT_KEY = 'core/hsm/barrier-unseal-keys';
const SHAMIR_KEY = 'core/shamir-kek';
const SEAL_SETTINGS = 'core/seal-config';
/** The root key under the keyring, by the names of Vault and of OpenBao. OpenBao also deletes the first. */
const ROOT_KEYS = ['core/master', 'core/root-key'];

/**
 * Vault reads these from vault.db to unseal, before it applies any entry. A rekey replaces them. `core/master` is not one
 * of them: it is written with every change of the keyring, and Vault unseals with an older one.
 */
export const UNSEAL_KEYS = [SHAMIR_KEY, SEAL_SETTINGS, STORED_ROOT_KEY];

export function changesUnsealKeys(entry: ReplicatedEntry): boolean {
  return listSmallWrites(entry).some(({ key }) => UNSEAL_KEYS.includes(key));
}

/**
 * A rotation takes several entries: the root key under the seal, the keyring, the root key under the keyring, and then
 * the Shamir key and the settings of the seal, if there are new unseal keys (vault/rekey.go). No key opens the data in
 * between. Only a later entry shows that a rotation ends without the last two.
 */
export function listKeyChanges(entries: Iterable<ReplicatedEntry>): KeyChange[] {
  const changes: KeyChange[] = [];
  let open = null as KeyChange | null;
  let awaits = null as 'root key' | 'any entry' | 'settings' | null;
  let rootKeyAt = 0;
  for (const entry of entries) {
    const { index, appendedAt = null } = entry;
    const writes = listSmallWrites(entry);
    const isAfterKeyring = awaits === 'root key' || (awaits === 'any entry' && open?.to === null);
    if (isAfterKeyring && writes.some(({ key }) => ROOT_KEYS.includes(key))) {
      awaits = 'any entry';
      rootKeyAt = index;
    } else if (open !== null && awaits === 'any entry') open.to = rootKeyAt;
    for (const { key, value } of writes) {
      if (!UNSEAL_KEYS.includes(key)) continue;
      if (open === null || key === STORED_ROOT_KEY) {
        open = { from: index, to: null, at: appendedAt, needs: null };
        changes.push(open);
      }
      open.to = null;
      awaits = key === STORED_ROOT_KEY ? 'root key' : 'settings';
      if (key !== SEAL_SETTINGS) continue;
      const settings = new SealSettings();
      settings.read(Buffer.from(key), value ?? Buffer.alloc(0));
      open.to = index;
      open.needs = settings.needs(index)[0] ?? null;
      open = awaits = null;
    }
  }
  return changes;
}

/** The records of the seal are too small to be logged in parts. */
function listSmallWrites(entry: ReplicatedEntry): VaultWrite[] {
  const isWhole = entry.kind === 'command' && (chunkOf(entry)?.parts ?? 1) === 1;
  return (isWhole ? decodeVaultWrites(entry.data) : null) ?? [];
}
