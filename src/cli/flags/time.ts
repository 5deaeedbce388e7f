// The value of `--before`: a time with its zone, or a distance from now.
import { Flags } from '@oclif/core';
import { UsageError } from '../../engine/errors.ts';
import { showList } from '../../engine/model/measure-words.ts';
import { parsePeriod } from '../../engine/model/retention-period.ts';
import { shellQuote } from '../../engine/model/shell-quote.ts';
import { orElse } from '../../engine/system/or-else.ts';
import { readWrittenTime, type WrittenTime } from './time-forms.ts';
import { offsetsOf } from './time-zones.ts';

const UNITS: readonly (readonly [RegExp, string])[] = [
  [/sec(?:ond)?s?/g, 's'],
  [/min(?:ute)?s?/g, 'min'],
  [/hours?/g, 'h'],
  [/days?/g, 'd'],
  [/weeks?/g, 'w'],
];
const DISTANCE = /^(\d.*?)\s+ago$/i;
const HALF_OF_DAY = /^[ap]m$/i;
const EXAMPLES = "Write the date, the time and the zone, such as 2026-03-14T09:30:00Z, or a distance: '90min ago'";

/** Its value is always absolute, so every command that repeats it means the same moment. */
export const timeFlag = Flags.custom<string>({
  helpValue: '<time>',
  async parse(text) {
    const time = resolveDistance(text, Date.now());
    parseTime(time);
    return time;
  },
});

/** `--until`, which is easily taken for `--before`. */
export const untilFlag = Flags.custom<number, { min: number }>({
  helpValue: '<index>',
  async parse(text, _context, { min }) {
    if (/^\d+$/.test(text) && Number(text) >= min) return Number(text);
    throw new UsageError(
      `"${text}" is not the index of an entry`,
      isTime(text)
        ? `For a time, use --before ${shellQuote(text)}`
        : `Give a whole number of at least ${min}. For a time, use --before`,
    );
  },
});

/** Turns `90min ago` into a time, to the second. Any other text stays as it is. */
export function resolveDistance(text: string, nowMs: number): string {
  const distance = /^(.*\S)\s+ago$/i.exec(text.trim())?.[1];
  if (distance === undefined) return text;
  const period = UNITS.reduce((rest, [word, unit]) => rest.replace(word, unit), distance.replaceAll(' ', ''));
  const atMs = nowMs - parsePeriod(period);
  if (atMs < 0) throw new UsageError(`"${text}" is before 1970`, 'Check the unit');
  return new Date(atMs).toISOString().replace(/\.\d+Z$/, 'Z');
}

/** Returns the milliseconds since 1970. The zone is required, because a guess could be hours off. @throws {UsageError} */
export function parseTime(text: string): number {
  const written = readWrittenTime(text);
  if (written === null) {
    const meant = orElse(() => resolveDistance(`${text} ago`, Date.now()), null);
    const hint = meant === null ? EXAMPLES : `Write '${text} ago', which is ${meant}`;
    throw new UsageError(`"${text}" is not a time with a zone`, hint);
  }
  const ms = written.exists ? Date.parse(`${written.local}${chooseOffset(text, written)}`) : Number.NaN;
  if (Number.isNaN(ms))
    throw new UsageError(`"${text}" is a time that does not exist`, 'Check the date, the weekday and the time');
  return ms;
}

function chooseOffset(text: string, { local, offset, zoneName }: WrittenTime): string {
  if (HALF_OF_DAY.test(zoneName ?? ''))
    throw new UsageError(`"${text}" has ${zoneName} in the place of a zone`, EXAMPLES);
  const named = zoneName === undefined ? [] : offsetsOf(zoneName);
  const [only, other] = named;
  if (offset !== undefined && (only === undefined || named.includes(offset))) return offset;
  if (offset === undefined && only !== undefined && other === undefined) return only;
  const write = (offsets: readonly string[]): string => {
    const times = offsets.map((each) => `${local}${each}`);
    return `Write ${showList(times, 'or')}`;
  };
  if (offset !== undefined) throw new UsageError(`"${text}" has two zones that differ`, write([offset, ...named]));
  if (only !== undefined)
    throw new UsageError(`"${text}" is ambiguous, because several zones are called ${zoneName}`, write(named));
  if (zoneName !== undefined)
    throw new UsageError(`"${text}" has a zone that is not known`, `Write its offset, as in ${local}+01:00`);
  // `03:21:00 GMT+0100 (...)`, whatever the locale.
  const own = new Date(local).toTimeString().replace(/^.*?GMT(...)(..).*/, '$1:$2');
  const otherwise =
    own === '+00:00' ? `add its offset, as in ${local}+01:00` : `${local}${own} for this machine's zone`;
  throw new UsageError(`"${text}" is not a time with a zone`, `Write ${local}Z for UTC, or ${otherwise}`);
}

/** Whether the text has the form of a time or a distance, even if it will be refused. */
function isTime(text: string): boolean {
  return readWrittenTime(text) !== null || DISTANCE.test(text);
}

/** Go's form and that of `date` with AM or PM are the longest. */
const MOST_WORDS = 7;

/**
 * The number of words that a time takes up if it was pasted without quotes. It is 1 if they are no time.
 * @param words The value of the flag, and all words after it.
 */
export function countTimeWords(words: readonly string[]): number {
  const flag = words.findIndex((word) => /^-\D/.test(word));
  for (let count = Math.min(MOST_WORDS, flag === -1 ? words.length : flag); count > 0; count -= 1) {
    const text = words.slice(0, count).join(' ');
    const zoneName = readWrittenTime(text)?.zoneName ?? '';
    // A short word after a time may be the name of a file.
    const endsInArgument = /[a-z]/.test(zoneName) && offsetsOf(zoneName).length === 0 && !HALF_OF_DAY.test(zoneName);
    // An offset that is left over, as in `UTC +02:00`, has to be refused with the time, which means another without it.
    if (isTime(text) && !endsInArgument) return /^[+-]\d/.test(words[count] ?? '') ? count + 1 : count;
  }
  return 1;
}
