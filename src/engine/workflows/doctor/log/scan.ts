// Reads a log into its timeline: the conditions of each member, and the errors that nothing explains.
import { showLogText, withoutFraming } from '../../../sites/services/server-log.ts';
import type { KnownMessage } from '../../../model/troubles.ts';
import { compareErrors, Digest, SEVERITY } from './digest.ts';
import { rankConditions } from './rank.ts';
import { compareMoments, type LogRecord, RecordReader } from './records.ts';
import { replay } from './timeline.ts';
import { formatTime } from './times.ts';
import type { Vocabulary } from './vocabulary.ts';

export { isAboutTls, REPEATS } from './timeline.ts';

const SHOWN_ERRORS = 5;
const MAX_QUOTE = 600;
const MAX_RECORD = 2000;
const MAX_NAMED_MEMBERS = 64;

/** Go prints a request that it cannot apply as its bytes, which say nothing to a reader and may be a client's data. */
const BYTES = /(?:0x[\da-f]{1,2}, ){8,}(?:0x[\da-f]{1,2})?/g;

/** A record of a log, as it is quoted. */
export interface Quote {
  /** Its first line in the input. */
  readonly lineNumber: number;
  /** The record on one line, without secrets. A long one lacks its middle. */
  readonly line: string;
  /** In the form of ISO 8601. Null if the record has none. */
  readonly time: string | null;
  /** How often the log has it. */
  readonly count: number;
  /** The host, pod or file that has logged it. Null if the log has one member and does not name it. */
  readonly member: string | null;
}

/** An error that no known message explains. */
export interface LoggedError extends Quote {
  /** Whether the server has ended with it. */
  readonly isFatal: boolean;
}

/** A known message of one member about one peer, and the last record that has it. */
export interface Sighting extends Quote {
  readonly message: KnownMessage;
  /** More of the record than `line`, for the readings. */
  readonly record: string;
  /** Those of the message, without any that the rest of the log rules out. */
  readonly causes: KnownMessage['causes'];
  /** The id or the address of the other member that the record is about. */
  readonly peer: string | null;
  /** Whether a later event has closed its condition, or it was not repeated as a lasting fault would repeat it. */
  readonly isPast: boolean;
  /** Whether the program has ended with it. */
  readonly isFatal: boolean;
  /** When its condition was opened. If that is past, the first time that the log has it. */
  readonly since: string | null;
  /** The time of an event that shows its condition to be over. */
  readonly overBy: string | null;
}

export interface Timeline {
  /** The most telling comes first, and those that are past come last. */
  readonly sightings: readonly Sighting[];
  /** The most severe of the last errors that no known message explains, the newest first. */
  readonly errors: readonly LoggedError[];
  /** For each member, the texts that it has logged and that a reading asks for. */
  readonly clues: ReadonlyMap<string | null, readonly string[]>;
  /** For each member, the last line without a known message that is not from systemd. */
  readonly lastLines: readonly Quote[];
  /** Whether the log of a member ends during a shutdown that was asked for. */
  readonly endsWithStop: boolean;
  readonly lines: number;
  /** The lines whose end a pager has cut off. */
  readonly cutLines: number;
}

export interface ScanOptions {
  readonly onRecord?: (record: LogRecord) => void;
  /** Set if it is read where one server has written it, whatever its times and the lengths of its lines suggest. */
  readonly isOneServer?: boolean;
}

/** Takes the lines of a log of any size, in bounded memory. */
export class LogScan {
  private readonly digest: Digest;
  private readonly reader: RecordReader;
  private readonly names = new Set<string>();

  constructor(
    private readonly vocabulary: Vocabulary,
    { onRecord, isOneServer = false }: ScanOptions = {},
  ) {
    this.digest = new Digest(vocabulary);
    const naming = vocabulary.products.flatMap(({ member }) => member ?? []);
    this.reader = new RecordReader((record) => {
      onRecord?.(record);
      this.digest.add(record, isOneServer ? 1 : this.sourceOf(record, naming));
    }, !isOneServer);
  }

  add(line: string): void {
    this.reader.add(line);
  }

  end(): Timeline {
    this.reader.end();
    const members = replay(this.digest.members);
    const sightings = rankConditions(members, this.vocabulary.messages).map(
      ({ member, series, message, causes, isOpen, since, closedAt }): Sighting => ({
        ...quote(series.last, series.count, member.name, partOf(message)),
        record: onOneLine(series.last.text, partOf(message), MAX_RECORD),
        message,
        causes,
        peer: series.peer,
        isPast: !isOpen,
        isFatal: series.isFatal,
        since: formatTime((isOpen ? since : series.first).time),
        overBy: formatTime(closedAt?.time ?? null),
      }),
    );
    const errors = members
      .flatMap((member) =>
        member.digests.flatMap((own) => [...own.errors.values()].map((each) => ({ ...each, member }))),
      )
      .filter(({ member, last }) => !member.isStoppingAt(last))
      // Every start has its warnings. They are shown only if the log says nothing else.
      .filter(
        ({ member, severity }) => severity > SEVERITY.warning || (member.workedAt === null && sightings.length === 0),
      )
      .sort(compareErrors)
      .slice(0, SHOWN_ERRORS)
      .sort((a, b) => compareMoments(b.last, a.last))
      .map(({ last, count, member, severity }) => ({
        ...quote(last, count, member.name),
        isFatal: severity === SEVERITY.fatal,
      }));
    const clues = new Map(members.map(({ name, digests }) => [name, digests.flatMap((own) => [...own.clues])]));
    const lastLines = members.flatMap(({ name, digests }) => {
      const last = digests
        .flatMap(({ lastOwn }) => lastOwn ?? [])
        .sort(compareMoments)
        .at(-1);
      return last === undefined ? [] : [quote(last, 1, name)];
    });
    const endsWithStop = members.some((member) => member.isStoppingAt(member.last));
    const { lines, cutLines } = this.reader;
    return { sightings, errors, clues, lastLines, endsWithStop, lines, cutLines };
  }

  private sourceOf({ source, text }: LogRecord, naming: readonly RegExp[]): string | number {
    if (typeof source === 'string') return source;
    for (const pattern of naming) {
      const name = pattern.exec(text)?.[1];
      if (name === undefined || (this.names.size >= MAX_NAMED_MEMBERS && !this.names.has(name))) continue;
      this.names.add(name);
      return name;
    }
    return source;
  }
}

type Part = 'whole' | 'first line';

function partOf({ note }: KnownMessage): Part {
  return note === undefined ? 'whole' : 'first line';
}

export function quote(
  { text, lineNumber, time }: LogRecord,
  count: number,
  member: string | null,
  part: Part = 'whole',
): Quote {
  return { lineNumber, line: onOneLine(text, part, MAX_QUOTE), time: formatTime(time), count, member };
}

function onOneLine(text: string, part: Part, maxLength: number): string {
  // A stack says where a program has crashed, and not why.
  const [said = ''] = text.trim().split(part === 'whole' ? /\n\s*goroutine \d/ : '\n', 1);
  const plain = (said.startsWith('{') ? withoutFraming(said) : said).replaceAll(BYTES, '…');
  return showLogText(plain.replaceAll(/\n[\s|]*/g, ' ').replaceAll(/: {2,}/g, ': '), maxLength);
}
