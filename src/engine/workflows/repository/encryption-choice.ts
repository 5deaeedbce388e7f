// Decides whether backups are encrypted. A bucket gets plain ones only by choice, and an encrypted repository never does.
import { RefusedError, UsageError } from '../../errors.ts';
import { PRODUCTS } from '../../products/index.ts';
import type { Catalog } from './history/types.ts';
import type { ObjectStore } from './object-store.ts';
import { SNAPSHOTS } from './record.ts';
import { LOG, parseSegment } from './segment.ts';

/** The keys of `--recipient`, none for `--no-encryption`, and undefined without either. */
export type EncryptionChoice = readonly string[] | undefined;

/** Whether a product encrypts its data itself, with keys that no backup holds. */
export function isSealed(product: string | undefined): boolean {
  return PRODUCTS.find(({ name }) => name === product)?.server?.startsSealed === true;
}

/**
 * Checks the flags of a command before it stores anything.
 * @returns Whether it will use the keys that the repository names.
 * @throws {RefusedError} `unencrypted-bucket`, `repository-encrypted`. @throws {UsageError} If the keys are lost.
 */
export async function checkEncryptionChoice(store: ObjectStore, product: string, choice: EncryptionChoice) {
  if (choice !== undefined && choice.length > 0) return false;
  const held = await findHeld(store);
  if (choice !== undefined && (held === 'encrypted' || held === 'encrypted log'))
    throw new RefusedError(
      'repository-encrypted',
      `${store.location} holds encrypted backups, and takes no others`,
      'Leave out --no-encryption to keep its keys, name other keys with --recipient, or begin another repository',
    );
  if (held === 'encrypted log') throw lackOfKeys();
  if (choice === undefined && held === 'nothing' && store.isBucket === true && !isSealed(product))
    throw new RefusedError(
      'unencrypted-bucket',
      `${store.location} is a new repository, and whoever can read the bucket could read every secret in its backups`,
      'Make a key with age-keygen -o key.txt, and give its public part with --recipient. No restore works without that file, so keep a copy elsewhere. To store the backups as they are, add --no-encryption',
    );
  return held === 'encrypted';
}

async function findHeld(store: ObjectStore): Promise<'nothing' | 'plain' | 'encrypted' | 'encrypted log'> {
  let isPlain = false;
  for await (const { name } of store.list(SNAPSHOTS)) {
    if (name.endsWith('.snap.age')) return 'encrypted';
    isPlain ||= name.endsWith('.snap');
  }
  if (isPlain) return 'plain';
  // The log can outlive all snapshots.
  for await (const object of store.list(LOG)) {
    if (object.name.endsWith('.age')) return 'encrypted log';
    isPlain ||= parseSegment(object) !== null;
  }
  return isPlain ? 'plain' : 'nothing';
}

/** The keys of the newest encrypted snapshot, or none. */
export function findRecordedRecipients({ backups }: Catalog): string[] {
  const encrypted = backups.find(({ defect, record }) => defect !== 'no-record' && record.recipients.length > 0);
  return [...(encrypted?.record.recipients ?? [])];
}

/** @throws {UsageError} If the repository is encrypted, and the record that names the keys is lost. */
export function chooseRecipients(catalog: Catalog, choice: EncryptionChoice): string[] {
  const recipients = choice !== undefined && choice.length > 0 ? [...choice] : findRecordedRecipients(catalog);
  if (recipients.length === 0 && [...catalog.contents.sizes.keys()].some((name) => name.endsWith('.age')))
    throw lackOfKeys();
  return recipients;
}

function lackOfKeys(): UsageError {
  return new UsageError('the repository is encrypted, and no record names its keys', 'Name them with --recipient');
}
