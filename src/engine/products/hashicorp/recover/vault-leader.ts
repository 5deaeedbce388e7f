import type { ReplayedLog } from '../../../disk/replay.ts';
import { chunkOf } from '../disk/raft-log.ts';
import { LOCK_KEY, turnPutsIntoDeletes } from '../disk/vault-operations.ts';

const LOCK = Buffer.from(LOCK_KEY);
const ADVERTISEMENTS = Buffer.from('core/leader/');

/**
 * Whether a key of Vault's storage describes the active node. The lock names an advertisement, which holds the address
 * of that node and the credentials for it. An unsealed server forwards requests there until it has taken the lock
 * itself, and then writes both records anew (vault/ha.go `LeaderLocked`, which OpenBao shares).
 */
export function isLeaderRecord(key: Uint8Array): boolean {
  return ADVERTISEMENTS.every((byte, at) => key[at] === byte) || LOCK.equals(key);
}

export function toRestoredCommand(command: Uint8Array): Uint8Array {
  return turnPutsIntoDeletes(command, isLeaderRecord) ?? command;
}

/**
 * Keeps the elections in a log from naming an active node again. A delete at the end would not be enough, because the
 * server already takes requests while it applies the log.
 */
export function withoutLeaderRecords(log: ReplayedLog): ReplayedLog {
  return {
    last: log.last,
    *entries() {
      for (const entry of log.entries()) {
        // These records are far too small to be logged in parts.
        const isWholeCommand = entry.kind === 'command' && chunkOf(entry) === null;
        yield isWholeCommand ? { ...entry, data: toRestoredCommand(entry.data) } : entry;
      }
    },
  };
}
