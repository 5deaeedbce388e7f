import type { LogIndex, LogPosition, MemberId, Term } from '../raft/core/types.ts';

/** The name of a store in the registry of products. */
export type StoreName = string;
export type Health = 'ok' | 'torn-tail' | 'damaged' | 'unreadable' | 'encrypted';

export interface HardState {
  currentTerm: Term;
  /** hashicorp/raft: the address as stored, and only while `LastVoteTerm` equals `CurrentTerm`. */
  votedFor: MemberId | null;
  /** Null where the store keeps none. */
  commitIndex: LogIndex | null;
}

/** Neighbouring entries of one term, both ends included. */
export interface TermRun {
  term: Term;
  first: LogIndex;
  last: LogIndex;
}

/**
 * The run of readable, effective entries that ends the log. Invariant: `entries` equals `lastIndex - firstIndex + 1`,
 * so an empty log has `lastIndex` = `firstIndex` - 1.
 */
export interface LogReport {
  firstIndex: LogIndex;
  lastIndex: LogIndex;
  lastTerm: Term;
  entries: number;
  /** Sum of the entries' payload sizes, in bytes. */
  bytes: number;
  /** Always holds `command`, `noop` and `confChange`; a store may add kinds of its own (`barrier`). */
  byKind: { command: number; noop: number; confChange: number; [kind: string]: number };
  termRuns: TermRun[];
}

export interface SnapshotReport {
  /** Path below the member's directory. */
  file: string;
  term: Term;
  index: LogIndex;
  bytes: number;
  status: 'verified' | 'unverifiable' | 'bad';
  confState: { voters: MemberId[]; learners: MemberId[] } | null;
  /** When it was taken, RFC 3339, where the file itself says so. */
  takenAt?: string;
}

export interface MemberInfo {
  id: MemberId;
  name: string | null;
  addresses: string[];
  role: 'voter' | 'learner';
}

/** A longer id says less than an address. */
export const LONGEST_ID = 20;

/**
 * What operators call the server of this id or address: its name; else its id, or where that is a UUID, its first
 * address.
 */
export function nameOf(id: string, members: readonly Pick<MemberInfo, 'id' | 'name' | 'addresses'>[] = []): string {
  const member = members.find((member) => member.id === id || member.addresses.includes(id));
  return member?.name ?? (id.length > LONGEST_ID ? member?.addresses[0] : undefined) ?? id;
}

/** Each id with the name and address in brackets, to choose one by: operators know machines by name or address. */
export function idChoices(members: readonly Pick<MemberInfo, 'id' | 'name' | 'addresses'>[]): string {
  return members
    .map(({ id, name, addresses }) => {
      const known = [name, addresses[0]].filter((text) => text != null && text !== '' && text !== id).join(', ');
      return known === '' ? id : `${id} (${known})`;
    })
    .join(', ');
}

/** Newest configuration in log or snapshot; `pending` when its entry lies after `commitFloor`. */
export interface ConfState {
  voters: MemberId[];
  learners: MemberId[];
  index: LogIndex;
  pending: boolean;
  members: MemberInfo[];
}

export interface StateReport {
  revision: number | null;
  keys: number | null;
  /** etcd: HashKV at `revision`, a number; other stores: lower-case hex. */
  hash: number | string | null;
  bytes: number | null;
  /**
   * etcd: what was compacted, -1 for nothing. Hashes of one revision are comparable only where this is equal; absent
   * where it was not read.
   */
  compactRevision?: number;
}

/** What is lost inside, and the position of the last whole entry behind it. */
export interface DamageReport {
  file: string;
  byteOffset: number;
  fromIndex: LogIndex | null;
  toIndex: LogIndex | null;
  tail: LogPosition | null;
}

/** Tells apart recoveries and restores of the embedded engine that led to the same generation. */
export interface LineageReport {
  /** Null: it has not been started yet, or was first started by an older version. */
  id: string | null;
  /** The lineages that it descends from. */
  formerIds: string[];
  /** The recovery or restore that made it, until its first start. */
  unstartedPlanId: string | null;
}

/** What readers produce and everything else consumes; field names are stable. */
export interface MemberReport {
  path: string;
  label: string;
  store: StoreName;
  software: { name: string; version: string | null } | null;
  memberId: MemberId | null;
  clusterId: string | null;
  /**
   * Our own members: grows with each forced recovery; a newer generation of a cluster replaces the older ones, whatever
   * their terms, if it descends from them.
   */
  generation?: number | null;
  /** Embedded engine: which recovery or restore it descends from. Left out where its data names none. */
  lineage?: LineageReport;
  /** Our own members: name of the state machine. */
  machine?: string | null;
  /** Where they are encrypted: ids of the keys in use (`none`: some data is in clear), and of those not given. */
  encryption?: { keys: string[]; missing: string[] };
  hardState: HardState;
  log: LogReport;
  snapshots: SnapshotReport[];
  /** The log's last entry, or the newest usable snapshot's when the log is empty or older. This pair ranks members. */
  lastEntry: LogPosition;
  appliedIndex: LogIndex | null;
  commitFloor: LogIndex;
  inDoubt: { from: LogIndex; to: LogIndex; entries: number } | null;
  confState: ConfState | null;
  state: StateReport | null;
  damage: DamageReport[];
  health: Health;
  checked: 'checksums' | 'structure';

  /** The member's own name in its data, null where the format has none. */
  name: string | null;
  /**
   * Revision the state machine reaches when the whole log is applied (etcd; an upper bound when transactions are in
   * it).
   */
  revisionAtEnd: number | null;
  /** A process that has the files open, as far as /proc/locks tells. */
  running: { pid: number | null } | null;
  /** Newest modification time of the store's files, RFC 3339 UTC: a hint for people, never for ranking. */
  lastWritten: string | null;
  /**
   * Whether the member can be started from its own files, and if not, why: `reason` is a sentence fragment that
   * completes "cannot be started: ...". The source rule of recovery disqualifies members that cannot.
   */
  startable: { ok: true } | { ok: false; reason: string };
  /**
   * Whether the server itself comes up from these files as they are: false when it exits, panics or waits forever;
   * null or absent where that is not known, depends on its patch release, or it comes up and takes no write. A start
   * may still cut records off.
   */
  serverStarts?: boolean | null;
  /**
   * What the server prints when it does not start, in its own words; null or absent when it starts or that is not
   * known.
   */
  serverSays?: string | null;
  /**
   * Set where the data itself shows that the member was restored from a snapshot, or recovered: what it acknowledged
   * before may not be on it.
   */
  restored?: boolean;
  /**
   * Set where whole entries behind damage join what the state machine has applied: a recovery keeps everything up to
   * here, although the server itself would drop it.
   */
  heldTo?: LogPosition;
  /** Of an embedded member that cannot be started: what a recovery keeps when no other disk qualifies. */
  salvage?: SalvageReport;
  /**
   * Alarms that are raised in the state (etcd: `NOSPACE`, `CORRUPT`): the cluster takes no writes until they are
   * disarmed.
   */
  alarms?: string[];
}

/** The sound part of a damaged member. */
export interface SalvageReport {
  /** What holds everything up to `baseIndex`; with `log` that is 0. */
  from: 'log' | 'snapshot' | 'state';
  baseIndex: LogIndex;
  /** The last of the entries that follow it without a gap. */
  lastEntry: LogPosition;
  /** Up to here they are known to be the committed ones. */
  committed: LogIndex;
}

/** `its snapshot at 20 and entries 21-53`. */
export function salvageWords({ from, baseIndex, lastEntry: { index } }: SalvageReport): string {
  const entries = index === baseIndex + 1 ? `entry ${index}` : `entries ${baseIndex + 1}-${index}`;
  if (from === 'log') return entries;
  return `its ${from} at ${baseIndex}${index > baseIndex ? ` and ${entries}` : ''}`;
}

/** An empty log that would begin at `firstIndex`. */
export function emptyLog(firstIndex: LogIndex, lastTerm: Term = 0): LogReport {
  return {
    firstIndex,
    lastIndex: firstIndex - 1,
    lastTerm,
    entries: 0,
    bytes: 0,
    byKind: { command: 0, noop: 0, confChange: 0 },
    termRuns: [],
  };
}

/** Puts the next entry at the end of the log. */
export function countEntry(
  log: LogReport,
  { index, term, kind }: { index: LogIndex; term: Term; kind: string },
  bytes: number,
): void {
  log.lastIndex = index;
  log.lastTerm = term;
  log.entries++;
  log.bytes += bytes;
  log.byKind[kind] = (log.byKind[kind] ?? 0) + 1;
  const run = log.termRuns.at(-1);
  if (run?.term === term) run.last = index;
  else log.termRuns.push({ term, first: index, last: index });
}

/** `{from, to, entries}` after the floor up to the last entry; null when nothing is in doubt. */
export function inDoubtAfter(floor: LogIndex, last: LogIndex): MemberReport['inDoubt'] {
  return last > floor ? { from: floor + 1, to: last, entries: last - floor } : null;
}
