// Compares the rows of a partial db with the log, from its end backwards.
import { type Key, toKey } from '../../../disk/keys.ts';
import {
  type CheckLink,
  type CompareValues,
  NOTHING_COMPARED,
  readOne,
  readWhileAllowed,
  type ValueComparison,
  type ValueRepair,
} from '../../../disk/value-check.ts';
import { boltCounter } from '../../../formats/bbolt/bytes.ts';
import { BoltFile, readBolt } from '../../../formats/bbolt/file.ts';
import { counted } from '../../../model/measure-words.ts';
import type { LogRecord } from '../../../model/reading.ts';
import { FileSource } from '../../../system/file-source.ts';
import { partialOf } from '../../../system/partial-file.ts';
import { findDataDir } from '../disk/data-dir.ts';
import { type ChangedRow, compareRows, type PutUse, readRows } from '../disk/db-against-log.ts';
import { type EtcdDb, readEtcdDb } from '../disk/db/index.ts';
import { u64be } from '../disk/db/key-value.ts';
import { readLog, readRecords } from '../disk/log-reading.ts';
import { type LoggedPut, PutReader } from '../disk/logged-puts.ts';
import { makesRevision } from '../disk/member-writes.ts';
import { wantLogEnds } from '../disk/partial-reading.ts';
import type { WalSegment } from '../disk/wal-segments.ts';

/** The rows take about as much of the allowance as the entries that wrote them. */
const LOG_SHARE = 0.5;
/** With more changed rows, the search for their puts would take too much memory. */
const MAX_REPAIRS = 1000;

export const compareValues: CompareValues = async (directory, link) => {
  const { db: place = null, segments = [] } = findDataDir(directory) ?? {};
  if (place === null) return { ...NOTHING_COMPARED, doubt: 'there is no db' };
  await fetchLog(segments, link);
  using source = FileSource.open(place.path, place.name);
  const db = await readOne(link, () => readEtcdDb(source, { depth: 'log' }));
  if (db.problem !== null) throw db.problem;
  const to = db.consistentIndex ?? 0;
  const { survey, ends } = await readOne(link, () => readLog(segments, to));
  const from = Math.max(survey.report(1).firstIndex, survey.forcedCutEnd + 1);
  const doubt = survey.isFatallyDamaged ? `the log is damaged before entry ${from}` : null;
  if (from > to || to > survey.run.last) return { ...NOTHING_COMPARED, doubt };
  const records: Iterable<LogRecord> = { [Symbol.iterator]: () => readRecords(segments, survey, ends, { from }) };
  const earlierRevision = (db.revision ?? 0) - countRevisions(records, to);
  const firstRevision = await fetchRows(db.bolt, earlierRevision + 1, link);
  // A restored member begins a new log, and has the rows of its snapshot.
  const isFromFirst = from === 1 && earlierRevision <= 1 && !survey.votedInFirstTerm;
  const found = await readOne(link, () => compareRows(db.bolt, db, records, isFromFirst, firstRevision));
  return { entries: { from, to }, doubt, ...explain(found, findGap(db, firstRevision), { db, records, link }) };
};

function explain(
  { changedRows: rows, lostWrite, hasUnusedPuts }: ReturnType<typeof compareRows>,
  gap: number | null,
  { db, records, link }: { db: EtcdDb; records: Iterable<LogRecord>; link: CheckLink },
): Pick<ValueComparison, 'damage' | 'keys' | 'findRepairs'> {
  const isPlain = gap === null && rows.length > 0 && rows.length <= MAX_REPAIRS;
  const puts = isPlain ? findTruePuts(rows, new PutReader(db).read(records), hasUnusedPuts) : [];
  const isRepairable = isPlain && puts.every((put) => put !== null);
  const faults = [
    rows.length > 0 &&
      `the db differs from the log in ${counted(rows.length, 'row')}, first at revision ${rows[0]?.revision}`,
    lostWrite !== null && `the db lacks the write of entry ${lostWrite.index}`,
    gap !== null && `the db lacks revision ${gap}`,
  ];
  return {
    damage: faults.filter(Boolean).join(', and ') || null,
    keys: [...new Set([...puts.flatMap((put) => put?.key ?? []), ...rows.map(({ key }) => key)])].filter(Boolean),
    findRepairs: isRepairable ? () => findRepairs(db.bolt.source, rows, puts, link) : null,
  };
}

async function fetchLog(segments: readonly WalSegment[], link: CheckLink): Promise<void> {
  wantLogEnds(segments);
  for (const { path } of segments.toReversed()) {
    const partial = partialOf(path);
    while (partial !== null && !partial.isComplete && link.spent < LOG_SHARE) {
      partial.want(partial.tailStart - link.pieceBytes);
      await link.fetch();
    }
  }
  await link.fetch();
}

function countRevisions(records: Iterable<LogRecord>, applied: number): number {
  let count = 0;
  for (const record of records)
    if (record.type === 'entry' && record.kind === 'command' && record.index <= applied)
      count += Number(makesRevision(record.data, 0, record.data.length));
  return count;
}

/** Fetches the rows from a revision on, the newest first. Returns the revision from which all of them are here. */
async function fetchRows(bolt: BoltFile, wanted: number, link: CheckLink): Promise<number> {
  const first = Math.max(0, wanted);
  const bucket = await readOne(link, () => bolt.bucket('key'));
  const leaves = (await readOne(link, () => bucket?.listLeaves(boltCounter(first)) ?? [])).reverse();
  const { length } = await readWhileAllowed(
    link,
    1 - LOG_SHARE,
    leaves.map(({ read }) => read),
  );
  if (length === leaves.length) return first;
  const lowest = leaves[Math.max(0, length - 1)]?.lower;
  return lowest === undefined || lowest.length < 8 ? first : u64be(lowest, 0) + 1;
}

/** etcd skips no revision after a compaction, so a gap means that a page has older content. */
function findGap({ bolt, compactRevision }: EtcdDb, firstRevision: number): number | null {
  let last = Infinity;
  for (const { revision, key } of readRows(bolt, firstRevision)) {
    const next = Math.max(last, compactRevision, 1) + 1;
    if (revision.main > next && key.length > 0) return next;
    last = revision.main;
  }
  return null;
}

type TruePut = Pick<LoggedPut, 'key' | 'value'>;

/** What is known about the puts that may have written a changed row. */
interface Choice {
  /** Whether the put of the row before it has been passed. */
  isOpen: boolean;
  /** The best put so far, and whether it is the only one that fits. */
  best: (LoggedPut & { isSure: boolean }) | null;
  /** `best`, as of the last put that can have written the row after it. */
  closed: Choice['best'];
}

/** Rows are in the order of their puts, so the put of a changed row lies between those of its neighbours. */
function findTruePuts(rows: readonly ChangedRow[], puts: Iterable<LoggedPut>, isUnused: PutUse): (TruePut | null)[] {
  const choices = rows.map(({ neighbours }): Choice => ({ isOpen: neighbours[0] === null, best: null, closed: null }));
  const digests = new Set(rows.flatMap(({ digest, neighbours }) => [digest.key, digest.value, ...neighbours]));
  for (const put of puts) {
    const { whole, key, value } = put.digest;
    if (!digests.has(whole) && !digests.has(key) && !digests.has(value)) continue;
    for (const [at, row] of rows.entries()) {
      const choice = choices[at] as Choice;
      if (whole === row.neighbours[1]) choice.closed = choice.best;
      const isAlike = key === row.digest.key || value === row.digest.value;
      if (choice.isOpen && isAlike && isUnused(put.digest)) choice.best = prefer(choice.best, put, row);
      if (whole === row.neighbours[0]) choice.isOpen = true;
    }
  }
  return rows.map(({ neighbours, isProven }, at) => {
    const put = neighbours[1] === null ? choices[at]?.best : choices[at]?.closed;
    return isProven && put?.isSure === true ? put : null;
  });
}

/** The other puts of a key without a row have failed, or a compaction has removed their rows as older versions. */
function prefer(best: Choice['best'], put: LoggedPut, row: ChangedRow): Choice['best'] {
  if (put.expected !== null && put.expected >= row.revision) return best;
  const take = (isSure: boolean) => ({ ...put, value: Buffer.from(put.value), isSure });
  if (best === null) return take(true);
  if (best.digest.whole === put.digest.whole) return best;
  if (best.key !== row.key || put.key !== row.key) return { ...best, key: '', isSure: false };
  if (put.isCertain) return take(true);
  if (best.expected === null || put.expected === null || best.expected === put.expected) return take(false);
  return put.expected > best.expected ? take(true) : best;
}

/** Compares the newest version of each key that the damage touches, as it is stored and as it should be. */
async function findRepairs(
  place: { path: string; name: string },
  rows: readonly ChangedRow[],
  puts: readonly TruePut[],
  link: CheckLink,
): Promise<ValueRepair[]> {
  const truths = new Map(rows.map(({ revision, sub }, at) => [`${revision} ${sub}`, puts[at] as TruePut]));
  const keys = new Set([...rows, ...puts].map(({ key }) => key));
  // A row with a false name hides the last version of the key that really has this name, which may be of any age.
  const hasFalseName = rows.some(({ key }, at) => key !== puts[at]?.key);
  if (hasFalseName) partialOf(place.path)?.want();
  await link.fetch();
  const stored = new Map<Key, { revision: number; isTrue: boolean }>();
  const wanted = new Map<Key, Uint8Array | null>();
  readBolt(place.path, place.name, (bolt) => {
    for (const row of readRows(bolt, hasFalseName ? 0 : (rows[0]?.revision ?? 0))) {
      const { main, sub, isTombstone } = row.revision;
      const key = toKey(row.key);
      if (!keys.has(key)) continue;
      const truth = truths.get(`${main} ${sub}`);
      stored.set(key, { revision: isTombstone ? 0 : main, isTrue: truth === undefined });
      if (truth === undefined) wanted.set(key, isTombstone ? null : Buffer.from(row.value));
      else {
        wanted.set(truth.key, truth.value);
        stored.set(truth.key, { revision: stored.get(truth.key)?.revision ?? 0, isTrue: false });
      }
    }
  });
  return [...stored]
    .filter(([, { isTrue }]) => !isTrue)
    .map(([key, { revision }]) => ({ key, revision, value: wanted.get(key) ?? null }));
}
