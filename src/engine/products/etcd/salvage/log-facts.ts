// What one pass over the log shows about the leases, the guards and certain rows of a database.
import type { Key } from '../../../disk/keys.ts';
import { ProtobufError, ProtobufReader } from '../../../formats/protobuf.ts';
import type { LogEntry } from '../../../model/reading.ts';
import type { LogIndex } from '../../../model/raft.ts';
import { unlessThrown } from '../../../system/or-else.ts';
import { decodeRequests, type EtcdRequest, findField } from '../data/requests.ts';
import { isV2 } from '../disk/member-writes.ts';
import { digestWrite } from './rows.ts';

const REQUEST = { compaction: 7, grant: 8, revoke: 9, alarm: 10, authEnable: 1000, logIn: 1012 } as const;
/** The requests that add, delete or change a user or a role. */
const AUTH_CHANGES: readonly number[] = [1000, 1011, 1100, 1101, 1103, 1104, 1105, 1200, 1201, 1203, 1204];

/** Entries that are lost, or that a lost record may have replaced. Both ends are included. */
export interface Hole {
  readonly from: LogIndex;
  readonly to: LogIndex;
  /** Those that can be read. They may never have been applied. */
  doubted(): Iterable<LogEntry>;
}

/** The intact entries of a log from `first` to `last`. It is empty if `first > last`. */
export interface IntactLog {
  readonly first: LogIndex;
  readonly last: LogIndex;
  /** In order. It is left out if the entries follow each other without one. */
  readonly holes?: readonly Hole[];
  entries(from: LogIndex, to: LogIndex): Iterable<LogEntry>;
}

/** The holes that reach into a range of entries. */
export function listHoles({ holes = [] }: IntactLog, from: LogIndex, to: LogIndex): Hole[] {
  return holes.filter((hole) => hole.to >= from && hole.from <= to);
}

/** Yields the entries up to `to`, and each hole at its place among them. */
export function* readWithHoles(log: IntactLog, to: LogIndex): Generator<LogEntry | Hole> {
  const waiting = listHoles(log, log.first, to).reverse();
  for (const entry of log.entries(log.first, to)) {
    while ((waiting.at(-1)?.from ?? Infinity) < entry.index) yield waiting.pop() as Hole;
    yield entry;
  }
  yield* waiting.reverse();
}

/** Yields the requests in some holes that can still be read. */
export function* readDoubted(holes: readonly Hole[]): Generator<EtcdRequest> {
  const decode = decodeRequests(false);
  for (const hole of holes)
    for (const entry of hole.doubted()) {
      const request = decode(entry);
      if (request !== null) yield request;
    }
}

/** Yields the entries in a range that can change keys. A request is valid until the next one is read. */
export function* readRequests(
  log: IntactLog,
  from: LogIndex,
  to: LogIndex,
): Generator<{ index: LogIndex; request: EtcdRequest }> {
  const decode = decodeRequests(false);
  for (const entry of log.entries(from, to)) {
    const request = decode(entry);
    if (request !== null) yield { index: entry.index, request };
  }
}

export interface LogFacts {
  readonly log: IntactLog;
  /** By the digest of a write, the only entry that asks for it. Null if there are several. */
  readonly writers: ReadonlyMap<string, LogIndex | null>;
  /** The rest concerns only the entries that the database has applied. This is the end of their last hole, or 0. */
  readonly lostTo: LogIndex;
  /** By the first entry of each hole, the most revisions that the entries from there on can have made. */
  readonly revisionsFrom: ReadonlyMap<LogIndex, number>;
  /** The time of each lease that was granted before the last hole, or null if it was revoked there. */
  readonly earlierLeases: ReadonlyMap<string, number | null>;
  /** The grants and revocations after the last hole. */
  readonly granted: ReadonlyMap<string, { readonly index: LogIndex; readonly seconds: number }>;
  readonly revoked: ReadonlyMap<string, LogIndex>;
  /** The last entry that changes an alarm, and the last one that changes authentication, or 0. */
  readonly alarmChangedAt: LogIndex;
  readonly authChangedAt: LogIndex;
  /** The revision of the users that the last write after that names, or null. */
  readonly authRevision: number | null;
  /** False only if the log shows that authentication is off. */
  readonly mayHaveAuth: boolean;
  /** The highest revision that a compaction was asked for, or 0. */
  readonly compacted: number;
}

/** @param wanted The digests of writes, by their key. */
export function readLogFacts(
  log: IntactLog,
  applied: LogIndex,
  wanted: ReadonlyMap<Key, ReadonlySet<string>>,
): LogFacts {
  const facts = new Facts(log);
  const decode = decodeRequests(false);
  for (const entry of readWithHoles(log, log.last)) {
    if ('doubted' in entry) {
      if (entry.from <= applied) facts.noteHole(entry.from, Math.min(entry.to, applied));
      continue;
    }
    const request = decode(entry);
    if (request !== null) facts.noteWriters(request, entry.index, wanted);
    if (entry.index > applied || entry.kind !== 'command') continue;
    if (request !== null) facts.revisions += 1;
    if (request !== null && request.onSuccess[0]?.kind !== 'end-lease') facts.noteWrite(request);
    else if (!isV2(entry.data, 0, entry.data.length)) unlessThrown(ProtobufError, () => facts.noteOther(entry), null);
  }
  return facts;
}

class Facts implements LogFacts {
  readonly writers = new Map<string, LogIndex | null>();
  readonly granted = new Map<string, { index: LogIndex; seconds: number }>();
  readonly revoked = new Map<string, LogIndex>();
  readonly earlierLeases = new Map<string, number | null>();
  lostTo = 0;
  /** The most revisions that the entries so far can have made. */
  revisions = 0;
  alarmChangedAt = 0;
  authChangedAt = 0;
  authRevision: number | null = null;
  compacted = 0;
  /** Null until an entry shows it. */
  private hasAuth: boolean | null = null;
  private readonly revisionsBefore = new Map<LogIndex, number>();

  constructor(readonly log: IntactLog) {}

  get mayHaveAuth(): boolean {
    return this.hasAuth !== false;
  }

  get revisionsFrom(): Map<LogIndex, number> {
    return new Map([...this.revisionsBefore].map(([index, before]) => [index, this.revisions - before]));
  }

  /** The lost entries may have changed any lease or user, and may have turned authentication on. */
  noteHole(from: LogIndex, to: LogIndex): void {
    this.lostTo = to;
    this.revisionsBefore.set(from, this.revisions);
    this.revisions += to - from + 1;
    for (const [id, { seconds }] of this.granted) this.earlierLeases.set(id, seconds);
    for (const id of this.revoked.keys()) this.earlierLeases.set(id, null);
    this.granted.clear();
    this.revoked.clear();
    this.authRevision = null;
    if (this.hasAuth === false) this.hasAuth = null;
  }

  noteWriters(request: EtcdRequest, index: LogIndex, wanted: ReadonlyMap<Key, ReadonlySet<string>>): void {
    for (const operation of [...request.onSuccess, ...request.onFailure]) {
      if (operation.kind !== 'put' || operation.value === undefined || !wanted.has(operation.key)) continue;
      const digest = digestWrite(operation.key, { value: operation.value, lease: operation.lease ?? null });
      if (wanted.get(operation.key)?.has(digest) !== true) continue;
      const earlier = this.writers.get(digest);
      this.writers.set(digest, earlier === undefined || earlier === index ? index : null);
    }
  }

  /**
   * A server that checks client certificates names the user even without authentication, but then no user has ever been
   * added. A write without a user proves little, because the log also holds the writes that were denied.
   */
  noteWrite({ user, authRevision }: EtcdRequest): void {
    const isAuthenticated = user !== null && authRevision > 1;
    this.hasAuth = isAuthenticated || (this.hasAuth ?? false);
    if (isAuthenticated) this.authRevision = authRevision;
  }

  noteOther({ index, data }: LogEntry): void {
    for (const reader = new ProtobufReader(data); reader.next();) {
      const { field } = reader;
      if (field === REQUEST.grant) {
        this.noteGrant(reader, index);
      } else if (field === REQUEST.revoke) {
        this.noteRevocation(reader, index);
      } else if (field === REQUEST.compaction) {
        this.compacted = Math.max(this.compacted, Number(findField(reader.message, 1)?.bigint ?? 0));
      } else if (field === REQUEST.alarm && findField(reader.message, 1)?.boolean === true) {
        this.alarmChangedAt = index;
      } else if (field === REQUEST.logIn) {
        // Without authentication, the server refuses a login before it reaches the log.
        this.hasAuth = true;
      } else if (AUTH_CHANGES.includes(field)) {
        this.authChangedAt = index;
        this.authRevision = null;
        // A request to turn it off may have been denied, so it closes nothing.
        if (field === REQUEST.authEnable) this.hasAuth = true;
      }
    }
  }

  /** etcd rejects the grant of a lease that exists, so the first grant counts until the lease is revoked. */
  private noteGrant(request: ProtobufReader, index: LogIndex): void {
    const id = findField(request.message, 2)?.hex ?? '0';
    const isNew = !this.granted.has(id) || this.revoked.has(id);
    if (isNew) this.granted.set(id, { index, seconds: Number(findField(request.message, 1)?.bigint ?? 0) });
    this.revoked.delete(id);
  }

  private noteRevocation(request: ProtobufReader, index: LogIndex): void {
    const id = findField(request.message, 1)?.hex ?? '0';
    if (!this.revoked.has(id)) this.revoked.set(id, index);
  }
}
