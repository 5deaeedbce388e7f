// The journal of a change is the `lines` of its record. A file on the operator's machine caches it, and also holds what
// no host may see: the operator's commands and their output. What a line means is up to the workflow that writes it.
import type { z } from 'zod';
import type { ChangeRecord, JournalLine } from '../../model/change-record.ts';
import { isRecord } from '../../model/is-record.ts';
import { type Records, renamedSince } from './records.ts';

const HOST_FIELDS = ['host', 'hosts', 'source', 'running', 'keep', 'replace'];

/**
 * Returns the journal in a record, with the hosts under the names by which this command calls them. Null if a line is
 * damaged. Anybody who may write the record supplies these lines, so `schema` has to check whatever is acted on.
 */
export function readJournal<Line>(record: ChangeRecord, records: Records, schema: z.ZodType<Line>): Line[] | null {
  const renamed = renamedSince(record, records);
  const lines = record.lines.map((line) => schema.safeParse(mapHosts(line, (name) => renamed.get(name) ?? name)));
  return lines.every((line) => line.success) ? lines.map(({ data }) => data) : null;
}

/** Whether a cache has every recorded line. It may have more, if its command was killed before it recorded them. */
export function hasAllLines(cached: readonly JournalLine[], recorded: readonly JournalLine[]): boolean {
  return !findInCache(cached, recorded).includes(undefined);
}

/**
 * Brings cached lines up to date, and returns the same list if they are. A line that only the cache has stays where it
 * was written, because a change goes on if its record cannot be written. If the hosts have other names now, that holds
 * only for lines that name none.
 */
export function followJournal<Line extends JournalLine>(
  cached: readonly Line[],
  recorded: readonly Line[],
): readonly Line[] {
  const own = findInCache(cached, recorded);
  const isRenamed = recorded.some((line, at) => own[at] !== undefined && listHosts(own[at]) !== listHosts(line));
  if (!isRenamed && !own.includes(undefined)) return cached;
  const lines = recorded.map((line, at) => ({ ...own[at], ...line }));
  const firstShared = cached.findIndex((line) => own.includes(line));
  const earlier = firstShared === -1 ? cached : cached.slice(0, firstShared);
  const unrecorded = cached
    .slice(earlier.length)
    .filter((line) => !own.includes(line) && !(isRenamed && listHosts(line) !== ''));
  return [...earlier, ...lines.toSpliced(own.findLastIndex((line) => line !== undefined) + 1, 0, ...unrecorded)];
}

/** A line keeps its time and its event in every copy, and lines that share both keep their order. */
function findInCache<Line extends JournalLine>(cached: readonly Line[], recorded: readonly JournalLine[]) {
  const alike = new Map<string, Line[]>();
  const keyOf = ({ at, event }: JournalLine): string => `${at} ${event}`;
  for (const line of cached) alike.set(keyOf(line), [...(alike.get(keyOf(line)) ?? []), line]);
  return recorded.map((line) => alike.get(keyOf(line))?.shift());
}

function listHosts(line: unknown): string {
  const names: string[] = [];
  mapHosts(line, (name) => (names.push(name), name));
  return names.toSorted().join();
}

/** Sentences and paths keep the names with which they were written, and so do the flags in `names`. */
function mapHosts(value: unknown, change: (name: string) => string, field = ''): unknown {
  if (typeof value === 'string') return HOST_FIELDS.includes(field) ? change(value) : value;
  if (Array.isArray(value)) return value.map((item) => mapHosts(item, change, field));
  if (!isRecord(value) || field === 'names') return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, mapHosts(each, change, name)]));
}
