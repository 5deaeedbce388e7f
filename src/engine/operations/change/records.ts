// Reads and writes the records of changes. A record only informs: whatever goes wrong with it is reported, and stops nothing.
import crypto from 'node:crypto';
import { chooseRecord, findRenamedHosts } from '../../cluster/changes.ts';
import { InspectorError } from '../../errors.ts';
import { resultOrError } from '../../live/failures.ts';
import { CHANGE_KINDS, CHANGE_RECORD, type ChangeKind, type ChangeRecord } from '../../model/change-record.ts';
import { printable } from '../../model/control-characters.ts';
import { tryParseJson } from '../../model/is-record.ts';
import { showList } from '../../model/measure-words.ts';
import type { RecordPlace } from '../../sites/transport.ts';
import { convertOldRecord } from './old-record.ts';

/** What the places of one cluster hold. */
export interface Records {
  readonly places: readonly RecordPlace[];
  readonly found: Readonly<Partial<Record<ChangeKind, ChangeRecord>>>;
  /** What is damaged or contradictory, by kind. Each completes "…, because ". */
  readonly doubts: Readonly<Partial<Record<ChangeKind, string | undefined>>>;
  /** The present names of the hosts that the record of a recovery knows by other ones. */
  readonly renamed: ReadonlyMap<string, string>;
}

export const NO_RECORDS: Records = { places: [], found: {}, doubts: {}, renamed: new Map() };

const fileOf = (kind: ChangeKind): string => `${kind}.json`;

export async function readRecords(places: readonly RecordPlace[]): Promise<Records> {
  const answers = await Promise.all(places.map(async (place) => ({ place, files: await resultOrError(place.read()) })));
  const read = answers.flatMap(({ place, files }) => (files instanceof InspectorError ? [] : [{ place, files }]));
  const found: Partial<Record<ChangeKind, ChangeRecord>> = {};
  const doubts: Partial<Record<ChangeKind, string>> = {};
  let renamed = new Map<string, string>();
  for (const kind of CHANGE_KINDS) {
    const copies = read.flatMap(({ place, files }) => {
      const text = files.get(fileOf(kind));
      const mayBeOld = kind === 'recovery' && place.isShared === true;
      const copy = text === undefined ? (mayBeOld ? convertOldRecord(files) : undefined) : parseRecord(kind, text);
      return copy === undefined ? [] : [{ place, copy }];
    });
    const { record, rival } = chooseRecord(copies.flatMap(({ copy }) => copy ?? []));
    if (record !== null) found[kind] = record;
    const nameIn = (place: RecordPlace): string | undefined =>
      copies.find((each) => each.place === place && each.copy?.id === record?.id)?.copy?.host;
    if (kind === 'recovery')
      renamed = findRenamedHosts(places.map((place) => ({ now: place.host ?? place.name, before: nameIn(place) })));
    // One sound copy makes up for the others.
    if (record === null && copies.length > 0)
      doubts[kind] = `its record is damaged (${showList(copies.map(({ place }) => place.name))})`;
    if (rival !== null)
      doubts[kind] =
        `the hosts also record another one, by ${printable(rival.operators[0] ?? '')}, which is unfinished`;
  }
  const [first] = answers;
  if (read.length === 0 && first?.files instanceof InspectorError && first.place.isPrivate !== true)
    doubts.recovery = `its record cannot be read (${first.place.name}: ${first.files.message})`;
  return { places, found, doubts, renamed };
}

/** The first field is the digest of the text that follows it. */
function formatRecord(record: ChangeRecord): string {
  const rest = JSON.stringify(record).slice(1);
  return `{"sha256":"${crypto.hash('sha256', rest)}",${rest}`;
}

function parseRecord(kind: ChangeKind, text: string): ChangeRecord | null {
  const [field, digest] = /^\{"sha256":"([^"]*)",/.exec(text) ?? [];
  if (field !== undefined && crypto.hash('sha256', text.slice(field.length)) !== digest) return null;
  const record = CHANGE_RECORD.safeParse(tryParseJson(text)).data;
  return record?.kind === kind ? record : null;
}

/** Keeps the record of this command up to date in every place that can be written. */
export class RecordWriter {
  /** The places that have failed. A host that is gone would delay every step. */
  private readonly failed = new Set<RecordPlace>();
  private last: Promise<void> = Promise.resolve();
  private waiting: Promise<void> | null = null;

  /** @param current Is called just before each write. */
  constructor(
    private readonly records: Records,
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
    const { places } = this.records;
    const usable = places.filter((place) => !this.failed.has(place));
    const ends = await Promise.all(
      usable.map((place) =>
        resultOrError(place.write(fileOf(record.kind), formatRecord({ ...record, host: place.host }))),
      ),
    );
    for (const [at, place] of usable.entries()) if (ends[at] instanceof InspectorError) this.failed.add(place);
    const [place] = usable;
    if (place === undefined || place.isPrivate === true || this.failed.size < places.length) return;
    this.warn(
      `This change cannot be recorded for other operators (${place.name}: ${ends[0]?.message}). ` +
        'It goes on, and can be continued from this directory.',
    );
  }
}
