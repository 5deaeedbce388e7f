// The period of a retention. It has units of its own, because `6m` is six minutes in Go and six months in restic.
import { UsageError } from '../errors.ts';

const DAY_MS = 86_400_000;
/** A month and a year are the longest that the calendar has, so that no less is kept than was meant. */
const UNITS_MS: Readonly<Record<string, number>> = {
  y: 366 * DAY_MS,
  mo: 31 * DAY_MS,
  w: 7 * DAY_MS,
  d: DAY_MS,
  h: 3_600_000,
  min: 60_000,
  s: 1000,
  ms: 1,
};
const PART = /(\d+(?:\.\d+)?)(min|mo|ms|[ywdhs])/gy;
const BARE_M = /(?<=\d)m(?![a-z])/gi;

/** Parses `90min`, `7d`, `2w` or `1y6mo` into milliseconds. @throws {UsageError} */
export function parsePeriod(text: string): number {
  const ms = addParts(text);
  if (ms !== null) return ms;
  const [minutes, months] = [text.replace(BARE_M, 'min'), text.replace(BARE_M, 'mo')];
  if (addParts(minutes) !== null)
    throw new UsageError(
      `"${text}" is ambiguous, because m can mean minutes or months`,
      `Write ${months} for months, or ${minutes} for minutes`,
    );
  throw new UsageError(`"${text}" is not a period`, 'Write a number and a unit: 90min, 12h, 14d, 2w, 6mo or 1y');
}

function addParts(text: string): number | null {
  const parts = [...text.matchAll(PART)];
  const ms = Math.round(parts.reduce((sum, [, count, unit = '']) => sum + Number(count) * (UNITS_MS[unit] ?? 0), 0));
  return text !== '' && parts.map(([part]) => part).join('') === text && Number.isSafeInteger(ms) ? ms : null;
}
