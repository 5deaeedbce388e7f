import path from 'node:path';
import { InspectorError } from '../../../errors.ts';
import type { LogIndex } from '../../../raft/core/types.ts';
import type { MemberReading } from '../../../model/reading.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import { FileSource } from '../../../system/file-source.ts';
import { chunkOf } from '../disk/chunk.ts';
import type { RaftLayout } from '../disk/layout.ts';
import type { SourceDirectory } from '../../../disk/recovery-target.ts';
import { baseSnapshot } from './kept-log.ts';
import { isStateLost } from './vault-rebuild.ts';

/** How one program takes a `peers.json`. Paths are below the data directory. */
export interface PeersRule {
  file: string;
  /** Without this file, the program deletes peers.json unread; null: it has no such rule. */
  sentinel: string | null;
  /** What becomes of peers.json once it was read. */
  afterwards: string;
  /** Whether the log may be cut beside it. Vault's state machine lies in a file of its own that moves with the log. */
  mayCut: boolean;
}

/**
 * Each program's own rules: Nomad nomad/server.go `setupRaft`, Vault physical/raft/raft.go, rqlite store/store.go. Null
 * for one that reads no such file, and for Consul, which recovers by it with a state machine that cannot put commands
 * in chunks together and panics on the first one (agent/consul/server.go `setupRaft`, 1.8.7).
 */
export function peersRule(layout: RaftLayout): PeersRule | null {
  const at = (name: string): string => (layout.raft === '' ? name : `${layout.raft}/${name}`);
  switch (layout.program) {
    case 'nomad':
      return {
        file: at('peers.json'),
        sentinel: at('peers.info'),
        afterwards: 'deleted',
        mayCut: true,
      };
    case 'vault':
      return { file: at('peers.json'), sentinel: null, afterwards: 'deleted', mayCut: false };
    case 'rqlite':
      return { file: at('peers.json'), sentinel: null, afterwards: 'renamed to raft/peers.info', mayCut: true };
    default:
      return null;
  }
}

/**
 * Whether the program's own recovery gets through these files. It opens the log for writing before it reads peers.json,
 * which ends in a panic where the file's pages are damaged; it goes on in the term that is stored, however old; and
 * like Consul's, Vault's cannot read commands in chunks. Vault never gets that far without a sound vault.db.
 */
export function recoversItself({ dataDir, reading }: SourceDirectory, layout: RaftLayout): boolean {
  const { hardState, lastEntry, startable } = reading.report;
  if (peersRule(layout) === null || hardState.currentTerm < lastEntry.term || isStateLost(reading)) return false;
  // It would read the part of the log that a recovery from the snapshot has to cut off.
  if (!startable.ok) return false;
  if (layout.store === 'raft-boltdb' && !isSound(path.join(dataDir, layout.log), layout.log)) return false;
  return layout.program !== 'vault' || !hasChunksBehind(reading, baseSnapshot(reading.report)?.index ?? 0);
}

function isSound(file: string, name: string): boolean {
  try {
    using source = FileSource.open(file, name);
    return BoltFile.open(source).check().length === 0;
  } catch (error) {
    if (error instanceof InspectorError) return false;
    throw error;
  }
}

function hasChunksBehind(reading: MemberReading, base: LogIndex): boolean {
  for (const record of reading.records({ from: base + 1 }))
    if (record.type === 'entry' && record.kind === 'command' && chunkOf(record) !== null) return true;
  return false;
}
