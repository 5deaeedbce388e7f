import { UsageError } from '../errors.ts';

const DURATION_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};
/** Formats a size as `2.1 MB`, in powers of 1000 and with one decimal below ten. */
export function showSize(bytes: number): string {
  const units = ['B', 'KB', 'MB', 'GB', 'TB'];
  let [value, unit] = [bytes, 0];
  while (value >= 1000 && unit < units.length - 1) [value, unit] = [value / 1000, unit + 1];
  return `${unit === 0 || value >= 10 ? Math.round(value) : value.toFixed(1)} ${units[unit]}`;
}

/** Returns `n1`, `n1 and n2`, or `n1, n2 and n3`. */
export function showList(names: readonly string[], conjunction: 'and' | 'or' = 'and'): string {
  return names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} ${conjunction} ${names.at(-1)}`;
}

/** Formats a duration as `340 ms`, `1.9 s`, `2 min 10 s` or `3 h 5 min`. */
export function showDuration(ms: number): string {
  // Round before choosing the unit, so that 659.6 s is not shown as "10 min 60 s".
  const [seconds, minutes, hours] = [Math.round(ms / 1000), Math.round(ms / 60_000), Math.round(ms / 3_600_000)];
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (seconds < 60) return `${ms < 10_000 ? (ms / 1000).toFixed(1) : seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
  if (minutes < 1440) return `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
  return `${Math.floor(hours / 24)} d ${hours % 24} h`;
}

/** Formats a time as `2026-03-14 02:21:07 UTC`. The end of a range is rounded `up`, so that it stays a bound. */
export function showTime(at: string | number, round: 'down' | 'up' = 'down'): string {
  const seconds = (round === 'up' ? Math.ceil : Math.floor)(new Date(at).getTime() / 1000);
  return `${new Date(seconds * 1000).toISOString().slice(0, 19).replace('T', ' ')} UTC`;
}

/** Parses `250ms`, `5s`, `2m`, `1h30m` or `7d` into milliseconds. A number without a unit is refused as ambiguous. */
export function parseDuration(text: string): number {
  const parts = [...text.matchAll(/(\d+(?:\.\d+)?)(ms|min|s|m|h|d)/gy)];
  const whole = parts.map((part) => part[0]).join('');
  const total = parts.reduce((sum, part) => sum + Number(part[1]) * (DURATION_MS[part[2] ?? ''] ?? Number.NaN), 0);
  if (parts.length > 0 && whole === text && Number.isSafeInteger(Math.round(total))) return Math.round(total);
  throw new UsageError(
    `"${text}" is not a duration`,
    'Write a number and a unit: 250ms, 5s, 2m, 1h, 14d. The largest unit is d, for days',
  );
}

const SIZE_BYTES: Readonly<Record<string, number>> = {
  b: 1,
  kb: 1e3,
  mb: 1e6,
  gb: 1e9,
  tb: 1e12,
  kib: 1024,
  mib: 1024 ** 2,
  gib: 1024 ** 3,
  tib: 1024 ** 4,
};

/** Bytes of `64KiB`, `1GB`, `512B`; a bare number is bytes. */
export function parseSize(text: string): number {
  const match = /^(\d+(?:\.\d+)?)\s*([a-z]*)$/i.exec(text);
  const unit = SIZE_BYTES[(match?.[2] || 'b').toLowerCase()];
  const total = match && unit !== undefined ? Math.round(Number(match[1]) * unit) : Number.NaN;
  if (Number.isSafeInteger(total)) return total;
  throw new UsageError(`"${text}" is not a size`, 'Write a number and a unit: 64KiB, 10MB, 1GB');
}

/** Returns `1 voter` or `3 voters`. */
export function counted(count: number, single: string, many = `${single}s`): string {
  return `${count} ${count === 1 ? single : many}`;
}

/** Turns the message of an error into a sentence that can stand alone. A host's name at its start keeps its spelling. */
export function asSentence(text: string, names: readonly string[] = []): string {
  const start = names.some((name) => text.startsWith(name)) ? text : text.charAt(0).toUpperCase() + text.slice(1);
  return start.endsWith('.') ? start : `${start}.`;
}

/** Shows a time in ISO 8601 to the second. */
export function showMoment(time: string): string {
  return `${time.slice(0, 19).replace('T', ' ')} UTC`;
}
