// Reads and writes the records of changes. One that is damaged or cannot be written is reported, and stops nothing.
import crypto from 'node:crypto';
import { chooseRecord } from '../../cluster/changes.ts';
import { findRenamedHosts } from '../../cluster/same-host.ts';
import { InspectorError, OvertakenError, RefusedError } from '../../errors.ts';
import { resultOrError } from '../../live/failures.ts';
import {
  CHANGE_KINDS,
  CHANGE_RECORD,
  type ChangeKind,
  type ChangeRecord,
  type KnownHost,
  RECORD_FORMAT,
} from '../../model/change-record.ts';
import { printable } from '../../model/control-characters.ts';
import { isRecord, tryParseJson } from '../../model/is-record.ts';
import { showList } from '../../model/measure-words.ts';
import type { RecordPlace } from '../../sites/transport.ts';
import { fromFormat1, fromSeparateFiles } from './old-record.ts';
import { parseRemovals, type Removal, REMOVALS_FILE } from './removals.ts';

type ByKind<T> = Readonly<Partial<Record<ChangeKind, T>>>;

/** What the places of one cluster hold. */
export interface Records {
  readonly places: readonly RecordPlace[];
  readonly found: ByKind<ChangeRecord>;
  /** The changes of which those know nothing. */
  readonly rivals: ByKind<ChangeRecord>;
  /** What is damaged or contradictory. Each completes "…, because ". */
  readonly doubts: ByKind<string | undefined>;
  /** The refusals for the records that a later release has written. */
  readonly later: ByKind<RefusedError>;
  /** The highest generation in any of them. */
  readonly generation: number;
  /** What `recover clean` has removed. */
  readonly removals?: readonly Removal[];
}

export const NO_RECORDS: Records = { places: [], found: {}, rivals: {}, doubts: {}, later: {}, generation: 0 };

const fileOf = (kind: ChangeKind): string => `${kind}.json`;

export async function readRecords(places: readonly RecordPlace[]): Promise<Records> {
  const answers = await Promise.all(places.map(async (place) => ({ place, files: await resultOrError(place.read()) })));
  const read = answers.flatMap(({ place, files }) => (files instanceof InspectorError ? [] : [{ place, files }]));
  const kinds = CHANGE_KINDS.map((kind) => ({ kind, ...judgeCopies(kind, read) }));
  const byKind = <T>(pick: (each: (typeof kinds)[number]) => T | null | undefined) =>
    Object.fromEntries(kinds.flatMap((each) => (pick(each) == null ? [] : [[each.kind, pick(each)]]))) as ByKind<T>;
  const doubts = { ...byKind(({ doubt }) => doubt) };
  const [first] = answers;
  if (read.length === 0 && first?.files instanceof InspectorError && first.place.isPrivate !== true)
    doubts.recovery = `its record cannot be read (${first.place.name}: ${first.files.message})`;
  return {
    places,
    found: byKind(({ record }) => record),
    rivals: byKind(({ rival }) => rival),
    doubts,
    later: byKind(({ later }) => later),
    generation: Math.max(...kinds.map(({ generation }) => generation)),
    removals: read.flatMap(({ files }) => parseRemovals(files.get(REMOVALS_FILE))),
  };
}

function judgeCopies(kind: ChangeKind, read: readonly { place: RecordPlace; files: ReadonlyMap<string, string> }[]) {
  const stored = read.flatMap(({ place, files }) => {
    const text = files.get(fileOf(kind));
    const mayBeOld = kind === 'recovery' && place.isShared === true;
    const value = text === undefined ? (mayBeOld ? fromSeparateFiles(files) : undefined) : checkDigest(text);
    return value === undefined ? [] : [{ place, value }];
  });
  const copies = fromFormat1(stored).flatMap((value) => CHANGE_RECORD.safeParse(value).data ?? []);
  const { record, rival } = chooseRecord(copies.filter((copy) => copy.kind === kind));
  const later = findLaterFormat(kind, stored);
  const describeDoubt = (): string | null => {
    if (later !== undefined) return later.reason;
    // One sound copy makes up for the others.
    if (record === null)
      return stored.length > 0 ? `its record is damaged (${showList(stored.map(({ place }) => place.name))})` : null;
    if (rival === null || !(rival.isOpen || record.isOpen)) return null;
    const [first, second] = [record, rival].map(({ operators }) => printable(showList(operators)));
    return `the hosts record two that know nothing of each other, by ${first} and by ${second}`;
  };
  const generation = Math.max(0, ...copies.map((copy) => copy.generation));
  return { record, rival, later, doubt: describeDoubt(), generation };
}

function findLaterFormat(kind: ChangeKind, stored: readonly { place: RecordPlace; value: unknown }[]) {
  const formatOf = (value: unknown): number => (isRecord(value) ? Number(value['format']) : 0);
  const later = stored.filter(({ value }) => formatOf(value) > RECORD_FORMAT);
  if (later[0] === undefined) return undefined;
  const files = later.map(({ place }) => place.locate?.(fileOf(kind)) ?? `${fileOf(kind)} in ${place.name}`);
  return new RefusedError(
    'journal-newer',
    `the record ${fileOf(kind)} has format ${formatOf(later[0].value)}, and this version reads formats up to ${RECORD_FORMAT}`,
    `Use the release that has written it. If its change is finished, you can instead remove ${showList([...new Set(files)])}`,
  );
}

/** @throws {RefusedError} `journal-newer`. Such a record may be of an unfinished change, and is never overwritten. */
export function refuseLaterFormat({ later }: Records, kind: ChangeKind): void {
  if (later[kind] !== undefined) throw later[kind];
}

function presentHosts({ places }: Records): KnownHost[] {
  return places.flatMap((place) => place.knownAs?.() ?? []);
}

/** The present names of the hosts that a record knows by other ones. */
export function renamedSince({ hosts }: Pick<ChangeRecord, 'hosts'>, records: Records): Map<string, string> {
  return findRenamedHosts(hosts, presentHosts(records));
}

/** The hosts that are named now, and those of the record that is continued. */
export function listKnownHosts(records: Records, { hosts }: Pick<ChangeRecord, 'hosts'> = { hosts: [] }): KnownHost[] {
  const renamed = renamedSince({ hosts }, records);
  const earlier = hosts.map(({ name, machine }) => ({ name: renamed.get(name) ?? name, machine }));
  const all = [...earlier, ...presentHosts(records).filter(({ machine }) => machine !== null)];
  return [...new Map(all.map((host) => [host.name, host])).values()];
}

/** The first field is the digest of the text that follows it. */
function formatRecord(record: ChangeRecord): string {
  const rest = JSON.stringify(record).slice(1);
  return `{"sha256":"${crypto.hash('sha256', rest)}",${rest}`;
}

/** Returns the value in a text, or null if that is damaged. */
function checkDigest(text: string): unknown {
  const [field, digest] = /^\{"sha256":"([^"]*)",/.exec(text) ?? [];
  if (field !== undefined && crypto.hash('sha256', text.slice(field.length)) !== digest) return null;
  return tryParseJson(text) ?? null;
}

/** Keeps the record of this command up to date in every place that can be written. */
export class RecordWriter {
  /** The places that have failed. A host that is gone would delay every step. */
  private readonly failed = new Set<RecordPlace>();
  private last: Promise<void> = Promise.resolve();
  private waiting: Promise<void> | null = null;

  /** @param current Is called just before each write. */
  constructor(
    readonly places: readonly RecordPlace[],
    private readonly current: () => ChangeRecord,
    private readonly warn: (text: string) => void,
  ) {}

  /** Writes take turns, so that an old state never wins. Steps that begin together share one. */
  write(): Promise<void> {
    const start = async (): Promise<void> => {
      await new Promise(setImmediate);
      this.waiting = null;
      await this.writeNow();
    };
    return (this.waiting ??= this.last = this.last.then(start, start));
  }

  /** Tries the places again that have failed, because a host may be back from a reboot. */
  retryAll(): void {
    this.failed.clear();
  }

  private async writeNow(): Promise<void> {
    const record = this.current();
    const { places } = this;
    const usable = places.filter((place) => !this.failed.has(place));
    const text = formatRecord(record);
    const ends = await Promise.all(usable.map((place) => resultOrError(place.write(fileOf(record.kind), text))));
    const overtaken = ends.find((end) => end instanceof OvertakenError);
    if (overtaken !== undefined) throw overtaken;
    for (const [at, place] of usable.entries()) if (ends[at] instanceof InspectorError) this.failed.add(place);
    const [place] = usable;
    if (place === undefined || place.isPrivate === true || this.failed.size < places.length) return;
    this.warn(
      `This change cannot be recorded for other operators (${place.name}: ${ends[0]?.message}). ` +
        'It goes on, and can be continued from this directory.',
    );
  }
}
