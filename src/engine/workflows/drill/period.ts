// The periods of the calendar that a history is reported for. All are in UTC.
import { UsageError } from '../../errors.ts';
import type { Period } from '../../model/history-page.ts';

export const DAY_MS = 86_400_000;
/** A longer page would help nobody, and a mistyped year would make one. */
const MOST_YEARS = 10;
const USUAL_QUARTERS = 4;

/**
 * Parses a year, a quarter, a month or a day, or two of them with `..` between. Without a text, the period is the
 * present quarter and the three before it.
 * @throws {UsageError} If it is none of these, or has not begun.
 */
export function parsePeriod(text: string | undefined, now: Date): Period {
  if (text === undefined) {
    const month = now.getUTCMonth() - (now.getUTCMonth() % 3) + 3;
    const [fromMs, toMs] = [month - 3 * USUAL_QUARTERS, month].map((at) => Date.UTC(now.getUTCFullYear(), at)) as [
      number,
      number,
    ];
    return { name: `${nameQuarter(fromMs)} to ${nameQuarter(toMs - 1)}`, fromMs, toMs };
  }
  const refuse = (problem: string): UsageError =>
    new UsageError(
      `--period ${text} ${problem}`,
      'Write 2027, 2027-Q1, 2027-03, or a range such as 2026-05-01..2027-04-30',
    );
  const parts = text.split('..').map(parsePart);
  const [first, last = first] = parts;
  if (first == null || last == null || parts.length > 2) throw refuse('is not a year, a quarter, a month or a range');
  if (last.toMs <= first.fromMs) throw refuse('ends before it begins');
  if (first.fromMs > now.getTime()) throw refuse('has not begun');
  if (last.toMs - first.fromMs > MOST_YEARS * 366 * DAY_MS) throw refuse(`is longer than ${MOST_YEARS} years`);
  return { name: first === last ? first.name : `${first.name} to ${last.name}`, fromMs: first.fromMs, toMs: last.toMs };
}

function parsePart(text: string): Period | null {
  const [, digits, quarter, month, day] =
    /^([2-9]\d{3})(?:-?q([1-4])|-(0[1-9]|1[0-2])(?:-(\d\d))?)?$/i.exec(text) ?? [];
  if (digits === undefined) return null;
  const year = Number(digits);
  const months = (name: string, first: number, count: number): Period => ({
    name,
    fromMs: Date.UTC(year, first),
    toMs: Date.UTC(year, first + count),
  });
  if (quarter !== undefined) return months(`${year} Q${quarter}`, 3 * Number(quarter) - 3, 3);
  if (month === undefined) return months(text, 0, 12);
  if (day === undefined) return months(text, Number(month) - 1, 1);
  const fromMs = Date.UTC(year, Number(month) - 1, Number(day));
  return new Date(fromMs).toISOString().startsWith(text) ? { name: text, fromMs, toMs: fromMs + DAY_MS } : null;
}

/** The whole quarters or months that a period touches, as far as they have begun. */
export function splitPeriod({ fromMs, toMs }: Period, unit: 'quarter' | 'month', now: Date): Period[] {
  const length = unit === 'quarter' ? 3 : 1;
  const from = new Date(fromMs);
  const parts: Period[] = [];
  for (let month = from.getUTCMonth() - (from.getUTCMonth() % length); ; month += length) {
    const startMs = Date.UTC(from.getUTCFullYear(), month);
    if (startMs >= toMs || startMs > now.getTime()) return parts;
    const name = unit === 'quarter' ? nameQuarter(startMs) : new Date(startMs).toISOString().slice(0, 7);
    parts.push({ name, fromMs: startMs, toMs: Date.UTC(from.getUTCFullYear(), month + length) });
  }
}

export function isWithin({ fromMs, toMs }: Pick<Period, 'fromMs' | 'toMs'>, atMs: number): boolean {
  return atMs >= fromMs && atMs < toMs;
}

/** `2027 Q1`. */
export function nameQuarter(atMs: number): string {
  const at = new Date(atMs);
  return `${at.getUTCFullYear()} Q${Math.floor(at.getUTCMonth() / 3) + 1}`;
}
