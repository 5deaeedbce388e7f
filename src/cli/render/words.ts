import { showSpans } from '../../engine/cluster/disks/coverage.ts';
import { type MemberReport, nameOf } from '../../engine/model/member-report.ts';
import type { LossReport } from '../../engine/model/pick-report.ts';
import type { Style } from './style.ts';

export { showList as listOf } from '../../engine/model/measure-words.ts';

/** If the names together are longer than this, only their number is shown. */
const MOST_NAMES = 40;

/** `466-665`, or `555` for one entry. */
export const formatRange = (range: { from: number; to: number }): string => showSpans([range]);

/** `2/555`: term and index; `-` before the first entry. */
export function formatPosition(position?: { term: number | null; index: number | null }): string {
  return position?.index ? `${position.term ?? '-'}/${position.index}` : '-';
}

/** `LOSS NONE (proven)`. */
export function lossWords(style: Style, { verdict, proof }: LossReport, detail?: string): string {
  const known = verdict === 'certain' ? '' : ` (${proof.replaceAll('-', ' ')})`;
  return `${style.state(`LOSS ${verdict.toUpperCase()}`)}${detail ?? known}`;
}

/** The health of a member's data, coloured. */
export function healthWords(style: Style, health: string): string {
  return style.state(health === 'damaged' ? 'DAMAGED' : health);
}

/** `etcd 3.5  cluster 4e49d1ea54f219c5  voters n1 n2 n3`, as far as the members agree. */
export function describeCluster(reports: readonly MemberReport[], voters = describeVoters(reports)): string {
  const known = (values: (string | null)[]): string[] => [...new Set(values.flatMap((value) => value ?? []))];
  // The data of a damaged member may not show the fork that the others do.
  const shown = (name: string): string =>
    known(reports.map(({ software }) => (software?.name === name ? (software.fork ?? null) : null)))[0] ?? name;
  const programs = known(
    reports.map(({ software }) => software && [shown(software.name), software.version ?? []].flat().join(' ')),
  );
  const clusters = known(reports.map((report) => report.clusterId));
  const cluster = clusters.length > 1 ? `${clusters.length} clusters` : clusters.map((id) => `cluster ${id}`)[0];
  return [
    programs.length > 1 ? [] : (programs[0] ?? reports[0]?.store ?? []),
    cluster ?? (reports.length > 0 ? 'no cluster id' : []),
    clusters.length < 2 ? voters : [],
  ]
    .flat()
    .join('  ');
}

/** The voters of the newest configuration. */
function describeVoters(reports: readonly MemberReport[]): string[] {
  const [newest] = reports.flatMap(({ confState }) => confState ?? []).sort((a, b) => b.index - a.index);
  const names = newest?.voters.map((id) => nameOf(id, newest.members)).sort() ?? [];
  if (names.length === 0) return [];
  return [names.join(' ').length <= MOST_NAMES ? `voters ${names.join(' ')}` : `${names.length} voters`];
}

/** A unique name for each server: the first of its names that no other server has, or else its id. */
export function uniqueNames(ids: readonly string[], namesOf: (id: string) => (string | null | undefined)[]) {
  const names = new Map(ids.map((id) => [id, [...namesOf(id), id.slice(0, 8), `..${id.slice(-8)}`]]));
  const isTaken = (name: string, id: string): boolean =>
    [...names].some(([other, all]) => other !== id && all.includes(name));
  return new Map([...names].map(([id, all]) => [id, all.find((name) => name != null && !isTaken(name, id)) ?? id]));
}

/** Local time with its offset. */
export function showMinute(rfc3339: string): string {
  const at = new Date(rfc3339);
  if (Number.isNaN(at.getTime())) return rfc3339;
  const day = new Date(at.getTime() - at.getTimezoneOffset() * 60_000).toISOString().slice(0, 10);
  // `03:21:00 GMT+0100 (...)`, whatever the locale.
  const time = at.toTimeString();
  const zone = at.getTimezoneOffset() === 0 ? 'UTC' : `${time.slice(12, 15)}:${time.slice(15, 17)}`;
  return `${day} ${time.slice(0, 5)} ${zone}`;
}
