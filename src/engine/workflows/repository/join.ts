import path from 'node:path';
import { promisify } from 'node:util';
import zlib from 'node:zlib';
import { InspectorError } from '../../errors.ts';
import { MAX_NAME_BYTES, writeTar } from '../../formats/archives/tar-writer.ts';
import { resultOrError } from '../../live/failures.ts';
import type { LogIndex } from '../../model/raft.ts';
import { inParallel } from '../../system/parallel.ts';
import type { DamagedObject } from './damage.ts';
import { type Transform, transformBytes } from './encryption.ts';
import { listEverySegment } from './list-log.ts';
import { type ObjectStore, removeAll, REQUESTS_AT_ONCE } from './object-store.ts';
import { DamagedObjectError, readStored, type StoredSegment, VanishedError } from './read-log.ts';
import { isRecent, nameSegment, type Segment } from './segment.ts';

/** At one segment a second, a day of log becomes 338 objects. */
export const JOINED_SEGMENTS = 256;
export const JOINED_BYTES = 16 << 20;
/** Fewer segments than this are so large that joining them would save little. */
const FEWEST_SEGMENTS = 8;

export interface JoinOptions {
  /** The entries at which the listings begin. By default, the whole history is listed. */
  readonly from?: { readonly lasting: LogIndex; readonly recent: LogIndex };
  /** The number of segments in a full group. */
  readonly groupSize?: number;
  /** Ends the work early. A long log can take many minutes. */
  readonly isWanted?: () => boolean;
  readonly mayRemove?: boolean;
  /** What a shipper still has of the segments that it has encrypted, by their names. */
  readonly plain?: { readonly contents: ReadonlyMap<string, Buffer>; readonly encrypt: Transform };
}

export interface Joined {
  /** The number of segments that were joined. */
  count: number;
  /** The segments that were removed, because a joined object holds them. */
  readonly removed: { objects: number; bytes: number };
  /** Where the next call can begin: the first entry of the last joined object that was listed. */
  lastFrom: LogIndex;
  /** They stay as they are, and so do the segments of their group. */
  readonly damaged: DamagedObject[];
  /** Credentials that may not delete can still join, which is all that a restore needs. */
  removalFailure: InspectorError | null;
}

/**
 * Packs each full group of consecutive segments into one object, as they are stored, so it needs no key. The segments
 * stay until the next call, which reads the joined object back and syncs it before it removes them. A restore that is
 * running therefore rarely finds one gone, and an interruption loses nothing.
 */
export async function joinSegments(store: ObjectStore, history: string, options: JoinOptions = {}): Promise<Joined> {
  const { from = { lasting: 0, recent: 0 }, groupSize = JOINED_SEGMENTS, isWanted, mayRemove = true } = options;
  const result: Joined = {
    count: 0,
    removed: { objects: 0, bytes: 0 },
    lastFrom: from.lasting,
    damaged: [],
    removalFailure: null,
  };
  let group: Segment[] = [];
  let joined: { readonly segment: Segment; readonly covered: Segment[] } | undefined;
  const isCovered = ({ first, tip }: Segment): boolean =>
    joined !== undefined && joined.segment.first <= first && tip.index <= joined.segment.tip.index;
  const unlessDamaged = <T>(work: Promise<T>): Promise<T | null> =>
    work.catch((error: unknown) => {
      if (!(error instanceof DamagedObjectError)) throw error;
      if (!(error instanceof VanishedError)) result.damaged.push({ object: error.object, problem: error.problem });
      return null;
    });
  const removeCovered = async (): Promise<void> => {
    if (joined === undefined || joined.covered.length === 0 || !mayRemove || result.removalFailure !== null) return;
    if ((await unlessDamaged(readStored(store, joined.segment))) === null) return;
    await store.sync?.(joined.segment.name);
    const names = joined.covered.map(({ name }) => name);
    const removal = await resultOrError(removeAll(store, names));
    if (removal instanceof InspectorError) return void (result.removalFailure = removal);
    result.removed.objects += names.length;
    result.removed.bytes += joined.covered.reduce((sum, { bytes }) => sum + bytes, 0);
  };

  for await (const segment of listEverySegment(store, history, from)) {
    if (isWanted?.() === false) return result;
    if (segment.isJoined) {
      if (isCovered(segment)) continue;
      await removeCovered();
      joined = { segment, covered: [] };
      result.lastFrom = segment.first;
      // A segment with the same first entry can be listed before it.
      joined.covered.push(...group.filter(isCovered));
      group = [];
    } else if (isCovered(segment)) joined?.covered.push(segment);
    else {
      if (segment.first > findLast(group, segment).tip.index + 1) group = [];
      group.push(segment);
      if (group.length < groupSize && group.reduce((sum, { bytes }) => sum + bytes, 0) < JOINED_BYTES) continue;
      // Recent segments that stayed would have to be looked for among the deleted ones.
      if (group.length >= Math.min(groupSize, FEWEST_SEGMENTS) || group.some(isRecent))
        result.count += (await unlessDamaged(join(store, group, options.plain))) ?? 0;
      group = [];
    }
  }
  await removeCovered();
  return result;
}

/** Segments overlap if a shipper has repeated an upload whose answer was lost. */
function findLast(group: readonly Segment[], otherwise: Segment): Segment {
  return group.reduce((last, each) => (each.tip.index > last.tip.index ? each : last), group[0] ?? otherwise);
}

/** If it can, it encrypts the group as a whole, so that a restore needs one key agreement instead of hundreds. */
async function join(store: ObjectStore, group: readonly Segment[], plain: JoinOptions['plain']): Promise<number> {
  if (group.some(({ name }) => path.posix.basename(name).length > MAX_NAME_BYTES)) return 0;
  const opened = group.flatMap((segment) => {
    const stored = plain?.contents.get(segment.name);
    return stored === undefined
      ? []
      : [{ segment: { ...segment, name: `${nameSegment(segment, stored)}.gz` }, stored }];
  });
  if (plain !== undefined && opened.length === group.length) await storeJoined(store, opened, plain.encrypt);
  else {
    const parts: StoredSegment[] = [];
    for await (const part of inParallel(group, REQUESTS_AT_ONCE, (segment) => readStored(store, segment)))
      parts.push(part);
    await storeJoined(store, parts);
  }
  return group.length;
}

export async function storeJoined(store: ObjectStore, parts: readonly StoredSegment[], encrypt?: Transform) {
  const group = parts.map(({ segment }) => segment);
  const [first] = group;
  if (first === undefined) return;
  const archive = writeTar(
    parts.map(({ segment, stored }) => ({ name: path.posix.basename(segment.name), content: stored })),
  );
  const packed = await promisify(zlib.gzip)(archive, { level: zlib.constants.Z_BEST_SPEED });
  const stored = encrypt === undefined ? packed : await transformBytes(encrypt, packed);
  const name = nameSegment({ ...findLast(group, first), first: first.first }, stored);
  await store.put(`${name}.tgz${encrypt === undefined ? '' : '.age'}`, [stored]);
}
