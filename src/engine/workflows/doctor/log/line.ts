// Takes one line of a log apart: what journald, Docker or kubectl have put around it, and its own time and level.
import { stripVTControlCharacters } from 'node:util';
import { isRecord, tryParseJson } from '../../../model/is-record.ts';
import { type Clock, fromEpochSeconds, FULL_TIME, type LogTime } from './times.ts';

export type Level = 'info' | 'warn' | 'error' | 'fatal';

export interface Line {
  /** What the program has written. */
  readonly text: string;
  /** The host, pod or container that its prefix names. */
  readonly source: string | null;
  /** The program that its prefix names. */
  readonly program: string | null;
  /** The time of its prefix. */
  readonly outerTime: LogTime | null;
  readonly ownTime: LogTime | null;
  readonly level: Level | null;
  /** Whether it has the time or the level with which a logger begins each record. */
  readonly isHead: boolean;
}

type Envelope = Pick<Line, 'text' | 'source' | 'program' | 'outerTime'>;

const NAME = String.raw`[\w.-]+`;
const YEARLESS = String.raw`(\p{L}{3,5}\.?|\d\d?月) +(\d\d?) (\d\d:\d\d:\d\d(?:\.\d+)?)`;
const SYSLOG = new RegExp(
  String.raw`^\s*(?:${YEARLESS}|(${FULL_TIME})) (${NAME}) ([\w./@()-]+?)(?:\[\d+\])?:(?: |$)`,
  'u',
);
/** What is left of that when the time and the host have been cut off. */
const BARE_PROGRAM = /^\s*([a-z][\w-]*)\[\d+\]: /;
/** kubectl --prefix, docker compose, and a name or a file before a time, as from stern, pdsh or grep. */
const NAMED = new RegExp(
  String.raw`^(?:\[pod/(${NAME})/${NAME}\] ?|(?![CEWNID] \|)([\w.@-]+) +\|(?: |$)|` +
    String.raw`(?=[a-z/][\w/]*[\d.-])([\w./-]+)(?::\s*| +(?:[a-z-]+:? +)?)(?=${FULL_TIME}|\{"))`,
);
/** A container runtime's file, and the option --timestamps. Both write nanoseconds. */
const STAMPED = new RegExp(
  String.raw`^(?=\S{19}\.\d{9}|\S+ (?:std|\s*\{|\s*\d{4}\D))(${FULL_TIME}) (?:std(?:out|err) [FP] ?)?`,
);
const IN_JSON = /^\{.*"(?:MESSAGE|log)" ?:/;

const OWN_TIME = new RegExp(String.raw`^\s*(?:time="|raft|\[|[A-Z]+: )?(${FULL_TIME})`);
const KLOG = /^\s*([IWEF])(\d\d)(\d\d) (\d\d:\d\d:\d\d\.\d+) /;
/** The scripts in Bitnami's images write no date. */
const TIME_OF_DAY = /^\s*[a-z]+ \d\d:\d\d:\d\d\./;
const JSON_TIME = new RegExp(String.raw`"(?:ts|time|@?timestamp)": ?(?:"(${FULL_TIME})|([\d.]+))`);
const JSON_LEVEL = /"@?level": ?"(\w+)"/;
const LEVEL =
  /\b(?:([CEWNID]) \| |level=(\w+)|(FATAL|PANIC|CRITICAL|ERR(?:OR)?|WARN(?:ING)?|INFO|DEBUG|TRACE)\b)|\t([a-z]{4,5})\t/;
const LEADING_LEVEL =
  /^\s*(?:[CEWNID] \| |\[(?:ERR|WARN|INFO|DEBUG|TRACE)\w*\]|(?:ERROR|WARNING|INFO|CRITICAL):|level=|(?:FATA|ERRO|WARN|INFO)\[)/;
/** How a Go program crashes, and how a server or a client says why it gives up. */
const LAST_WORDS =
  /^\s*(?:panic: |fatal error: |unexpected fault address|FATA\[|==> (?:Error|[Ff]ailed|CRITICAL))|^Error[ :]/;
const LEVEL_WITHIN = 60;

const LEVELS: Readonly<Record<string, Level>> = { f: 'fatal', p: 'fatal', c: 'fatal', e: 'error', w: 'warn' };
const toLevel = (word: string): Level => LEVELS[word.charAt(0).toLowerCase()] ?? 'info';

const ODD_CHARACTER = /[^\t -~]/;
const ENTITIES: Readonly<Record<string, string>> = {
  '&gt;': '>',
  '&lt;': '<',
  '&quot;': '"',
  '&#34;': '"',
  '&#39;': "'",
  '&nbsp;': ' ',
};

/** Removes colours, and replaces the spaces and entities that web pages and chat programs put into a text. */
export function cleanLine(pasted: string): string {
  const raw = pasted.includes('&') ? pasted.replaceAll(/&#?\w+;/g, (entity) => ENTITIES[entity] ?? entity) : pasted;
  if (!ODD_CHARACTER.test(raw)) return raw;
  return stripVTControlCharacters(raw)
    .replaceAll(/[\u00a0\u2000-\u200a\u202f\u3000]/g, ' ')
    .replaceAll(/[\u200b\ufeff\r]/g, '')
    .replaceAll(/[“”]/g, '"');
}

/** The prompt of a shell, and what remains of a prefix from which the host was removed. */
const PROMPT = /^(?:\$ |\[?[\w.-]+@[\w.-]+[: ][^$#]{0,60}[$#] )/;
const BARE_TIME = new RegExp(String.raw`^\s*${YEARLESS} `, 'u');

/** Whether a line has a prefix or a time, so that it is not the rest of the line before it. */
export function beginsLine(text: string, before = ''): boolean {
  // In a journal every line has a prefix.
  if (SYSLOG.test(before)) return SYSLOG.test(text) || text.startsWith('-- ');
  if (PROMPT.test(text)) return true;
  if (before.startsWith('==> ') && LEADING_LEVEL.test(text)) return true;
  if (text.startsWith('> ') && before.startsWith('> ')) return true;
  if ([LEADING_LEVEL, BARE_PROGRAM, BARE_TIME].some((form) => form.test(before) && form.test(text))) return true;
  return /^\s*\{"/.test(text) || [OWN_TIME, SYSLOG, KLOG, NAMED, TIME_OF_DAY].some((form) => form.test(text));
}

export function parseLine(whole: string, clock: Clock): Line {
  const { text, source, program, outerTime } = openEnvelope(whole, clock);
  const [ownTime, level, isHead] = parseHead(text, clock);
  return { text, source, program, outerTime, ownTime, level, isHead };
}

function openEnvelope(pasted: string, clock: Clock): Envelope {
  const whole = pasted.startsWith('> ') ? pasted.slice(2) : pasted;
  if (whole.startsWith('{')) return openJson(whole, clock);
  const named = OWN_TIME.test(whole) ? null : NAMED.exec(whole);
  const source = named?.[1] ?? named?.[2] ?? named?.[3] ?? null;
  const text = named === null ? whole : whole.slice(named[0].length);
  const bare = BARE_PROGRAM.exec(text);
  if (bare !== null) return { text: text.slice(bare[0].length), source, program: bare[1] ?? null, outerTime: null };
  const syslog = SYSLOG.exec(text);
  // A logger's own time and level look like a time and a host.
  if (syslog !== null && (syslog[4] === undefined || !LEVEL.test(`${syslog[5]} ${syslog[6]}`)))
    return openSyslog(syslog, text, source, clock);
  const stamped = STAMPED.exec(text);
  if (stamped === null) return { text, source, program: null, outerTime: null };
  return { text: text.slice(stamped[0].length), source, program: null, outerTime: clock.parseFull(stamped[1] ?? '') };
}

/** Takes a line out of the prefix that `SYSLOG` has matched. */
function openSyslog(syslog: RegExpExecArray, text: string, source: string | null, clock: Clock): Envelope {
  const [prefix, month = '', day = '', time = '', full, host = null, program = null] = syslog;
  const outerTime = full === undefined ? clock.parseYearless(month, day, time) : clock.parseFull(full);
  // rsyslog writes a tab as #011.
  return { text: text.slice(prefix.length).replace(/^#011/, '\t'), source: source ?? host, program, outerTime };
}

/** Takes a line out of the JSON of journald or Docker. */
function openJson(whole: string, clock: Clock): Envelope {
  const record = !whole.startsWith('{"level"') && IN_JSON.test(whole) ? tryParseJson(whole) : null;
  const inner = isRecord(record) ? (record['MESSAGE'] ?? record['log']) : null;
  // journald writes a message with control characters as a list of bytes.
  const text = Array.isArray(inner) ? Buffer.from(inner).toString() : inner;
  if (!isRecord(record) || typeof text !== 'string')
    return { text: whole, source: null, program: null, outerTime: null };
  const field = (name: string): string | null => (typeof record[name] === 'string' ? record[name] : null);
  const time = OWN_TIME.exec(field('time') ?? '')?.[1];
  return {
    text: cleanLine(text.trimEnd().replaceAll('\n', ' ')),
    source: field('_HOSTNAME'),
    program: field('SYSLOG_IDENTIFIER'),
    outerTime:
      time === undefined ? fromEpochSeconds(Number(field('__REALTIME_TIMESTAMP')) / 1e6) : clock.parseFull(time),
  };
}

function parseHead(text: string, clock: Clock): [time: LogTime | null, level: Level | null, isHead: boolean] {
  if (/^\s*\{"/.test(text)) {
    const [, full, seconds] = JSON_TIME.exec(text) ?? [];
    const level = JSON_LEVEL.exec(text)?.[1];
    const time = full === undefined ? fromEpochSeconds(Number(seconds)) : clock.parseFull(full);
    return [time, level === undefined ? null : toLevel(level), time !== null || level !== undefined];
  }
  const full = OWN_TIME.exec(text)?.[1];
  if (full !== undefined) return [clock.parseFull(full), findLevel(text), true];
  const [klog, letter = '', month = '', day = '', time = ''] = KLOG.exec(text) ?? [];
  if (klog !== undefined) return [clock.parseYearless(month, day, time), toLevel(letter), true];
  if (LAST_WORDS.test(text)) return [null, 'fatal', false];
  return LEADING_LEVEL.test(text) || TIME_OF_DAY.test(text) ? [null, findLevel(text), true] : [null, null, false];
}

function findLevel(text: string): Level | null {
  const found = LEVEL.exec(text.slice(0, LEVEL_WITHIN));
  return found === null ? null : toLevel(found[1] ?? found[2] ?? found[3] ?? found[4] ?? '');
}
