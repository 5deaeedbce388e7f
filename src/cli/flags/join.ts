import { createPrivateKey } from 'node:crypto';
import { UsageError } from '../../engine/errors.ts';
import { placeholder } from '../../engine/model/command.ts';
import { readTextFile } from '../../engine/system/text-file.ts';
import { engineFlag, flagsIn, type Values } from './common.ts';

const MAX_KEY_BYTES = 64 * 1024;
const { text } = flagsIn('VAULT');

/** The flags of commands that start servers on hosts. The value of `--unseal-command` may hold keys: never repeat it. */
export const unsealFlags = {
  'unseal-command': text('<command>', 'Local command that unseals Vault at $VAULT_ADDR'),
};

/** The flags of commands that also give servers new ids. */
export const joinFlags = {
  ...unsealFlags,
  'ca-key': engineFlag('<file>', 'Private key of the CA, to issue certificates for new members (PEM)'),
};

/** @throws {UsageError} When `--ca-key` is not a private key. */
export function joinOptions(flags: Values<typeof joinFlags>) {
  const file = flags['ca-key'];
  return { unsealCommand: flags['unseal-command'], authorityKey: file === undefined ? undefined : readKey(file) };
}

/** Stands in a suggested command for one of the operator's that may hold keys. */
export function hiddenCommand(given: string | undefined) {
  return given === undefined ? undefined : placeholder('command');
}

/** Several people may have to be fetched to unseal a server. */
export function unsealWaitMs(timeoutMs: number | undefined): number {
  return timeoutMs ?? 30 * 60_000;
}

function readKey(file: string): string {
  const pem = readTextFile(file, MAX_KEY_BYTES);
  try {
    createPrivateKey(pem);
    return pem;
  } catch (cause) {
    throw new UsageError(`--ca-key ${file} is not a private key`, 'Name a PEM file without a passphrase', { cause });
  }
}
