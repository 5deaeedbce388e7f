// Says where a backup really goes, how long it stays there, and who can read it.
import path from 'node:path';
import { counted, showDuration, showList } from '../../model/measure-words.ts';
import type { RepositoryPlace } from '../../model/proof.ts';
import { findObjectStoreScheme } from '../../model/repository-location.ts';
import { CALENDAR, type CalendarRule } from './history/calendar.ts';
import type { Retention } from './history/retention.ts';

/** What a retention asks for. */
export type KeptRules = Record<'keep' | 'keepWithinMs' | CalendarRule['key'], number | null>;

export interface Destination {
  /** An absolute path, `host:path`, or `s3://bucket/prefix`. */
  place: string;
  /** The URL of the bucket; null for a file or a directory. */
  endpoint: string | null;
  /** What this command keeps when it prunes; null if it removes nothing. */
  retention: KeptRules | null;
  /** The public age keys that the backup is encrypted to. */
  recipients: string[];
  /** The encryption that is asked of the bucket; null if its default applies, or if there is no bucket. */
  serverEncryption: { kind: string; keyId: string | null } | null;
}

export interface Storing {
  /** Those that are really used, as `chooseRecipients` returns them, and not only those that were given. */
  readonly recipients: readonly string[];
  readonly retention?: Retention | undefined;
}

/** Sends no request. @throws {UsageError} If the location or a setting of the bucket is malformed. */
export async function describeDestination(
  location: string,
  { recipients, retention }: Storing,
  env = process.env,
): Promise<Destination> {
  const rules = {
    retention: retention ? toKeptRules(retention) : null,
    recipients: [...recipients],
  };
  if (findObjectStoreScheme(location) === null) return { ...describeFile(path.resolve(location)), ...rules };
  const { bucketUrl, serverEncryption } = await (await import('./s3/settings.ts')).readSettings(location, env);
  return { place: location, endpoint: bucketUrl, ...rules, serverEncryption };
}

/** The same for every spelling of a repository. */
export async function locateRepository(location: string): Promise<RepositoryPlace> {
  const { place, endpoint } = await describeDestination(location, { recipients: [] });
  return { location: place.replace(/(?<=.)\/+$/, ''), endpoint };
}

/** A single snapshot file, which the tool neither encrypts nor removes. */
export function describeFile(place: string): Destination {
  return { place, endpoint: null, retention: null, recipients: [], serverEncryption: null };
}

/** Returns three rows of a label and its text. They may hold control characters. */
export function listDestination(destination: Destination): [label: string, text: string][] {
  const { place, endpoint, retention } = destination;
  return [
    ['stored in', endpoint === null ? place : `${place} at ${endpoint}`],
    ['retention', showRetention(retention)],
    ['encryption', showEncryption(destination)],
  ];
}

/** Returns the same as three sentences, for a log. */
export function showDestination(destination: Destination): string {
  return listDestination(destination)
    .map(([label, text], at) => (at === 0 ? `Backups go to ${text}.` : `Their ${label}: ${text}.`))
    .join(' ');
}

function showRetention(retention: Destination['retention']): string {
  return retention === null ? 'this command removes no backup' : `${showKept(retention)}; older backups are removed`;
}

export function toKeptRules(retention: Retention): KeptRules {
  const { keep = null, keepWithinMs = null } = retention;
  const { keepDaily = null, keepWeekly = null, keepMonthly = null, keepYearly = null } = retention;
  return { keep, keepWithinMs, keepDaily, keepWeekly, keepMonthly, keepYearly };
}

/** Returns `the last 7 d and the newest 3 snapshots`. */
export function showKept(rules: KeptRules): string {
  const { keep, keepWithinMs } = rules;
  const periods = CALENDAR.flatMap(({ key, unit }) => (rules[key] === null ? [] : [counted(rules[key], unit)]));
  return showList([
    ...(keepWithinMs === null ? [] : [`the last ${showDuration(keepWithinMs).replace(/ 0 \w+$/, '')}`]),
    ...(keep === null ? [] : [`the newest ${counted(keep, 'snapshot')}`]),
    ...(periods.length === 0 ? [] : [`the last snapshot of ${showList(periods)} (UTC)`]),
  ]);
}

function showEncryption({ endpoint, recipients, serverEncryption }: Destination): string {
  const byAge = recipients.length === 0 ? 'none by this tool' : `with age, to ${showList(recipients)}`;
  if (endpoint === null) return byAge;
  if (serverEncryption === null) return `${byAge}; on the server, the bucket's default`;
  const { kind, keyId } = serverEncryption;
  return `${byAge}; on the server, ${kind}${keyId === null ? '' : ` with the key ${keyId}`}`;
}
