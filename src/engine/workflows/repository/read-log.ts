import path from 'node:path';
import zlib from 'node:zlib';
import { CorruptDataError } from '../../errors.ts';
import { readTar } from '../../formats/archives/tar.ts';
import type { LogIndex } from '../../model/raft.ts';
import { widenTime } from '../../operations/replay/clock-doubt.ts';
import { inParallel } from '../../system/parallel.ts';
import type { Damage, DamagedObject } from './damage.ts';
import { type Transform, transformBytes, UNCHANGED } from './encryption.ts';
import type { Target } from './history/target.ts';
import type { Backup } from './history/types.ts';
import { listHistory } from './list-log.ts';
import { type ObjectStore, readObject, REQUESTS_AT_ONCE } from './object-store.ts';
import { decodeEntries, hasChecksum, MAX_SEGMENT_BYTES, namePrefix, parseSegment, type Segment } from './segment.ts';

export interface StoredSegment {
  readonly segment: Segment;
  readonly stored: Buffer;
}

/** An object of the repository cannot be used. */
export class DamagedObjectError extends CorruptDataError {
  constructor(
    { location }: Pick<ObjectStore, 'location'>,
    readonly object: string,
    problem: string,
    hint: string,
  ) {
    super(`${location}/${object}`, 0, problem, hint);
  }
}

/** The object was listed, and has gone since. A prune or a join removes objects while others read them. */
export class VanishedError extends DamagedObjectError {}

function damaged(store: ObjectStore, { name, first }: Segment, problem: string, Kind = DamagedObjectError) {
  return new Kind(store, name, problem, `To restore what comes before it, give --until ${first - 1}`);
}

/** Returns the damage that reading an object has met. A listing shows whether one that has vanished is missing. */
export function catchDamage(object: string, reading: Promise<unknown>): Promise<DamagedObject[]> {
  return reading.then(
    () => [],
    (error: unknown) => {
      if (!(error instanceof CorruptDataError)) throw error;
      return error instanceof VanishedError ? [] : [{ object, problem: error.problem }];
    },
  );
}

/** Downloads an object of the log, and checks it against its name. @throws {CorruptDataError} */
export async function readStored(store: ObjectStore, segment: Segment): Promise<StoredSegment> {
  const stored = await readObject(store, segment.name, MAX_SEGMENT_BYTES);
  if (stored === null) throw damaged(store, segment, 'is missing', VanishedError);
  if (!hasChecksum(segment, stored)) throw damaged(store, segment, 'does not have the checksum in its name');
  return { segment, stored };
}

/**
 * Returns the segments in an object, which are several if it is joined.
 * @param decrypt Without it, an object that is encrypted as a whole stays as it is. @throws {CorruptDataError}
 */
export async function unpackSegments(
  store: ObjectStore,
  object: StoredSegment,
  decrypt?: Transform,
): Promise<StoredSegment[]> {
  const { segment: outer } = object;
  const open = isEncrypted(outer) ? decrypt : UNCHANGED;
  if (!outer.isJoined || open === undefined) return [object];
  const packed = await transformBytes(open, object.stored);
  async function* archive(): AsyncGenerator<Buffer> {
    yield zlib.gunzipSync(packed, { maxOutputLength: MAX_SEGMENT_BYTES });
  }
  const inner: StoredSegment[] = [];
  const collect = ({ name }: { name: string }) => {
    const chunks: Buffer[] = [];
    const end = (): void => {
      const stored = Buffer.concat(chunks);
      const folder = path.posix.dirname(namePrefix(outer.history, Number.parseInt(name, 10)));
      const segment = parseSegment({ name: `${folder}/${name}`, bytes: stored.length });
      if (segment === null || segment.isJoined || !hasChecksum(segment, stored))
        throw new RangeError(`${name} is not an intact segment`);
      inner.push({ segment, stored });
    };
    return { write: (chunk: Buffer) => void chunks.push(chunk), end };
  };
  await readTar(archive(), outer.name, () => 0, collect).catch(() => {
    throw damaged(store, outer, 'cannot be unpacked');
  });
  return inner;
}

function isEncrypted({ name }: Segment): boolean {
  return name.endsWith('.age');
}

/** Returns the encoded entries of an object. @throws {CorruptDataError} */
export async function openSegment(store: ObjectStore, object: StoredSegment, decrypt: Transform): Promise<Buffer> {
  const { segment, stored } = object;
  if (segment.isJoined) {
    const parts: Buffer[] = [];
    for (const inner of await unpackSegments(store, object, decrypt))
      parts.push(await openSegment(store, inner, decrypt));
    return Buffer.concat(parts);
  }
  const packed = isEncrypted(segment) ? await transformBytes(decrypt, stored) : stored;
  try {
    const content = zlib.gunzipSync(packed, { maxOutputLength: MAX_SEGMENT_BYTES });
    const indexes = Array.from(decodeEntries(content), ({ index }) => index);
    if (indexes.at(-1) === segment.tip.index && indexes.every((index, at) => index === segment.first + at))
      return content;
  } catch {
    throw damaged(store, segment, 'cannot be decoded');
  }
  throw damaged(store, segment, 'does not hold the entries in its name');
}

/**
 * Yields the segments after the snapshot of a backup, up to the first one beyond the target. It goes on across a gap,
 * so that the replay can name what is missing. Wherever an object fails, it lists the log again, because the entries may
 * have been joined into another object meanwhile.
 * @param known The objects that are not tried.
 * @throws {DamagedObjectError} If a needed object is damaged, unless other logs may fill the gap.
 */
export async function* readLog(
  store: ObjectStore,
  { history, record, logFrom, lastIndex, shippedTo, doubts }: Backup,
  decrypt: Transform,
  { until = Infinity, beforeMs = Infinity, hasOtherLogs = false }: Target,
  known: Damage = new Map(),
): AsyncGenerator<{ segment: Segment; content: Buffer }> {
  if (history === null) return;
  const failures = new Map<string, { segment: Segment; error: CorruptDataError }>();
  let [next, listedAgainAt, start] = [record.index + 1, 0, logFrom as LogIndex | null];
  // After an outage, all segments of the backlog have the same time, and their entries may be much older.
  let lateMs = Infinity;

  async function* listNeeded(from: LogIndex): AsyncGenerator<Segment> {
    const skip = ({ name, isArchived }: Segment) => failures.has(name) || known.has(name) || isArchived === true;
    for await (const segment of listHistory(store, history ?? '', start, skip)) {
      if (segment.tip.index < from) continue;
      yield segment;
      from = segment.tip.index + 1;
      if (segment.tip.index > until || from > shippedTo) return;
    }
  }
  const read = async (segment: Segment) => ({
    segment,
    result: await readStored(store, segment).catch((error: unknown) => {
      if (error instanceof CorruptDataError) return error;
      throw error;
    }),
  });
  /** Called where the next entry is not at hand. Returns whether another listing may find it. */
  const shouldListAgain = (): boolean => {
    if (next <= lastIndex && listedAgainAt !== next) return Boolean((listedAgainAt = next));
    const failure = [...failures.values()].find(({ segment }) => segment.first <= next && next <= segment.tip.index);
    // The entries after the target are only shown.
    if (failure !== undefined && next <= until && lateMs === Infinity && !hasOtherLogs) throw failure.error;
    return false;
  };

  listing: for (; next <= shippedTo; start = null) {
    for await (const { segment: outer, result } of inParallel(listNeeded(next), REQUESTS_AT_ONCE, read)) {
      if (result instanceof CorruptDataError) failures.set(outer.name, { segment: outer, error: result });
      if (result instanceof CorruptDataError || (outer.first > next && shouldListAgain())) continue listing;
      for (const inner of await unpackSegments(store, result, decrypt)) {
        const { segment } = inner;
        if (segment.tip.index < next) continue;
        if (lateMs !== Infinity && segment.atMs !== lateMs) return;
        const content = await openSegment(store, inner, decrypt).catch((error: unknown) => {
          throw error instanceof DamagedObjectError ? damaged(store, outer, error.problem) : error;
        });
        yield { segment, content };
        next = segment.tip.index + 1;
        if (segment.tip.index > until) return;
      }
      // A joined object is read to its end, because a time inside it may fall again.
      if (widenTime(doubts, outer.tip.index, outer.atMs).lowMs >= beforeMs) lateMs = outer.atMs;
    }
    if (!shouldListAgain()) return;
  }
}
