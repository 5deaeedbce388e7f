// Turns lines as people paste them into records, each with its member, time and level.
import { beginsLine, cleanLine, type Level, type Line, parseLine } from './line.ts';
import { Clock, type LogTime } from './times.ts';

/** Where a record stands in the timeline. */
export interface Moment {
  /** Its own time, or else that of the record before it. 0 if no record has one. */
  readonly ms: number;
  /** Decides between equal times. */
  readonly order: number;
  readonly time: LogTime | null;
}

export interface LogRecord extends Moment {
  /** A name from the log, or the number of the part in which logs without names follow each other. */
  readonly source: string | number;
  readonly program: string | null;
  readonly level: Level | null;
  /** Its first line in the input. */
  readonly lineNumber: number;
  /** Its lines, without their prefixes. */
  text: string;
}

export const compareMoments = (a: Moment, b: Moment): number => a.ms - b.ms || a.order - b.order;

/** The first lines show the width at which a log was wrapped, and whether the newest line comes first. */
const SURVEY_LINES = 500;
const WRAP_WIDTHS = { least: 50, most: 300 };
/** Two lines that begin with this many equal characters are two records. */
const SAME_START = 12;
const MAX_RECORD_LINES = 40;
const MAX_RECORD_LENGTH = 32_768;
const MAX_SOURCES = 64;
/** With more parts than this, the input is not the logs of a cluster in a row. It is one log out of order. */
export const MAX_PARTS = 12;
/** The threads of a server, and loggers that round their times, disturb the order by less than this. */
const JITTER_MS = 2000;

/** What `tail` and `head` print before each file. */
const FILE_HEADER = /^==> (\S+) <==$/;
/** How `less`, `nano` and `systemctl status` mark a line that they have cut. */
const CUT = /(?:(?<!<[^<>]{0,200}|[-=])>|\$|…)$|\w\.\.\.\w.{0,30}$/;
const BANNER = /^==> (?:Starting|Loaded|\w+ server configuration)/;
/** A banner that ends without announcing log data comes after the first records of its start, as that of OpenBao does. */
const LATE_BANNER_END = /^==> \w+ server started!$/;

const CONTINUES = /^(?:\s|[|*}\])]|URL: |Code: |Namespace: |goroutine \d|\[signal |Traceback |Caused by)/;
const HAS_STACK = /^\s*(?:panic: |fatal error: |unexpected fault address)/;
/** A Python traceback ends with its exception, which is not indented. */
const IN_TRACEBACK = /(?:^|\n)Traceback [^\n]*(?:\n\s[^\n]*)+$/;
/** How a line begins if its time was cut off. After a colon, the same words continue a chain of errors. */
const PACKAGE = /^[a-z][\w/]*: \S/;
const FIRST_WORD = /^[A-Za-z]{4,20} /;
const MAX_FIRST_WORDS = 64;
const BEGINS_RECORD = /^(?:==> |\S+\.service: |Start(?:ing|ed) |Stopp(?:ing|ed) )/;

interface Numbered {
  text: string;
  readonly lineNumber: number;
}

interface Stream {
  readonly name: string | null;
  part: number;
  last: LogTime | null;
  pending: LogRecord | null;
  pendingLines: number;
  /** With the newest line first, the further lines of a record come before its head. */
  readonly held: [Line, number][];
  /** A banner has no time, so only the next record that has one shows to which part it belongs. */
  readonly banner: LogRecord[];
}

/**
 * Passes on the records of a log in the order of the input. It holds no more than the first lines and one record for
 * each member.
 */
export class RecordReader {
  lines = 0;
  /** The lines whose end a pager has cut off. */
  cutLines = 0;
  private survey: Numbered[] | null = [];
  private width = Infinity;
  private direction: 1 | -1 = 1;
  private usesYearlessTimes = true;
  private readonly clock = new Clock();
  private readonly streams = new Map<string | null, Stream>();
  private stream: Stream | null = null;
  private file: string | null = null;
  private readonly unwrapper = new Unwrapper((line) => this.addWhole(line));

  constructor(
    private readonly onRecord: (record: LogRecord) => void,
    private readonly mayBeWrapped: boolean,
  ) {}

  add(raw: string): void {
    this.lines += 1;
    const line = { text: cleanLine(raw), lineNumber: this.lines };
    if (this.survey === null) this.addPiece(line);
    else if (this.survey.push(line) === SURVEY_LINES) this.endSurvey();
  }

  end(): void {
    this.endSurvey();
    this.unwrapper.end();
    for (const stream of this.streams.values()) {
      this.releaseHeld(stream);
      this.flush(stream);
      this.releaseBanner(stream, {});
    }
  }

  private endSurvey(): void {
    const lines = this.survey;
    if (lines === null) return;
    this.survey = null;
    const longest = Math.max(...lines.map(({ text }) => text.length));
    const afterLongest = lines.filter((_, at) => lines[at - 1]?.text.length === longest);
    // Every log has a longest line, which may well be followed by an error of its own.
    const isChance = afterLongest.length === 1 && afterLongest[0]?.text.startsWith('Error') === true;
    const isWidth = longest >= WRAP_WIDTHS.least && longest <= WRAP_WIDTHS.most;
    if (this.mayBeWrapped && isWidth && !isChance) this.width = longest;
    const wholes: string[] = [];
    const unwrapper = new Unwrapper(({ text }) => wholes.push(text));
    for (const line of lines) unwrapper.add({ ...line }, this.width);
    unwrapper.end();
    // A journal gives no year, and the server's own times may.
    for (const text of wholes) if (parseLine(text, this.clock).ownTime !== null) break;
    this.clock.forgetGuesses();
    const parsed = wholes.map((text) => parseLine(text, this.clock));
    // klog writes local times without their zone, which do not fit between the other times of a log.
    this.usesYearlessTimes = parsed.every(({ ownTime }) => ownTime === null || ownTime.form === 'yearless');
    const steps = countSteps(parsed, (line) => line.outerTime) || countSteps(parsed, (line) => this.ownTime(line));
    this.direction = steps < 0 ? -1 : 1;
    for (const line of lines) this.addPiece(line);
  }

  private addPiece(line: Numbered): void {
    const { length } = line.text;
    if (length > this.width) this.width = Infinity;
    if (length >= this.width - 1 && CUT.test(line.text) && beginsLine(line.text)) this.cutLines += 1;
    this.unwrapper.add(line, this.width);
  }

  private addWhole({ text, lineNumber }: Numbered): void {
    const header = text.startsWith('==> ') ? FILE_HEADER.exec(text) : null;
    if (header !== null) {
      this.file = header[1] ?? null;
      this.stream = null;
      return;
    }
    const line = parseLine(text, this.clock);
    if (line.text.trim() === '') return;
    const isOfPrevious = line.source === null && !line.isHead;
    const stream = (isOfPrevious ? this.stream : null) ?? this.streamOf(line.source ?? this.file);
    this.stream = stream;
    if (this.direction > 0) this.group(stream, line, lineNumber);
    else if (stream.held.push([line, lineNumber]) > 10 * MAX_RECORD_LINES || line.isHead) this.releaseHeld(stream);
  }

  private streamOf(wanted: string | null): Stream {
    const name = this.streams.size < MAX_SOURCES || this.streams.has(wanted) ? wanted : null;
    let stream = this.streams.get(name);
    if (stream === undefined) {
      stream = { name, part: 1, last: null, pending: null, pendingLines: 0, held: [], banner: [] };
      this.streams.set(name, stream);
    }
    return stream;
  }

  private releaseHeld(stream: Stream): void {
    for (const [line, lineNumber] of stream.held.splice(0).reverse()) this.group(stream, line, lineNumber);
    if (this.direction < 0) this.flush(stream);
  }

  private group(stream: Stream, line: Line, lineNumber: number): void {
    const { pending } = stream;
    const hasRoom = stream.pendingLines < MAX_RECORD_LINES && (pending?.text.length ?? 0) < MAX_RECORD_LENGTH;
    if (pending !== null && hasRoom && continues(pending, line)) {
      pending.text += `\n${line.text}`;
      stream.pendingLines += 1;
      return;
    }
    this.flush(stream);
    const time = line.outerTime ?? this.ownTime(line);
    if (time !== null) {
      const { part } = stream;
      this.advance(stream, time, line.isHead);
      this.releaseBanner(stream, stream.part === part ? {} : { source: stream.part, ms: time.ms });
    }
    stream.pendingLines = 1;
    stream.pending = {
      ms: (this.direction < 0 && !line.isHead ? (time ?? stream.last) : stream.last)?.ms ?? 0,
      order: lineNumber * this.direction,
      time,
      source: stream.name ?? stream.part,
      program: line.program,
      level: line.level,
      lineNumber,
      text: line.text,
    };
  }

  /** A small step back keeps the order of the input. After a large one, the log of another member has begun. */
  private advance(stream: Stream, time: LogTime, isHead: boolean): void {
    // Held lines are replayed against the direction of the input.
    if (this.direction < 0 && !isHead) return;
    const stepMs = stream.last === null ? 0 : (time.ms - stream.last.ms) * this.direction;
    if (stepMs < -JITTER_MS) stream.part = Math.min(stream.part + 1, MAX_PARTS + 1);
    if (stepMs >= 0 || stepMs < -JITTER_MS) stream.last = time;
  }

  private ownTime({ ownTime }: Line): LogTime | null {
    return this.usesYearlessTimes || ownTime?.form !== 'yearless' ? ownTime : null;
  }

  private flush(stream: Stream): void {
    const { pending, banner } = stream;
    stream.pending = null;
    if (pending === null) return;
    const mayBeginPart = stream.name === null && this.direction > 0 && pending.time === null;
    if (!mayBeginPart || (banner.length === 0 && !BANNER.test(pending.text))) this.onRecord(pending);
    else if (banner.push(pending) > MAX_RECORD_LINES || LATE_BANNER_END.test(pending.text))
      this.releaseBanner(stream, {});
  }

  private releaseBanner({ banner }: Stream, place: Partial<Pick<LogRecord, 'source' | 'ms'>>): void {
    if (banner.length > 0) for (const record of banner.splice(0)) this.onRecord({ ...record, ...place });
  }
}

/** Joins the pieces of each line that a terminal or a mail program has wrapped. */
class Unwrapper {
  private whole: Numbered | null = null;
  private lastPiece = '';
  /** The first words of the lines that have no prefix. A piece that begins with one of them is such a line too. */
  private readonly firstWords = new Set<string>();

  constructor(private readonly onLine: (line: Numbered) => void) {}

  add(piece: Numbered, width: number): void {
    const { whole, lastPiece } = this;
    this.lastPiece = piece.text;
    if (
      whole !== null &&
      whole.text.length < MAX_RECORD_LENGTH &&
      isWrapped(whole.text, lastPiece, piece.text, width) &&
      (beginsLine(whole.text) || !this.firstWords.has(FIRST_WORD.exec(piece.text)?.[0] ?? ''))
    ) {
      whole.text += lastPiece.length >= width - 1 || lastPiece.endsWith(' ') ? piece.text : ` ${piece.text}`;
      return;
    }
    this.end();
    this.whole = piece;
    const word = width === Infinity ? undefined : FIRST_WORD.exec(piece.text)?.[0];
    if (word !== undefined && this.firstWords.size < MAX_FIRST_WORDS) this.firstWords.add(word);
  }

  end(): void {
    if (this.whole !== null) this.onLine(this.whole);
    this.whole = null;
  }
}

/** A line was wrapped if the next word would not have fitted. */
function isWrapped(whole: string, before: string, after: string, width: number): boolean {
  if (width === Infinity || before === '' || after === '') return false;
  const word = /^\s*\S*/.exec(after)?.[0] ?? '';
  if (before.length + word.length < width) return false;
  const isWholeJson = whole.startsWith('{"') && before.endsWith('"}') && !/^[,}\]"\\]/.test(after);
  if (isWholeJson || after.startsWith(whole.slice(0, SAME_START))) return false;
  if (PACKAGE.test(whole) && PACKAGE.test(after) && !/: ?$/.test(before)) return false;
  return !beginsLine(after, whole) && !BEGINS_RECORD.test(after) && !HAS_STACK.test(after);
}

function continues({ text, program }: LogRecord, line: Line): boolean {
  if (line.isHead || (line.program !== null && line.program !== program)) return false;
  if (BEGINS_RECORD.test(line.text)) return false;
  if (HAS_STACK.test(text)) return true;
  if (line.level === 'fatal') return false;
  return CONTINUES.test(line.text) || /[:=,] *$/.test(text.slice(-8)) || isOpen(text) || IN_TRACEBACK.test(text);
}

/** Whether a text ends within JSON or within a quoted value. */
function isOpen(text: string): boolean {
  if (text.startsWith('{"')) return !text.trimEnd().endsWith('}') && !text.includes('\n');
  return text.includes('="') && (text.match(/(?<!\\)"/g)?.length ?? 0) % 2 === 1;
}

/** By how many the steps forward in time outnumber those backward. */
function countSteps(lines: readonly Line[], timeOf: (line: Line) => LogTime | null): number {
  const last = new Map<string | null, number>();
  let steps = 0;
  for (const line of lines) {
    const ms = timeOf(line)?.ms;
    if (ms === undefined) continue;
    steps += Math.sign(ms - (last.get(line.source) ?? ms));
    last.set(line.source, ms);
  }
  return steps;
}
