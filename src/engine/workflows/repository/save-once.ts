// The whole of `snapshot save --repo`: the checks that a shipper makes at its start, and one snapshot.
import type { RefusedError } from '../../errors.ts';
import { finding } from '../../model/finding.ts';
import { checkEncryptionChoice } from './encryption-choice.ts';
import { KnownPlace, readOccupant } from './known-place.ts';
import type { ObjectStore } from './object-store.ts';
import { lookForOmission } from './omission.ts';
import { type SavedSnapshot, type SaveOptions, saveToRepository } from './save.ts';
import type { BackedUpCluster } from './source.ts';

/**
 * A snapshot that omits data is stored all the same, because it may be the last chance to save the rest.
 * @throws {RefusedError} `repository-missing`, or as `checkEncryptionChoice` and `saveToRepository`.
 */
export async function saveOnce(
  store: ObjectStore,
  source: BackedUpCluster,
  options: SaveOptions,
): Promise<SavedSnapshot & { readonly omission: RefusedError | null }> {
  const [known, found] = [await KnownPlace.of(store.location, options.overrides), await readOccupant(store)];
  known.check(found);
  await checkEncryptionChoice(store, source.kind, options.recipients);
  const look = await lookForOmission(store, source, options.overrides);
  const saved = await saveToRepository(store, source, options);
  known.remember(found.identities);
  await look.record();
  const [{ problem }, { refusal: omission }] = [known, look];
  const findings = [
    ...saved.findings,
    ...(omission === null ? [] : [finding(omission.rule, 'error', omission.reason, { fix: omission.hint })]),
    ...(problem === null ? [] : [finding('not-recorded', 'warn', problem.message, { fix: problem.hint })]),
  ];
  return { ...saved, findings, omission };
}
