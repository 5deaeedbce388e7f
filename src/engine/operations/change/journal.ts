// The journal of a change is the `lines` of its record. A file on the operator's machine caches it, and also holds what
// no host may see: the operator's commands and their output. What a line means is up to the workflow that writes it.
import type { z } from 'zod';
import type { ChangeRecord, JournalLine } from '../../model/change-record.ts';
import { isRecord } from '../../model/is-record.ts';
import { type Records, renamedSince } from './records.ts';

const HOST_FIELDS = ['host', 'hosts', 'source', 'running', 'replace'];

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
  return findInCache(cached, recorded).every((at) => at !== undefined);
}

/**
 * Brings cached lines up to date, and returns the same list if they are. Otherwise the record wins: a cached line that
 * it lacks was never acted on, because each step is recorded first. Lines from before the record's first one are of an
 * earlier run, and stay.
 */
export function followJournal<Line extends JournalLine>(
  cached: readonly Line[],
  recorded: readonly Line[],
): readonly Line[] {
  const places = findInCache(cached, recorded);
  const own = places.map((at) => (at === undefined ? undefined : cached[at]));
  if (recorded.every((line, at) => own[at] !== undefined && listHosts(own[at]) === listHosts(line))) return cached;
  const first = places.find((at) => at !== undefined);
  return [...cached.slice(0, first), ...recorded.map((line, at) => ({ ...own[at], ...line }))];
}

/** A line keeps its time and its event in every copy, and lines that share both keep their order. */
function findInCache(cached: readonly JournalLine[], recorded: readonly JournalLine[]): (number | undefined)[] {
  const places = new Map<string, number[]>();
  const keyOf = ({ at, event }: JournalLine): string => `${at} ${event}`;
  for (const [at, line] of cached.entries()) places.set(keyOf(line), [...(places.get(keyOf(line)) ?? []), at]);
  return recorded.map((line) => places.get(keyOf(line))?.shift());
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
