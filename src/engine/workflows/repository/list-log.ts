// Lists the segments of the log. In a bucket with versioning, a listing has to pass every deleted object on its way,
// and the joining deletes one each second. Those segments therefore have their own folder, which is listed only where
// the lasting objects leave off.
import path from 'node:path';
import type { LogIndex } from '../../model/raft.ts';
import type { ListOptions, ObjectStore } from './object-store.ts';
import { LOG, namePrefix, parseSegment, RECENT, type Segment } from './segment.ts';

/** Whether a segment is to be treated as if it were missing. */
export type Skip = (segment: Segment) => boolean;

export interface LogListing {
  /** The name after which the lasting objects are listed. */
  readonly after: string;
  /** Histories that are listed even if none of those objects belongs to them. */
  readonly named: ReadonlySet<string>;
  readonly skip: Skip;
}

/** Yields segments that together hold all stored entries of all histories, each history in index order. */
export async function* listWholeLog(store: ObjectStore, { after, named, skip }: LogListing): AsyncGenerator<Segment> {
  const unseen = new Set(named);
  // Where that is cheap, a history is also found if it has lost all of its lasting objects.
  if (store.isBucket !== true) for await (const { history } of listFolder(store, RECENT, '')) unseen.add(history);
  let filler: GapFiller | undefined;
  for await (const segment of listFolder(store, LOG, after)) {
    if (filler?.history !== segment.history) {
      yield* filler?.end() ?? [];
      filler = new GapFiller(store, segment.history, null, skip);
      unseen.delete(segment.history);
    }
    yield* filler.add(segment);
  }
  yield* filler?.end() ?? [];
  for (const history of unseen) yield* listHistory(store, history, null, skip);
}

/**
 * Like `listWholeLog`, for one history.
 * @param from The first entry of the first segment that is wanted, or null for all.
 */
export async function* listHistory(
  store: ObjectStore,
  history: string,
  from: LogIndex | null,
  skip: Skip,
): AsyncGenerator<Segment> {
  const filler = new GapFiller(store, history, from, skip);
  for await (const segment of listLasting(store, history, from ?? 0)) yield* filler.add(segment);
  yield* filler.end();
}

/**
 * Yields every object of a history in index order, also those whose entries another one holds.
 * @param from The entries at which the listings of the lasting and of the recent segments begin.
 */
export async function* listEverySegment(
  store: ObjectStore,
  history: string,
  from: { readonly lasting: LogIndex; readonly recent: LogIndex },
): AsyncGenerator<Segment> {
  const recent = listRecent(store, history, from.recent);
  let waiting = await recent.next();
  for await (const segment of listLasting(store, history, from.lasting)) {
    const name = path.posix.basename(segment.name);
    for (; waiting.done !== true && path.posix.basename(waiting.value.name) < name; waiting = await recent.next())
      yield waiting.value;
    yield segment;
  }
  if (waiting.done !== true) yield waiting.value;
  yield* recent;
}

/** The recent segments that begin at `from` or later, and before `before`. */
export async function* listRecent(store: ObjectStore, history: string, from: LogIndex, before?: LogIndex) {
  const options = before === undefined ? {} : { before: namePrefix(history, before, RECENT) };
  for await (const segment of listFolder(store, `${RECENT}/${history}`, namePrefix(history, from, RECENT), options)) {
    if (segment.first >= (before ?? Infinity)) return;
    yield segment;
  }
}

export function listLasting(store: ObjectStore, history: string, from: LogIndex): AsyncGenerator<Segment> {
  return listFolder(store, `${LOG}/${history}`, namePrefix(history, from));
}

export async function* listFolder(store: ObjectStore, folder: string, after: string, options: ListOptions = {}) {
  for await (const object of store.list(folder, after, { ...options, isLong: true })) {
    const segment = parseSegment(object);
    if (segment !== null) yield segment;
  }
}

/** Takes the lasting segments of one history in their order, and adds the recent ones that they do not cover. */
class GapFiller {
  /** The first entry that has not been yielded, or null while the beginning of the log is unknown. */
  private next: LogIndex | null;
  /** Where the last segment began. A segment that was uploaded twice can begin inside it and reach further. */
  private anchor: LogIndex;

  constructor(
    private readonly store: ObjectStore,
    readonly history: string,
    from: LogIndex | null,
    private readonly skip: Skip,
  ) {
    this.next = from;
    this.anchor = from ?? 0;
  }

  async *add(segment: Segment): AsyncGenerator<Segment> {
    if (this.next === null) this.next = this.anchor = segment.first;
    if (this.skip(segment)) return;
    if (segment.first > this.next) yield* this.fill(segment.first);
    if (segment.tip.index >= this.next) this.pass(segment);
    yield segment;
  }

  end(): AsyncGenerator<Segment> {
    return this.fill();
  }

  private async *fill(before?: LogIndex): AsyncGenerator<Segment> {
    for await (const segment of listRecent(this.store, this.history, this.anchor, before)) {
      if (segment.tip.index < (this.next ?? 0) || this.skip(segment)) continue;
      this.pass(segment);
      yield segment;
    }
  }

  private pass({ first, tip }: Segment): void {
    this.anchor = first;
    this.next = tip.index + 1;
  }
}
