// Takes back the writes that a journal of `kv restore` records.
import { type Key, keyToBytes } from '../../disk/keys.ts';
import { InspectorError, PartialError } from '../../errors.ts';
import type { StampedValue } from '../../live/objects.ts';
import type { Command } from '../../model/command.ts';
import type { Finding } from '../../model/finding.ts';
import { inParallel } from '../../system/parallel.ts';
import type { PutBackJournal, RecordedWrite } from './journal.ts';
import { CALL_MS, keyName, readKey, READS_AT_ONCE, type Target } from './target.ts';
import { digestValue } from './values.ts';

/** Only `delete` and `revert` change the cluster. docs/guide/5-get-data-back.md explains the others. */
export type UndoAction = 'delete' | 'revert' | 'undone' | 'changed' | 'unverified' | 'version-gone';

/**
 * Takes back the last write first. Without `act`, it only reports what it would do.
 * @throws {PartialError} With `resume`, if it fails after it has changed a key.
 */
export async function undoPutBack(journal: PutBackJournal, target: Target, act: boolean, resume: Command) {
  let hasChanged = false;
  const keys: { key: Key; action: UndoAction }[] = [];
  const findings: Finding[] = [];
  async function undo(write: RecordedWrite): Promise<{ key: Key; action: UndoAction }> {
    const { key, replaced } = write;
    const { found } = await readKey(target, key);
    const value = await readReplaced(write, target);
    const action = chooseUndo(write, found, value);
    if (found === null || value === undefined || (action !== 'delete' && action !== 'revert')) return { key, action };
    findings.push(...((await target.objects?.review([{ key: keyName(key), value, isNew: false }], 'undo')) ?? []));
    if (!act) return { key, action };
    const flags = replaced !== null && 'value' in replaced ? replaced.flags : undefined;
    const change = { key: keyToBytes(key), revision: found.revision, expected: found.value, value, flags };
    const [revision] = await target.kv.changeIf([change], { timeoutMs: CALL_MS });
    hasChanged ||= revision !== null;
    return { key, action: revision === null ? 'changed' : action };
  }
  const writes = (await journal.writes()).toReversed();
  try {
    // Among plain keys, the dependants of a Kubernetes object have to go before it.
    for await (const result of inParallel(writes, target.objects === null ? 1 : READS_AT_ONCE, undo))
      target.progress?.(0, 0, `${keys.push(result)} of ${writes.length} keys`);
  } catch (error) {
    if (!hasChanged || !(error instanceof InspectorError)) throw error;
    throw new PartialError(`only some keys were undone: ${error.message}`, error.hint, {
      cause: error,
      next: [resume],
    });
  }
  return { keys, findings };
}

/** Null if the key did not exist, and undefined if the cluster has lost the version that it was to keep. */
async function readReplaced({ key, replaced }: RecordedWrite, { objects }: Target) {
  if (replaced === null) return null;
  if ('value' in replaced) return Buffer.from(replaced.value, 'base64');
  return (await objects?.readRevision(keyName(key), replaced.revision)) ?? undefined;
}

/** @param before As `readReplaced` returns it. */
export function chooseUndo(
  { revision, stamp, hasDigest }: Pick<RecordedWrite, 'revision' | 'stamp' | 'hasDigest'>,
  found: StampedValue | null,
  before: Uint8Array | null | undefined,
): UndoAction {
  if (found === null) return before === null ? 'undone' : 'changed';
  const isAsBefore = before != null && Buffer.compare(before, found.value) === 0;
  const hasOurValue = hasDigest?.(digestValue(found.value));
  // A revision can come again, after a secret has lost its metadata or the cluster was restored.
  const isSameWrite = stamp === undefined ? hasOurValue !== false : stamp === found.stamp;
  // Without an answer to the write, or where writes are not numbered, only the value shows whose write it is.
  const isOurs = revision ? revision === found.revision && isSameWrite : hasOurValue;
  if (isOurs === true) return before === undefined ? 'version-gone' : before === null ? 'delete' : 'revert';
  return isAsBefore ? 'undone' : isOurs === undefined ? 'unverified' : 'changed';
}
