import type { LogIndex } from '../../../raft/core/types.ts';
import { idsAreAddresses, type RaftServer } from './configuration.ts';
import { isUsable, type FileSnapshot } from './file-snapshots.ts';
import type { RaftLayout } from './layout.ts';
import type { StoreParts } from './log-store.ts';
import type { ScannedLog } from './log-scan.ts';
import type { Program, ServerStart } from './program.ts';
import type { VaultFile } from './vault-file.ts';

export interface ServerStartFacts {
  layout: RaftLayout;
  parts: StoreParts;
  scan: ScannedLog;
  snapshots: readonly FileSnapshot[];
  /** What the file with the server's id and those of its gossip do to the start; null for nothing. */
  beforeRaft: ServerStart | null;
  /** What a waiting peers.json does to it; null for nothing. */
  peers: ServerStart | null;
  /** Servers of the newest configuration. */
  servers: readonly RaftServer[];
  /** The id that the server finds in its file, null for none: it then has one by an option, or a new one. */
  nodeIdText: string | null;
  vault: VaultFile | null;
}

/** How many snapshots a program looks at: the newest that it keeps. An embedder chooses for itself. */
const RETAINED: Readonly<Record<Program, number>> = {
  consul: 2, // agent/consul/server.go `snapshotsRetained`
  nomad: 2, // nomad/server.go `snapshotsRetained`
  vault: 1,
  rqlite: 1, // store/store.go `retainSnapshotCount`, v7; snapshot/store.go `List`, v8 and later
  'hashicorp/raft': Number.POSITIVE_INFINITY,
};

/** The snapshots that the program tries at its start, newest first (hashicorp/raft file_snapshot.go `List`). */
export function triedSnapshots(program: Program, snapshots: readonly FileSnapshot[]): readonly FileSnapshot[] {
  return snapshots.filter((snapshot) => snapshot.isListed).slice(0, RETAINED[program]);
}

const STARTS: ServerStart = { starts: true, says: null };
const UNKNOWN: ServerStart = { starts: null, says: null };

/**
 * Follows a start step by step; the first that fails decides.
 * @see hashicorp/raft api.go `NewRaft`, `restoreSnapshot` (v1.1.2 and v1.7.3); Consul agent/consul/server.go
 * `setupRaft` (1.8.7)
 */
export function serverStart({
  layout,
  parts,
  scan,
  snapshots,
  beforeRaft,
  peers,
  servers,
  nodeIdText,
  vault,
}: ServerStartFacts): ServerStart {
  const { program } = layout;
  if (beforeRaft !== null) return beforeRaft;
  if (layout.other?.kind === 'refuses') return { starts: false, says: null };
  if (parts.opening?.starts === false) return parts.opening;
  // Vault needs the keyring in its state before it starts raft.
  if (vault?.start) return vault.start;
  if (peers !== null) return peers;
  const tried = triedSnapshots(program, snapshots);
  const base = tried.find(isUsable);
  if (base === undefined && tried.length > 0) return { starts: false, says: noSnapshotWords(tried) };
  const isNew = scan.last === null && tried.length === 0;
  const outcome =
    logRead(scan, base?.index ?? 0) ?? (isNew || isAtHome(program, servers, nodeIdText) ? STARTS : UNKNOWN);
  return outcome.starts === true && parts.opening !== null ? parts.opening : outcome;
}

/**
 * Whether the server finds itself in its configuration: else it comes up and waits to be added. Consul from 1.0 on runs
 * raft protocol 3 unless it is told otherwise, and then is in no configuration of addresses. The other programs take
 * their id from an option.
 */
function isAtHome(program: Program, servers: readonly RaftServer[], ownId: string | null): boolean {
  if (program !== 'consul' && program !== 'nomad') return true;
  return !idsAreAddresses(servers) && servers.some(({ id }) => id === ownId);
}

/**
 * rqlite up to 7 uses raft's own store; 8 and 9 look at the database, 10 loads them all (rqlite snapshot/store.go,
 * v9.4; snapshot.go, v10).
 */
function noSnapshotWords([newest]: readonly FileSnapshot[]): string {
  if (newest?.file.startsWith('rsnapshots/')) return `sole snapshot data is not a valid SQLite file: ${newest.id}`;
  if (!newest?.file.startsWith('wsnapshots/')) return 'failed to load any existing snapshots';
  return newest.needsFull ? `no full snapshot found before snapshot ${newest.id}` : `loading snapshot "${newest.id}"`;
}

/**
 * Raft reads every entry behind the snapshot, in search of configurations, and panics at the first that it does not
 * get.
 */
function logRead(scan: ScannedLog, base: LogIndex): ServerStart | null {
  const { first, last, holes, damage } = scan;
  if (first === null || last === null || last.index <= base) return null;
  if (damage.some(({ toIndex }) => toIndex === null || toIndex > base)) return UNKNOWN;
  if (first.index > base + 1 || holes.some(({ to }) => to > base)) return { starts: false, says: 'log not found' };
  if (scan.badConfigurations.some(({ index }) => index > base))
    return { starts: false, says: 'failed to decode configuration' };
  return null;
}
