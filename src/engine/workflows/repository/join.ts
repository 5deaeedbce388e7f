import path from 'node:path';
import { promisify } from 'node:util';
import zlib from 'node:zlib';
import { CorruptDataError } from '../../errors.ts';
import { MAX_NAME_BYTES, writeTar } from '../../formats/archives/tar-writer.ts';
import { inParallel } from '../../system/parallel.ts';
import { type ObjectStore, removeAll, REQUESTS_AT_ONCE } from './object-store.ts';
import { readStored, type StoredSegment } from './read-log.ts';
import { listSegments, nameSegment, type Segment } from './segment.ts';

/** At one segment a second, a day of log becomes 338 objects. */
export const JOINED_SEGMENTS = 256;
export const JOINED_BYTES = 16 << 20;
/** Fewer segments than this are so large that joining them would save little. */
const FEWEST_SEGMENTS = 8;

/**
 * Packs each full group of consecutive segments into one object, as they are stored, so it needs no key. The segments
 * stay until the next call, which reads the joined object back before it removes them. A restore that is running
 * therefore rarely finds one gone, and an interruption loses nothing. Returns the number of segments that it joined.
 * @param groupSize The number of segments in a full group.
 * @param isWanted Ends the work early. A long log can take many minutes.
 */
export async function joinSegments(
  store: ObjectStore,
  history: string,
  groupSize = JOINED_SEGMENTS,
  isWanted = (): boolean => true,
): Promise<number> {
  const failures: unknown[] = [];
  let [group, count] = [[] as Segment[], 0];
  let joined: { readonly segment: Segment; readonly covered: Segment[] } | undefined;
  const isCovered = ({ first, tip }: Segment): boolean =>
    joined !== undefined && joined.segment.first <= first && tip.index <= joined.segment.tip.index;
  const removeCovered = async (): Promise<void> => {
    if (joined === undefined || joined.covered.length === 0 || failures.length > 0) return;
    if ((await unlessDamaged(readStored(store, joined.segment))) === null) return;
    const names = joined.covered.map(({ name }) => name);
    // Credentials that may not delete can still join, which is all that a restore needs.
    await removeAll(store, names).catch((error: unknown) => failures.push(error));
  };

  for await (const segment of listSegments(store, history)) {
    if (!isWanted()) return count;
    if (segment.isJoined) {
      if (isCovered(segment)) continue;
      await removeCovered();
      joined = { segment, covered: [] };
      // A segment with the same first entry can be listed before it.
      joined.covered.push(...group.filter(isCovered));
      group = [];
    } else if (isCovered(segment)) joined?.covered.push(segment);
    else {
      if (segment.first > findLast(group, segment).tip.index + 1) group = [];
      group.push(segment);
      if (group.length < groupSize && group.reduce((sum, { bytes }) => sum + bytes, 0) < JOINED_BYTES) continue;
      if (group.length >= Math.min(groupSize, FEWEST_SEGMENTS)) count += (await unlessDamaged(join(store, group))) ?? 0;
      group = [];
    }
  }
  await removeCovered();
  if (failures.length > 0) throw failures[0];
  return count;
}

/** Segments overlap if a shipper has repeated an upload whose answer was lost. */
function findLast(group: readonly Segment[], otherwise: Segment): Segment {
  return group.reduce((last, each) => (each.tip.index > last.tip.index ? each : last), group[0] ?? otherwise);
}

async function join(store: ObjectStore, group: readonly Segment[]): Promise<number> {
  const [first] = group;
  if (first === undefined || group.some(({ name }) => path.posix.basename(name).length > MAX_NAME_BYTES)) return 0;
  const parts: StoredSegment[] = [];
  for await (const part of inParallel(group, REQUESTS_AT_ONCE, (segment) => readStored(store, segment)))
    parts.push(part);
  const archive = writeTar(
    parts.map(({ segment, stored }) => ({ name: path.posix.basename(segment.name), content: stored })),
  );
  const stored = await promisify(zlib.gzip)(archive, { level: zlib.constants.Z_BEST_SPEED });
  await store.put(`${nameSegment({ ...findLast(group, first), first: first.first }, stored)}.tgz`, [stored]);
  return group.length;
}

/** Damaged objects stay as they are, for `snapshot verify` to report. */
function unlessDamaged<T>(work: Promise<T>): Promise<T | null> {
  return work.catch((error: unknown) => {
    if (error instanceof CorruptDataError) return null;
    throw error;
  });
}
