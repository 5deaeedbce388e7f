import { type Key, toKey } from '../../../disk/keys.ts';
import { CorruptDataError } from '../../../errors.ts';
import { boltCounter } from '../../../formats/bbolt/bytes.ts';
import { type BoltFile, readBolt } from '../../../formats/bbolt/file.ts';
import { ProtobufError, ProtobufReader, WIRE } from '../../../formats/protobuf.ts';
import { commandText, placeholder } from '../../../model/command.ts';
import { finding, type Finding } from '../../../model/finding.ts';
import type { LogRecord } from '../../../model/reading.ts';
import type { LogIndex } from '../../../model/raft.ts';
import { decodeRevision, type Revision } from './db/key-value.ts';
import { digestPair, type PairDigest, PutReader, PutSet } from './logged-puts.ts';
import { type DbState, type LostWrite, LostWriteSearch } from './lost-write.ts';

// The db has no checksums, but the log has. A row that the log also holds can therefore be checked.

/** A lost write is at the end of the db, so only the newest entries can show it. */
const LOST_WRITE_ENTRIES = 10_000;
/** A row is taken to come from the log if this many rows before it do. */
const WITNESSES = 3;
/** Of more rows that no put explains, the newest are examined. */
const MAX_SUSPECTS = 100_000;
/** The fields of a KeyValue message (etcd v3.6.14, kv.proto). */
const FIELDS = { key: 1, value: 5 };

/** A row of the db whose key or value is not what the log wrote. */
export interface ChangedRow {
  revision: number;
  /** Its place among the rows of that revision. */
  sub: number;
  byteOffset: number;
  /** The key as it is stored. */
  key: Key;
  digest: PairDigest;
  /** An entry with a put that it resembles. Null if there is none. */
  index: LogIndex | null;
  /** Whether it is certain to have been written by one of the entries. */
  isProven: boolean;
  /** The digests of the nearest rows before and after it that the log explains. */
  neighbours: readonly [before: number | null, after: number | null];
}

/** How a db with sound pages differs from the log. */
export interface Differences {
  changedRows: ChangedRow[];
  /** It is looked for only if no row resembles a put, and then explains the others. */
  lostWrite: LostWrite | null;
}

export const NO_DIFFERENCES: Differences = { changedRows: [], lostWrite: null };

/** Like `compareRows`, for a reader whose other checks report a db that cannot be read. */
export function findDifferences(
  place: { path: string; name: string },
  db: DbState,
  records: Iterable<LogRecord>,
  isFromFirst: boolean,
): Differences {
  try {
    return readBolt(place.path, place.name, (bolt) => compareRows(bolt, db, records, isFromFirst));
  } catch (error) {
    if (error instanceof ProtobufError || error instanceof CorruptDataError) return NO_DIFFERENCES;
    throw error;
  }
}

/**
 * A changed row is one that comes from the log, and that no applied put explains. The log does not show which puts took
 * effect, so a put without a row means nothing except at the end (lost-write.ts).
 * @param records Consecutive entries, up to the end of the log. They are read again if a row is not explained.
 * @param isFromFirst Whether they are all that the cluster ever wrote.
 * @param fromRevision Older rows are left out.
 * @throws {CorruptDataError | ProtobufError} If a row cannot be read.
 */
export function compareRows(
  bolt: BoltFile,
  db: DbState,
  records: Iterable<LogRecord>,
  isFromFirst: boolean,
  fromRevision = 0,
): Differences & { hasUnusedPuts: PutUse } {
  const search = new LostWriteSearch(bolt, db);
  const [reader, puts] = [new PutReader(db), new PutSet()];
  const applied = db.consistentIndex ?? 0;
  let isUnbroken = true;
  for (const record of records) {
    if (record.type === 'damage' || record.index > applied - LOST_WRITE_ENTRIES) search.add(record);
    if (record.type === 'entry') for (const put of reader.putsOf(record)) puts.add(put);
    else isUnbroken &&= (record.fromIndex ?? 0) > applied;
  }
  const rows = new RowMatch(bolt, Math.max(fromRevision, (db.revision ?? 0) - reader.revisions.most + 1), puts);
  const lastDoubtful = isFromFirst ? 0 : (db.revision ?? 0) - reader.revisions.fewest;
  const suspects = isUnbroken && puts.size > 0 ? rows.findSuspects(lastDoubtful, reader.keptKeys) : [];
  const hasUnusedPuts: PutUse = (digest) => rows.hasUnusedPuts(digest);
  const changedRows = suspects.length === 0 ? [] : judge(suspects, findHalves(suspects, db, records, hasUnusedPuts));
  const lostWrite = changedRows.every(({ index }) => index === null) ? search.finish() : null;
  return { changedRows: lostWrite === null ? changedRows : [], lostWrite, hasUnusedPuts };
}

/** Whether the log has more puts with this digest than the db has rows. */
export type PutUse = (digest: PairDigest) => boolean;

/** The rows that vouch for later ones. Those that are `firm` come from puts that no client would repeat. */
interface Witnesses {
  all: number;
  firm: number;
}

/** A row that no put explains, with the witnesses since the last row that is certain to be older than the log. */
interface Suspect extends Omit<ChangedRow, 'index' | 'isProven'> {
  witnesses: Witnesses;
  /** The number of revisions shows that it comes from the log. */
  isInLog: boolean;
}

/** The rows from one revision on, each with the slot of the put that equals it. */
class RowMatch {
  private readonly slots: number[] = [];
  private readonly uses: Uint32Array;

  constructor(
    private readonly bolt: BoltFile,
    private readonly firstRevision: number,
    private readonly puts: PutSet,
  ) {
    this.uses = new Uint32Array(puts.size);
  }

  hasUnusedPuts({ whole }: PairDigest): boolean {
    const slot = this.puts.slotOf(whole);
    return slot !== -1 && (this.uses[slot] as number) < this.puts.countAt(slot);
  }

  /** @param lastDoubtful The newest revision that may be older than the log. */
  findSuspects(lastDoubtful: number, keptKeys: ReadonlySet<Key>): Suspect[] {
    const { slots, uses, puts } = this;
    let firstInLog = Infinity;
    for (const { revision, key, value } of this.putRows()) {
      const slot = puts.slotOf(digestPair(key, value).whole);
      if (revision.main > lastDoubtful) firstInLog = Math.min(firstInLog, slots.length);
      if (slot !== -1) uses[slot] = (uses[slot] as number) + 1;
      slots.push(slot === -1 && keptKeys.size > 0 && keptKeys.has(toKey(key)) ? -2 : slot);
    }
    const chosen = this.chooseSuspects(firstInLog);
    if (chosen.size === 0) return [];
    const suspects: Suspect[] = [];
    let at = 0;
    for (const { revision, key, value, byteOffset } of this.putRows()) {
      const facts = chosen.get(at++);
      if (facts === undefined) continue;
      const { main, sub } = revision;
      suspects.push({ ...facts, revision: main, sub, byteOffset, key: toKey(key), digest: digestPair(key, value) });
    }
    return suspects;
  }

  private chooseSuspects(firstInLog: number) {
    const { slots, puts } = this;
    const left = this.uses.slice();
    const chosen = new Map<
      number,
      Pick<Suspect, 'witnesses' | 'isInLog'> & { neighbours: [number | null, number | null] }
    >();
    let witnesses: Witnesses = { all: 0, firm: 0 };
    let before: number | null = null;
    let open: [number | null, number | null] | null = null;
    for (const [at, slot] of slots.entries()) {
      if (slot >= 0) {
        before = puts.digestAt(slot);
        if (open !== null) open[1] = before;
        open = null;
        left[slot] = (left[slot] as number) - 1;
        // An older row may equal a later put by chance, but then that put has a row of its own.
        if (left[slot] !== 0) continue;
        witnesses.all += 1;
        if (!puts.mayBeRepeat(slot)) witnesses.firm += 1;
      } else if (slot === -1 && (at >= firstInLog || witnesses.all >= WITNESSES)) {
        open ??= [before, null];
        chosen.set(at, { witnesses: { ...witnesses }, isInLog: at >= firstInLog, neighbours: open });
        if (chosen.size > MAX_SUSPECTS) chosen.delete(chosen.keys().next().value as number);
      } else if (slot === -1) witnesses = { all: 0, firm: 0 };
    }
    return chosen;
  }

  private *putRows(): Generator<StoredRow> {
    for (const row of readRows(this.bolt, this.firstRevision))
      if (!row.revision.isTombstone && row.key.length > 0) yield row;
  }
}

/** For each key and each value of a suspect, the last entry with a put that has it too, and that has no row. */
function findHalves(suspects: readonly Suspect[], db: DbState, records: Iterable<LogRecord>, isUnused: PutUse) {
  const byKey = new Map<number, LogIndex | null>(suspects.map(({ digest }) => [digest.key, null]));
  const byValue = new Map<number, LogIndex | null>(suspects.map(({ digest }) => [digest.value, null]));
  for (const { digest, index } of new PutReader(db).read(records)) {
    if (byKey.has(digest.key) && isUnused(digest)) byKey.set(digest.key, index);
    if (byValue.has(digest.value) && isUnused(digest)) byValue.set(digest.value, index);
  }
  return ({ key, value }: PairDigest): LogIndex | null => byKey.get(key) ?? byValue.get(value) ?? null;
}

/** A row that resembles no put, and that nothing places in the log, is older than the log. So are all rows before it. */
function judge(suspects: readonly Suspect[], findEntry: (digest: PairDigest) => LogIndex | null): ChangedRow[] {
  let changed: ChangedRow[] = [];
  let older: Witnesses = { all: 0, firm: 0 };
  for (const { witnesses, isInLog, ...row } of suspects) {
    const index = findEntry(row.digest);
    const isVouchedFor = witnesses.all - older.all >= WITNESSES;
    const isProven = isInLog || (isVouchedFor && witnesses.firm - older.firm >= WITNESSES);
    if (isProven || (isVouchedFor && index !== null)) changed.push({ ...row, index, isProven });
    else [changed, older] = [[], witnesses];
  }
  return changed;
}

/** Its buffers are valid until the next row is read. The key is empty in the row that marks a raised revision. */
export interface StoredRow {
  revision: Revision;
  key: Uint8Array;
  value: Uint8Array;
  byteOffset: number;
}

const NOTHING = new Uint8Array();

/** @throws {CorruptDataError | ProtobufError} */
export function* readRows(bolt: BoltFile, firstRevision: number): Generator<StoredRow> {
  for (const item of bolt.bucket('key')?.items({ from: boltCounter(Math.max(0, firstRevision)) }) ?? []) {
    const revision = decodeRevision(item.key);
    if (revision === null) throw new CorruptDataError(bolt.source.name, item.byteOffset, 'a row has no revision');
    const row: StoredRow = { revision, key: NOTHING, value: NOTHING, byteOffset: item.byteOffset };
    for (const message = new ProtobufReader(item.value); message.next();) {
      if (message.field === FIELDS.key && message.wire === WIRE.bytes) row.key = message.bytes;
      else if (message.field === FIELDS.value && message.wire === WIRE.bytes) row.value = message.bytes;
    }
    yield row;
  }
}

/** @param canRebuild Whether the log holds everything that the db has applied. */
export function differenceFindings(
  { changedRows, lostWrite }: Differences,
  file: string | null,
  canRebuild: boolean,
): Finding[] {
  const first = changedRows[0] ?? lostWrite;
  if (first === null) return [];
  const { revision, index, byteOffset } = first;
  const more = changedRows.length > 1 ? `, and neither do ${changedRows.length - 1} more` : '';
  const message =
    lostWrite === null
      ? `revision ${revision} in the db does not hold what ${index === null ? 'the log' : `entry ${index} of the log`} wrote${more}`
      : `the db has applied entry ${index}, but its rows from revision ${revision} on do not agree with the log`;
  const plan = commandText('recover plan', [placeholder('dir')]);
  const fix = canRebuild
    ? 'If the other members are intact, replace this one; otherwise recover plan rebuilds the db from the log'
    : `Take the source from another member. If there is none, see what can be salvaged: ${plan}`;
  return [finding('db-differs-from-log', 'error', message, { file, byteOffset, fix })];
}
