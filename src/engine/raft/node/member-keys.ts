import path from 'node:path';
import { RefusedError } from '../../errors.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { type Keyring, NO_KEY, NO_KEYS } from '../native/keyring.ts';
import { decodeFormat, encodeFormat } from '../native/named-records.ts';
import type { KvReader, KvStore } from '../ports/kv-store.ts';
import { putMeta, readMeta } from '../storage/meta.ts';
import type { NodeConfig } from './config.ts';
import { readKeyring } from './key-source.ts';

export function keysOf({ encryption, file }: NodeConfig): Keyring {
  return encryption === undefined ? NO_KEYS : readKeyring(encryption, path.dirname(file));
}

/** Ids of all keys that a data directory may hold data under; `NO_KEY` for data in clear. */
export function keysInUse(raft: KvReader): readonly string[] {
  return readMeta(raft, 'format', decodeFormat).keys ?? [NO_KEY];
}

/** @throws {RefusedError} `wrong-key`, when some of the data could not be read. */
export function checkKeys(raft: KvReader, keys: Keyring, { dataDir, file }: NodeConfig): void {
  const missing = keys.lacking(keysInUse(raft));
  if (missing.length === 0) return;
  const given = keys.ids.length === 0 ? 'names no keys' : `leads to key ${keys.ids.join(', ')}`;
  throw new RefusedError(
    'wrong-key',
    `${dataDir} needs encryption key ${missing.join(', ')}; ${file} ${given}`,
    'Set encryption: {keyFile: <file>} or {keyCommand: <command>} to give every key that the data was written with',
  );
}

/** Before anything is written with a key, the directory says that it needs it. */
export async function noteKey(raft: KvStore, keys: Keyring): Promise<void> {
  const [used, id] = [keysInUse(raft), keys.currentId ?? NO_KEY];
  if (!used.includes(id)) await raft.transact([putMeta('format', encodeFormat([id, ...used]))]);
}

/**
 * The keys that a member runs with. It never encrypts new data beside old data in clear: LMDB keeps what it has freed,
 * so the directory would only look encrypted.
 * @throws {RefusedError} `wrong-key`, `not-encrypted`. Nothing was changed then.
 */
export async function openKeys(raft: KvStore, config: NodeConfig): Promise<Keyring> {
  const keys = keysOf(config);
  checkKeys(raft, keys, config);
  if (keys.currentId === null) return keys;
  if (keysInUse(raft).includes(NO_KEY))
    throw new RefusedError(
      'not-encrypted',
      `${config.file} turns encryption on, and ${config.dataDir} holds data in clear`,
      `Encrypt it first: raft-inspector node rekey --config ${shellQuote(config.file)}`,
    );
  await noteKey(raft, keys);
  return keys.to('encrypt-all');
}
