import type { LogIndex, LogPosition } from '../../../raft/core/types.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import { configurationProblem, type PlacedConfiguration, idsAreAddresses, type RaftServer } from './configuration.ts';
import { isUsable, type FileSnapshot } from './file-snapshots.ts';
import type { RaftLayout } from './layout.ts';
import type { StoreParts } from './log-store.ts';
import type { ScannedLog } from './log-scan.ts';
import type { VaultFile } from './vault-file.ts';
import { finding, type Finding } from '../../../model/finding.ts';
import { startableFindings } from '../../../disk/member-report.ts';
import { PROGRAM_NAMES, type Program, type ServerStart } from './program.ts';

/** What decides whether a server could start from these files. */
export interface StartFacts {
  parts: StoreParts;
  scan: ScannedLog;
  snapshots: readonly FileSnapshot[];
  /** Index the state machine begins from: the newest usable snapshot, or vault.db; 0 for none. */
  base: LogIndex;
  configuration: PlacedConfiguration | null;
  layout: RaftLayout;
  hardState: MemberReport['hardState'];
  lastEntry: LogPosition;
  /** Null for the programs that keep no such file. */
  vault: VaultFile | null;
}

/**
 * Why raft does not start from these files and end with the state they promise; null when it does. The order is that of
 * the start.
 * @see hashicorp/raft v1.7.3, api.go (`NewRaft`, `restoreSnapshot`); raft-wal v0.4.2, wal.go (`Open`)
 */
export function whyNotStartable(facts: StartFacts): string | null {
  const rules = [
    storeRefused,
    stateLost,
    neverBootstrapped,
    snapshotsUseless,
    stableLost,
    termBehind,
    gapAfterSnapshot,
    lostInside,
    termsFall,
    configurationRefused,
  ];
  for (const rule of rules) {
    const reason = rule(facts);
    if (reason !== null) return reason;
  }
  return null;
}

function storeRefused({ parts, layout }: StartFacts): string | null {
  if (layout.other?.kind === 'refuses') return 'it was being moved from raft.db to wal, and both are there';
  return parts.refusal;
}

function stateLost({ vault }: StartFacts): string | null {
  return vault?.whyNotStartable ?? null;
}

function neverBootstrapped({ scan, snapshots, base }: StartFacts): string | null {
  const isEmpty = scan.last === null && base === 0 && snapshots.length === 0 && scan.damagedPlaces === 0;
  return isEmpty ? 'it was never bootstrapped: no log entries and no snapshot' : null;
}

function snapshotsUseless({ snapshots, layout: { program } }: StartFacts): string | null {
  const tried = triedSnapshots(program, snapshots);
  if (tried.length === 0 || tried.some(isUsable) || program === 'vault') return null;
  // The plan takes the damaged ones away that hide it.
  if (snapshots.some(isUsable)) return null;
  return tried.length === 1
    ? 'its only snapshot cannot be restored'
    : `none of its ${tried.length} snapshots can be restored`;
}

/** Raft would start in term 0 and append lower terms after higher ones. */
function stableLost({ parts, scan, snapshots }: StartFacts): string | null {
  const { stable } = parts;
  if (parts.isLogGone) return null; // a new log begins behind the snapshot, in a term that the plan chooses
  if (stable.problem !== null) return `its term and vote cannot be read: ${stable.problem}`;
  const seen = Math.max(scan.last?.term ?? 0, ...snapshots.map((s) => s.term));
  if (stable.currentTerm !== null || seen === 0) return null;
  return `its term and vote are lost, and its log has entries of term ${seen}`;
}

/**
 * A plan that appends to the log raises the term above all; a program that recovers by itself goes on from the term
 * that is stored, and would append lower terms after higher ones.
 */
function termBehind({ parts, hardState, lastEntry, layout }: StartFacts): string | null {
  if (
    layout.program === 'hashicorp/raft' ||
    parts.stable.currentTerm === null ||
    hardState.currentTerm >= lastEntry.term
  )
    return null;
  return `its term and vote are of term ${hardState.currentTerm}, from an older copy than its log, which ends in term ${lastEntry.term}`;
}

/** `gap S+1..F-1`: raft reads every entry behind the snapshot at start and panics at the first it misses. */
function gapAfterSnapshot({ scan, base }: StartFacts): string | null {
  const { first, last } = scan;
  if (first === null || last === null || last.index <= base) return null;
  if (first.index > base + 1) {
    const behind =
      base === 0 ? 'no usable snapshot covers' : `the newest usable snapshot ends at ${base}, and nothing holds`;
    return `its log begins at ${first.index}; ${behind} ${base + 1}..${first.index - 1}`;
  }
  const hole = scan.holes.find((h) => h.to > base);
  return hole ? `its log has no entries ${Math.max(hole.from, base + 1)}..${hole.to}` : null;
}

/** Damage with readable entries behind it, which a start would read over or stop at. */
function lostInside({ scan, base }: StartFacts): string | null {
  const lost = scan.damage.find((d) => d.tail !== null && (d.toIndex === null || d.toIndex > base));
  if (lost === undefined) return null;
  const which =
    lost.fromIndex === null
      ? 'entries'
      : lost.toIndex === lost.fromIndex
        ? `entry ${lost.fromIndex}`
        : `entries ${lost.fromIndex}..${lost.toIndex ?? '?'}`;
  return `${which} in ${lost.file} cannot be read: ${lost.reason}`;
}

function termsFall({ scan, base }: StartFacts): string | null {
  const drop = scan.termDrops.find((d) => d.index > base) ?? null;
  return drop && `the term falls from ${drop.before} to ${drop.term} at entry ${drop.index}`;
}

function configurationRefused({ configuration }: StartFacts): string | null {
  if (configuration === null) return 'no configuration is in its log or snapshots';
  const problem = configurationProblem(configuration.servers);
  return problem && `the configuration at ${configuration.index} is refused: ${problem}`;
}

/**
 * That a recovery cannot begin here, and that the server does not come up: the second is an error wherever it stands,
 * with what the server prints. `known` are the findings so far; the one that says it already is not repeated.
 */
export function startFindings(
  report: MemberReport,
  program: Program,
  start: ServerStart,
  known: readonly Finding[],
): Finding[] {
  const { startable, serverStarts, serverSays = null } = report;
  const words = serverSays === null ? '' : `: "${serverSays}"`;
  const name = PROGRAM_NAMES[program];
  if (serverStarts !== false) return startableFindings(report);
  const isTold = serverSays === null ? known.some(({ severity }) => severity === 'error') : start.isReported === true;
  if (startable.ok) {
    const cause = known.find(({ rule }) => rule === 'bolt-structure')?.message;
    const why = words === '' && cause !== undefined ? `: ${cause}` : words;
    return isTold ? [] : [finding('server-does-not-start', 'error', `${name} does not start on these files${why}`)];
  }
  const message = `cannot be started: ${startable.reason}; ${name} ends${words === '' ? ' at once' : ` with${words.slice(1)}`}`;
  return [
    finding('not-startable', 'error', message, { fix: 'Recover from another member, or restore the missing files' }),
  ];
}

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
