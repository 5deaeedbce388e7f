import path from 'node:path';
import type { Finding } from '../../engine/model/finding.ts';
import { counted, showDuration, showList, showSize } from '../../engine/model/measure-words.ts';
import type { CleanReport, Leftover } from '../../engine/workflows/recover/clean/leftover.ts';
import { escapeControl } from '../frame/escape.ts';
import { capitals, hang, head, table, unwrapped, warningLines } from './screen.ts';
import type { Style } from './style.ts';

const ACTIONS = ['give-up', 'remove', 'withhold', 'keep'] as const;
const HEADINGS: Readonly<Record<Leftover['action'], readonly [before: string, after: string]>> = {
  'give-up': ['To be given up', 'Given up'],
  remove: ['To be removed', 'Removed'],
  withhold: ['Not removed', 'Not removed'],
  keep: ['Kept', 'Kept'],
};

const sizeOf = (items: readonly Leftover[]): number => items.reduce((sum, { bytes }) => sum + bytes, 0);

export function* cleanLines(report: CleanReport, findings: readonly Finding[], style: Style): Iterable<string> {
  const { state, items, product, clusterId, removedBytes } = report;
  const outcome = { preview: 'frees', done: 'has freed', already: null, refused: null }[state];
  const subject = outcome === null || removedBytes === 0 ? 'removes nothing' : `${outcome} ${showSize(removedBytes)}`;
  yield* head(style, capitals(state), `recover clean ${subject}`, [product, clusterId ?? []].flat().join(' '));
  for (const action of ACTIONS) {
    const own = items.filter((item) => item.action === action);
    if (own.length === 0) continue;
    const heading = HEADINGS[action][state === 'done' ? 1 : 0];
    const paint = action === 'give-up' || action === 'withhold' ? style.caution : style.strong;
    yield* ['', paint(`${heading}: ${counted(own.length, 'item')}, ${showSize(sizeOf(own))}`)];
    for (const [reason, alike] of groupBy(own, (item) => item.reason)) {
      yield* hang(style, '  ', reason);
      yield* rowLines(alike, style);
      const commands = state === 'done' && action === 'give-up' ? [] : alike.flatMap((item) => item.commands);
      if (commands.length > 0) yield '    To see those writes, or to put them back:';
      for (const line of commands) yield `      ${escapeControl(line)}`;
    }
  }
  if (findings.length > 0) yield* ['', ...warningLines(findings, style)];
}

/** What all hosts keep under the same path is one row, and so are the journals in one directory. */
function rowLines(items: readonly Leftover[], style: Style): string[] {
  const shownPath = ({ kind, path: file }: Leftover): string =>
    kind === 'journal' ? file.replace(/\/(change|undo)-[^/]*$/, '/$1-*') : file;
  const rows = [...groupBy(items, (item) => (item.action === 'keep' ? shownPath(item) : `${item.host} ${item.path}`))];
  const lines = table(
    unwrapped(style),
    rows.map(([, alike]) => alike),
    [
      { header: '', cell: (alike) => showSize(sizeOf(alike)).padStart(6) },
      { header: '', cell: (alike) => showAge(Math.min(...alike.map(({ ageMs }) => ageMs))).padStart(10) },
      { header: '', cell: (alike) => showList([...new Set(alike.map(({ host }) => host ?? 'here'))]) },
      { header: '', cell: ([first]) => first && shorten(first, shownPath(first)) },
    ],
  );
  return lines.map((line) => `  ${line}`);
}

function showAge(ms: number): string {
  return ms < 10_000 ? `${Math.floor(ms / 1000)} s old` : `${showDuration(ms).split(' ').slice(0, 2).join(' ')} old`;
}

function shorten({ host }: Leftover, file: string): string {
  const relative = path.relative('.', file);
  return host === null && !relative.startsWith('..') ? `./${relative}` : file;
}

function groupBy(items: readonly Leftover[], keyOf: (item: Leftover) => string): Map<string, Leftover[]> {
  const groups = new Map<string, Leftover[]>();
  for (const item of items) groups.set(keyOf(item), [...(groups.get(keyOf(item)) ?? []), item]);
  return groups;
}
