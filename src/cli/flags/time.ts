// The value of `--before`: a time with its zone, or a distance from now.
import { Flags } from '@oclif/core';
import { UsageError } from '../../engine/errors.ts';
import { parsePeriod } from '../../engine/model/retention-period.ts';
import { orElse } from '../../engine/system/or-else.ts';

const UNITS: readonly (readonly [RegExp, string])[] = [
  [/sec(?:ond)?s?/g, 's'],
  [/min(?:ute)?s?/g, 'min'],
  [/hours?/g, 'h'],
  [/days?/g, 'd'],
  [/weeks?/g, 'w'],
];

/** Its value is always absolute, so every command that repeats it means the same moment. */
export const timeFlag = Flags.custom<string>({
  helpValue: '<time>',
  parse: async (text) => resolveDistance(text, Date.now()),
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

/** Takes RFC 3339, and times as this tool prints them. The zone is required, because a guess could be hours off. */
export function parseTime(text: string): number {
  const [, date, time, zone] =
    /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|UTC|[+-]\d\d:?\d\d)$/i.exec(text) ?? [];
  const ms = Date.parse(`${date}T${time}${zone?.replace(/UTC/i, 'Z')}`);
  if (!Number.isNaN(ms) && new Date(`${date}T00:00Z`).toISOString().startsWith(date ?? '')) return ms;
  const meant = orElse(() => resolveDistance(`${text} ago`, Date.now()), null);
  throw new UsageError(
    `--before ${text} is not a time with a zone`,
    meant === null
      ? "Write 2026-03-14T09:30:00Z, 2026-03-14T10:30:00+01:00 or '90min ago'"
      : `Write '${text} ago', which is ${meant}`,
  );
}
