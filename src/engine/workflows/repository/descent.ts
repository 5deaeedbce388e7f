// The record of where a cluster came from. A recovery, a restore and an undo write it beside the servers and into the
// repository, and whoever stores the next snapshot reads it. docs/formats/descent.md describes it.
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { isRecord, tryParseJson } from '../../model/is-record.ts';
import { showDuration } from '../../model/measure-words.ts';
import type { RecordPlace } from '../../sites/transport.ts';
import { inParallel } from '../../system/parallel.ts';
import { sleep } from '../../system/wait.ts';
import { type ListedObject, type ObjectStore, readObject, REQUESTS_AT_ONCE } from './object-store.ts';
import { MAX_RECORD_BYTES, type SnapshotRecord, SNAPSHOTS, writeJson } from './record.ts';

export const DESCENT_FORMAT = 1;
const FOLDER = 'history/descent';
const FILE = 'descent.json';
/** A host keeps the last of them. */
const KEPT_ON_HOST = 32;
/** A host or a repository that does not answer holds up neither a recovery nor a backup for longer. */
const ANSWER_MS = 10_000;

const count = z.int().nonnegative();

const DESCENT = z.object({
  format: z.literal(DESCENT_FORMAT),
  id: z.string().regex(/^[\w-]{1,128}$/),
  kind: z.enum(['recovery', 'restore', 'rewind', 'undo']),
  /** Set if it has taken the place of the old cluster. A member that `snapshot restore` has built may be only a copy. */
  hasStarted: z.literal(true).optional(),
  /** Only for people. Nothing is decided by it. */
  at: z.string(),
  product: z.string(),
  /** The members of the history that it came from, the last entry that it has of that, and its timeline if known. */
  from: z.object({ members: z.array(z.string()), index: count, timeline: z.int().optional() }),
  /** The members with which it starts, and the entry and the revision that it has at least. */
  to: z.object({ members: z.array(z.string()), index: count, revision: count.nullable() }),
  /** Set if the backups may hold entries that it has given up, and whose indexes it uses again. */
  leavesEntries: z.boolean(),
});
export type Descent = z.output<typeof DESCENT>;

const ON_HOST = z.object({ format: z.literal(DESCENT_FORMAT), descents: z.array(DESCENT) });

/** A record that cannot be used. `problem` is a clause that names it. */
export interface UnusableRecord {
  readonly problem: string;
  /** Set if the next snapshot settles it, as it does a sound one. */
  readonly id?: string;
  /** Set if its place has not answered, so that there may be none. */
  readonly isUnread?: true;
}

export interface FoundDescents {
  readonly descents: readonly Descent[];
  readonly unusable: readonly UnusableRecord[];
}

export const NO_DESCENTS: FoundDescents = { descents: [], unusable: [] };

/** @throws {InspectorError} If the repository cannot be read. What goes wrong on a host is a result. */
export async function readDescents(store: ObjectStore, places: readonly RecordPlace[] = []): Promise<FoundDescents> {
  const parts = (await Promise.all([readFromRepository(store), Promise.all(places.map(readFromPlace))])).flat();
  const copies = parts.flatMap(({ descents }) => descents);
  const byId = new Map(copies.map((descent) => [descent.id, descent]));
  const unusable = parts.flatMap((part) => part.unusable);
  for (const { id, from, to } of copies) {
    const other = byId.get(id);
    if (other === undefined || isDeepStrictEqual([from, to], [other.from, other.to])) continue;
    byId.delete(id);
    unusable.push({ id, problem: `the copies of the record of change ${id} contradict each other` });
  }
  return { descents: [...byId.values()], unusable };
}

async function readFromRepository(store: ObjectStore): Promise<FoundDescents[]> {
  const read = async ({ name }: { name: string }): Promise<FoundDescents> => {
    const [, id] = /\/([\w-]+)\.json$/.exec(name) ?? [];
    const text = id === undefined ? undefined : (await readObject(store, name, MAX_RECORD_BYTES))?.toString('utf8');
    if (id === undefined || text === undefined) return NO_DESCENTS;
    const json = tryParseJson(text);
    const descent = DESCENT.safeParse(json).data;
    if (descent?.id === id) return { descents: [descent], unusable: [] };
    const later = describeLaterFormat(name, json);
    return { descents: [], unusable: [later === null ? { id, problem: `${name} is damaged` } : { problem: later }] };
  };
  const parts: FoundDescents[] = [];
  for await (const part of inParallel(store.list(FOLDER), REQUESTS_AT_ONCE, read)) parts.push(part);
  return parts;
}

/** The records that every snapshot has settled. Each new snapshot repeats that, so a copy on a host stays settled too. */
export async function* listSpentDescents(
  store: ObjectStore,
  records: readonly SnapshotRecord[],
): AsyncGenerator<ListedObject> {
  for await (const object of store.list(FOLDER))
    if (records.every(({ settles = [] }) => settles.some((id) => object.name === `${FOLDER}/${id}.json`))) yield object;
}

async function readFromPlace(place: RecordPlace): Promise<FoundDescents & { readonly isReplaceable: boolean }> {
  const name = `${FILE} (${place.name})`;
  const files = await inTime(place.read());
  if (typeof files === 'string')
    return {
      descents: [],
      unusable: [{ problem: `${name} cannot be read: ${files}`, isUnread: true }],
      isReplaceable: false,
    };
  const text = files.get(FILE);
  const json = tryParseJson(text ?? '');
  const descents = text === undefined ? [] : ON_HOST.safeParse(json).data?.descents;
  if (descents !== undefined) return { descents, unusable: [], isReplaceable: true };
  const later = describeLaterFormat(name, json);
  return { descents: [], unusable: [{ problem: later ?? `${name} is damaged` }], isReplaceable: later === null };
}

function describeLaterFormat(name: string, json: unknown): string | null {
  const format = isRecord(json) ? Number(json['format']) : 0;
  return format > DESCENT_FORMAT ? `${name} has format ${format}, which only a newer version of this tool reads` : null;
}

/** Adds a record to those beside the servers. Returns what has gone wrong, as clauses. */
export async function recordOnHosts(places: readonly RecordPlace[], descent: Descent): Promise<string[]> {
  const record = async (place: RecordPlace): Promise<string[]> => {
    const { descents, unusable, isReplaceable } = await readFromPlace(place);
    const problems = unusable.map(({ problem }) => (isReplaceable ? `${problem}, and is begun again` : problem));
    if (!isReplaceable || descents.some(({ id }) => id === descent.id)) return problems;
    const content = { format: DESCENT_FORMAT, descents: [...descents, descent].slice(-KEPT_ON_HOST) };
    const failure = await inTime(place.write(FILE, `${JSON.stringify(content)}\n`));
    return typeof failure === 'string' ? [`${FILE} (${place.name}) cannot be written: ${failure}`] : problems;
  };
  return (await Promise.all(places.map(record))).flat();
}

/** Stores a record, unless it is there already. It begins no repository. Returns what has gone wrong, as clauses. */
export async function recordInStore(open: () => Promise<ObjectStore>, descent: Descent): Promise<string[]> {
  const name = `${FOLDER}/${descent.id}.json`;
  const record = async (): Promise<boolean> => {
    const store = await open();
    if ((await readObject(store, name, MAX_RECORD_BYTES)) !== null) return true;
    for await (const _ of store.list(SNAPSHOTS)) return writeJson(store, name, descent).then(() => true);
    return false;
  };
  const result = await inTime(record());
  return result === true ? [] : [`${name} cannot be stored in the repository: ${result || 'it holds no backup'}`];
}

/** Returns the reason in place of the result if the work fails, or takes too long. */
async function inTime<T>(work: Promise<T>): Promise<T | string> {
  const ended = new AbortController();
  const late = sleep(ANSWER_MS, ended.signal).then(() => `no answer within ${showDuration(ANSWER_MS)}`);
  return Promise.race([work.catch((error: Error) => error.message), late]).finally(() => ended.abort());
}
