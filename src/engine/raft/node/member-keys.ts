import path from 'node:path';
import { RefusedError } from '../../errors.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { type Keyring, NO_KEY, NO_KEYS } from '../native/keyring.ts';
import { decodeFormat, encodeFormat } from '../native/named-records.ts';
import type { KvReader, KvStore } from '../ports/kv-store.ts';
import { putMeta, readMeta } from '../storage/meta.ts';
import type { NodeConfig } from './config.ts';
import { readKeyring } from './key-source.ts';

export function readConfiguredKeys({ encryption, file }: NodeConfig): Keyring {
  return encryption === undefined ? NO_KEYS : readKeyring(encryption, path.dirname(file));
}

/** The ids of all keys that a data directory may be encrypted with. `NO_KEY` stands for unencrypted data. */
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

/** Records a key in the directory before anything is written with it. */
export async function noteKey(raft: KvStore, keys: Keyring): Promise<void> {
  const [used, id] = [keysInUse(raft), keys.currentId ?? NO_KEY];
  if (!used.includes(id)) await raft.transact([putMeta('format', encodeFormat([id, ...used]))]);
}

/**
 * Loads a member's keys. It refuses to encrypt new data beside old unencrypted data, because LMDB keeps freed pages and
 * the directory would only appear to be encrypted.
 * @throws {RefusedError} `wrong-key` or `not-encrypted`, before anything is changed.
 */
export async function openKeys(raft: KvStore, config: NodeConfig): Promise<Keyring> {
  const keys = readConfiguredKeys(config);
  checkKeys(raft, keys, config);
  if (keys.currentId === null) return keys;
  if (keysInUse(raft).includes(NO_KEY))
    throw new RefusedError(
      'not-encrypted',
      `${config.file} turns encryption on, and ${config.dataDir} holds unencrypted data`,
      `Encrypt it first: raft-inspector node rekey --config ${shellQuote(config.file)}`,
    );
  await noteKey(raft, keys);
  return keys.to('encrypt-all');
}
