import crypto from 'node:crypto';
import path from 'node:path';
import { UnreadableError } from '../../../errors.ts';
import { FileSource } from '../../../system/file-source.ts';
import type { RaftLayout } from './layout.ts';

/**
 * Holds both meta pages of a Bolt file and its first pages: which page holds what depends on every transaction before.
 */
const HEAD_BYTES = 1 << 20;
/** What Consul and Nomad remember of the members they have met: each server writes its own, with its own name. */
const GOSSIP = ['serf/local.snapshot', 'serf/remote.snapshot', 'server/serf/snapshot', 'serf/snapshot'];

/**
 * A mark of a disk by which a copy of it is known: size and beginning of the log, of the file with term and vote, of
 * the state machine, and what else a server writes of itself. Equal marks over equal logs are copies of one disk, save
 * for servers that keep nothing of their own and were written to one entry at a time: their files may be equal byte for
 * byte, and nothing in the data tells them from copies. Null where the log cannot be read.
 */
export function digestOfStore({ root, store, log, stable, vault, nodeId }: RaftLayout): string | null {
  const hash = crypto.createHash('sha256');
  const main = store === 'raft-wal' ? stable : log;
  if (!addFile(hash, root, main)) return null;
  for (const name of new Set([stable, vault, nodeId, ...GOSSIP]))
    if (name !== null && name !== main) addFile(hash, root, name);
  return hash.digest('hex');
}

/** False where there is none, or it cannot be read. */
function addFile(hash: crypto.Hash, root: string, name: string): boolean {
  try {
    using source = FileSource.open(path.join(root, name), name);
    hash.update(`${name} ${source.size}\n`).update(source.read(0, HEAD_BYTES));
    return true;
  } catch (error) {
    if (error instanceof UnreadableError) return false;
    throw error;
  }
}
