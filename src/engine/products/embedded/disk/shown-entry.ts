import type { Entry } from '../../../raft/core/entry.ts';
import type { StoredEntry } from '../../../raft/native/entry-record.ts';
import { decodeSessionCall } from '../../../raft/native/session-call.ts';

/** An entry as readers show it: a command is one, whether it came in a client session or not. */
export function shownEntry({ kind, payload, lockedChain }: StoredEntry): {
  readonly kind: Entry['kind'];
  readonly data: Uint8Array;
} {
  if (lockedChain !== undefined) return { kind: 'command', data: payload };
  if (kind !== 'session') return { kind, data: payload };
  try {
    const { call, command } = decodeSessionCall(payload);
    // Index 0 opens a session: there is no command.
    return call.index === 0 ? { kind, data: payload } : { kind: 'command', data: command };
  } catch (error) {
    if (error instanceof RangeError) return { kind, data: payload };
    throw error;
  }
}
