import path from 'node:path';
import { CheckFailedError } from '../../../errors.ts';
import { readBolt } from '../../../formats/bbolt/file.ts';
import { rewriteBolt } from '../../../formats/bbolt/write/fresh-file.ts';
import { keepOwner } from '../../../system/copy.ts';
import { renameDurably, syncPath } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { findLayout, type RaftLayout } from '../disk/layout.ts';
import { decodeMsgpackLog } from '../disk/msgpack-log.ts';
import { LOCK_KEY, turnPutsIntoDeletes } from '../disk/vault-operations.ts';
import { DATA_BUCKET } from '../disk/vault-pages.ts';
import { rewriteBoltStore } from '../write/bolt-store.ts';
import { withLogData } from '../write/msgpack-bytes.ts';
import { checkResult, readResult } from './result-checks.ts';

const LOCK = Buffer.from(LOCK_KEY);

/**
 * Removes what would lead the server of a recovered copy to the old cluster, and describes each change. Consul and Nomad
 * need nothing, because their gossip state is not among the files of a plan.
 */
export function detachCopy(directory: string): string[] {
  const layout = findLayout(directory);
  return layout?.vault == null ? [] : forgetActiveNode(layout, layout.vault);
}

function isLock(key: Uint8Array): boolean {
  return LOCK.equals(key);
}

/**
 * Only the lock is removed, without which no advertisement is read. The new active node deletes those through its log,
 * so that a member that later applies the whole log gets the same state.
 * @throws {CheckFailedError} If the changed files cannot be read back.
 */
function forgetActiveNode(layout: RaftLayout, stateFile: string): string[] {
  const changes = [...removeWaitingLocks(layout), ...removeStoredLock(layout.root, stateFile)];
  const [readBack] = changes.length === 0 ? [] : checkResult(layout.root, () => []);
  if (readBack?.ok === false)
    throw new CheckFailedError(
      `the result failed a check after ${LOCK_KEY} was removed: ${readBack.detail}`,
      'Nothing was changed. This is a bug: report it with the plan',
    );
  return changes;
}

function removeStoredLock(root: string, name: string): string[] {
  if (readBolt(path.join(root, name), name, (bolt) => bolt.bucket(DATA_BUCKET)?.get(LOCK) == null)) return [];
  replaceFile(root, name, (from, into) =>
    rewriteBolt(from, into, name, {
      [DATA_BUCKET]: {
        *edit(items) {
          for (const item of items) if (!isLock(item[0])) yield item;
        },
      },
    }),
  );
  return [`${name} no longer names the old active node`];
}

/** An election that the server has yet to apply would bring the lock back. */
function removeWaitingLocks({ root, store, log }: RaftLayout): string[] {
  const reading = readResult(root);
  const applied = reading.report.appliedIndex ?? 0;
  const commands = new Map<number, Buffer>();
  for (const record of reading.records({ from: applied + 1 })) {
    if (record.type !== 'entry' || record.kind !== 'command') continue;
    const data = turnPutsIntoDeletes(record.data, isLock);
    if (data !== null) commands.set(record.index, data);
  }
  if (commands.size === 0) return [];
  if (store === 'raft-wal')
    return [`WARNING: ${log} still names the old active node, and Vault passes writes to it if it can reach it`];
  const rewrite = (value: Uint8Array): Uint8Array => {
    const entry = decodeMsgpackLog(value);
    if (typeof entry === 'string') return value;
    const data = commands.get(entry.index);
    return data === undefined ? value : withLogData(value, entry, data);
  };
  const edits = { keepTo: Number.MAX_SAFE_INTEGER, coveredTo: applied, append: null, currentTerm: null, rewrite };
  replaceFile(root, log, (from, into) => rewriteBoltStore(from, into, log, edits));
  return [`${log} no longer names the old active node`];
}

/** The old file may be a hard link to the source's, so it is never written to. */
function replaceFile(directory: string, name: string, write: (from: string, into: string) => void): void {
  const file = path.join(directory, name);
  const part = `${file}.detached`;
  const facts = REAL_FILES.facts(file);
  write(file, part);
  if (facts !== null) keepOwner(part, facts, REAL_FILES);
  syncPath(REAL_FILES, part);
  renameDurably(REAL_FILES, part, file);
}
