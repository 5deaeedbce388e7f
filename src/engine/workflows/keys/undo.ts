// Takes back the writes that a journal of `kv restore` records.
import { type Key, keyToBytes } from '../../disk/keys.ts';
import { InspectorError, PartialError, UnreachableError } from '../../errors.ts';
import { unlessFailed } from '../../live/failures.ts';
import type { ObjectChange, StampedValue } from '../../live/objects.ts';
import type { Command } from '../../model/command.ts';
import type { Finding } from '../../model/finding.ts';
import { inParallel } from '../../system/parallel.ts';
import { inBatches, readKeys } from './batches.ts';
import type { PutBackJournal, RecordedWrite } from './journal.ts';
import { CALL_MS, type CurrentKey, keyName, readKey, type Target } from './target.ts';
import { digestValue } from '../../sites/paths/value-store.ts';

/** Only `delete` and `revert` change the cluster. docs/guide/5-get-data-back.md explains the others. */
export type UndoAction = 'delete' | 'revert' | 'undone' | 'changed' | 'unverified' | 'version-gone';

interface Step {
  readonly key: Key;
  action: UndoAction;
  readonly change?: ObjectChange;
}

/**
 * Takes back the last write first. Without `act`, it only reports what it would do.
 * @throws {PartialError} With `resume`, if it fails after it has changed a key.
 */
export async function undoPutBack(journal: PutBackJournal, target: Target, act: boolean, resume: Command) {
  let hasChanged = false;
  const keys: { key: Key; action: UndoAction }[] = [];
  const findings: Finding[] = [];
  async function plan(write: RecordedWrite, { found }: CurrentKey): Promise<Step> {
    const { key, replaced } = write;
    const value = await readReplaced(write, target);
    const action = chooseUndo(write, found, value);
    if (found === null || value === undefined || (action !== 'delete' && action !== 'revert')) return { key, action };
    findings.push(...((await target.objects?.review([{ key: keyName(key), value, isNew: false }], 'undo')) ?? []));
    if (!act) return { key, action };
    const flags = replaced !== null && 'value' in replaced ? replaced.flags : undefined;
    const change = { key: keyToBytes(key), revision: found.revision, expected: found.value, value, flags };
    return { key, action, change };
  }
  async function take(steps: readonly Step[]): Promise<readonly Step[]> {
    const due = steps.filter(({ change }) => change !== undefined);
    const changes = due.flatMap(({ change }) => change ?? []);
    if (changes.length === 0) return steps;
    const revisions = await target.kv.changeIf(changes, { timeoutMs: CALL_MS }).catch(async (error: unknown) => {
      hasChanged ||= changes.length > 1 && (error instanceof UnreachableError || !(await isUnchanged(changes, target)));
      throw error;
    });
    for (const [at, step] of due.entries())
      if (revisions[at] === null) step.action = 'changed';
      else hasChanged = true;
    return steps;
  }
  const writes = (await journal.writes()).toReversed();
  // Among plain keys, the dependants of a Kubernetes object have to go before it or with it, so one batch follows another.
  const taken =
    target.objects === null
      ? inParallel(
          inBatches(
            inParallel(
              readKeys(target, writes, ({ key }) => ({ key })),
              1,
              (read) => plan(...read),
            ),
            sizeOf,
          ),
          1,
          take,
        )
      : target.objects.window.each(writes, async (write) =>
          take([await plan(write, await readKey(target, write.key))]),
        );
  try {
    for await (const steps of taken) {
      for (const { key, action } of steps) keys.push({ key, action });
      target.progress?.(0, 0, `${keys.length} of ${writes.length} keys`);
    }
  } catch (error) {
    if (!hasChanged || !(error instanceof InspectorError)) throw error;
    throw new PartialError(`only some keys were undone: ${error.message}`, error.hint, {
      cause: error,
      next: [resume],
    });
  }
  return { keys, findings };
}

function sizeOf({ key, change }: Step): number {
  return 2 * key.length + Math.max(change?.value?.length ?? 0, change?.expected?.length ?? 0);
}

/** Whether a batch that has failed is known to have had no effect. */
async function isUnchanged(changes: readonly ObjectChange[], { kv }: Target): Promise<boolean> {
  const keys = changes.map(({ key }) => key);
  const held = kv.getMany && (await unlessFailed(kv.getMany(keys, { timeoutMs: CALL_MS })));
  return held?.every(({ found }, at) => found?.revision === changes[at]?.revision) === true;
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
