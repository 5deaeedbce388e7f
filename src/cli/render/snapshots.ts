import path from 'node:path';
import { recordedAge, snapshotAge } from '../../engine/operations/snapshot/age.ts';
import type { SnapshotRow } from '../../engine/operations/snapshot/cadence.ts';
import type { Finding } from '../../engine/model/finding.ts';
import { describeIncrements } from '../../engine/model/increments.ts';
import { escapeControl } from '../frame/escape.ts';
import type { SnapshotFileReport, UsageRow } from '../../engine/model/snapshot-file.ts';
import { capitals, findingLines, hang, head, type Paragraph, paragraphs, rest, shortList, table } from './screen.ts';
import type { Lines, Style } from './style.ts';
import type { Column } from './table.ts';
import { formatPosition } from './words.ts';
import type { SnapshotDiff } from '../../engine/operations/snapshot/diff.ts';
import { showDuration, showSize, counted } from '../../engine/model/measure-words.ts';

const SIGNS = { added: '+', changed: '~', removed: '-' } as const;

/** `snapshot diff`: how much of each kind, then the records. */
export function* diffScreen({ older, newer, parts, changes }: Omit<SnapshotDiff, 'findings'>, style: Style): Lines {
  const all = parts.reduce((sum, { added, changed, removed }) => sum + added + changed + removed, 0);
  const [from, to] = [older, newer].map((snapshot) =>
    `${path.basename(snapshot.path)} ${formatPosition(snapshot) ?? ''}`.trim(),
  );
  yield* head(
    style,
    all === 0 ? 'SAME' : 'CHANGED',
    all === 0 ? 'no record differs' : counted(all, 'record'),
    `${from} to ${to}`,
  );
  yield* table(style, parts, [
    { header: 'RECORDS', cell: ({ type }) => type },
    { header: 'ADDED', cell: ({ added }) => added },
    { header: 'CHANGED', cell: ({ changed }) => changed },
    { header: 'REMOVED', cell: ({ removed }) => removed },
    { header: 'SAME', cell: ({ same }) => same },
  ]);
  for (const { type, key, change } of changes) yield* hang(style, `  ${SIGNS[change]} ${type}  `, key);
  if (changes.length < all && changes.length > 0) yield `  ... and ${all - changes.length} more: --limit`;
}

const SHOWN_PARTS = 12;
const SHOWN_PREFIXES = 14;
const NOTABLE_SHARE = 0.01;

/** What `snapshot list` and `snapshot verify` both know of a snapshot. */
type Judged = Pick<SnapshotFileReport, 'verdict' | 'term' | 'index' | 'bytes' | 'takenAt' | 'fileTime' | 'entriesPast'>;

/** Several snapshots: the worst verdict and how many have it, then a row each. */
function* judgedLines<Row extends Judged>(
  style: Style,
  rows: readonly Row[],
  where: string,
  names: readonly Column<Row>[],
  last: Column<Row>,
): Lines {
  const worst =
    (['bad', 'unverifiable'] as const).find((word) => rows.some((row) => row.verdict === word)) ?? 'verified';
  const { length } = rows.filter((row) => row.verdict === worst);
  yield* head(style, capitals(worst), `${length} of ${counted(rows.length, 'snapshot')}${where}`);
  yield* table(style, rows, [
    ...names,
    { header: 'VERDICT', cell: (row) => style.state(row.verdict) },
    { header: 'LAST ENTRY', cell: formatPosition, align: 'right' },
    { header: 'SIZE', cell: (row) => showSize(row.bytes), align: 'right', drop: 2 },
    { header: 'AGE', cell: showAge, align: 'right', drop: 4 },
    { header: 'BEHIND', cell: (row) => row.entriesPast },
    last,
  ]);
}

function showAge(snapshot: Pick<Judged, 'takenAt' | 'fileTime'>): string | null {
  const nowMs = Date.now();
  const [ageMs, isRecorded] = [snapshotAge(snapshot, nowMs), recordedAge(snapshot, nowMs) !== null];
  if (ageMs === null) return null;
  if (isRecorded) return showDuration(ageMs);
  return snapshot.takenAt === null ? `at least ${showDuration(ageMs)}` : 'in the future';
}

function showTaken(report: SnapshotFileReport): string {
  const { takenAt, fileTime } = report;
  if (takenAt === null) return `not known${fileTime === undefined ? '' : `; the file was written at ${fileTime}`}`;
  return `${takenAt}, ${showAge(report) ?? ''}${recordedAge(report, Date.now()) === null ? '' : ' ago'}`;
}

/** Goes before a screen of snapshots, whose verdict covers only those that were read. */
export function* unreadLines(findings: readonly Finding[], style: Style): Lines {
  const unread = findings.filter(({ rule }) => rule === 'place-unreachable' || rule === 'snapshot-unreadable');
  if (unread.length === 0) return;
  yield* head(style, 'INCOMPLETE', `${counted(unread.length, 'place')} could not be read`);
  yield* findingLines(unread, style);
}

/** `snapshot verify`: one row each, and under a row that is not good, why. */
export function* verifyScreen(reports: readonly SnapshotFileReport[], notes: readonly string[], style: Style): Lines {
  const name = { header: 'SNAPSHOT', cell: (row: SnapshotFileReport) => path.basename(row.path) };
  if (reports.length > 0)
    yield* judgedLines(style, reports, '', [name], { header: 'FORMAT', cell: (row) => row.format, drop: 1 });
  for (const report of reports) yield* problemLines(report, style);
  // The backups of one cluster usually need the same keys, so these are named once.
  for (const detail of new Set(reports.flatMap(({ needs = [] }) => needs.map((need) => need.detail)))) {
    const files = reports.filter(({ needs }) => needs?.some((need) => need.detail === detail));
    const more = files.length === 1 ? '' : ` and ${files.length - 1} more`;
    yield* hang(style, `  ${path.basename(files[0]?.path ?? '')}${more}  `, `needs: ${detail}`);
  }
  for (const note of notes) yield* hang(style, '  ', note);
}

function* problemLines(report: SnapshotFileReport, style: Style): Lines {
  for (const { name, ok, detail } of report.checks)
    if (style.verbose || ok !== true || name === 'against' || name === 'base')
      yield* hang(style, `  ${path.basename(report.path)}  `, `${name}: ${detail}`);
}

/** `snapshot inspect`: what each holds. */
export function* inspectScreen(reports: readonly SnapshotFileReport[], style: Style): Lines {
  for (const report of reports) {
    const { entriesPast, confState, state, parts } = report;
    const name = `${style.strong(path.basename(report.path))}  ${report.format}`;
    yield* head(style, capitals(report.verdict), name);
    const past = entriesPast === null ? '' : `, ${entriesPast} later entries in the log`;
    const learners = confState?.learners.length ? `, learners ${confState.learners.join(' ')}` : '';
    const hash = `${typeof state?.hash === 'string' ? 'state hash' : 'HashKV'} ${state?.hash ?? '-'}`;
    yield* paragraphs(style, [
      ['Last entry', `${formatPosition(report)}${past}`],
      ['Taken', showTaken(report)],
      ['Size', `${report.bytes} bytes`],
      ['Version', `${report.formatVersion ?? 'none: the format carries no version'}`],
      ['Voters', confState && `${confState.voters.join(' ') || '-'}${learners}`],
      ['Revision', state && `${state.revision ?? '-'}, ${state.keys ?? '-'} live keys, ${hash}`],
      ['Status', state?.statusHash ? `hash ${state.statusHash}, ${state.totalKeys ?? '-'} total keys` : null],
      ...describeChanges(report),
      ['Needs', (report.needs ?? []).map(({ detail }) => detail)],
    ]);
    if (parts.length > 0)
      yield* table(style, shortList(style, parts, SHOWN_PARTS), [
        { header: 'PART', cell: (part) => part.type },
        { header: 'COUNT', cell: (part) => part.count },
        { header: 'BYTES', cell: (part) => part.bytes, align: 'right' },
      ]);
    yield* rest(style, parts.length - SHOWN_PARTS);
    yield* usageLines(report, style);
    yield* problemLines(report, style);
  }
}

function describeChanges({ increment, leftOut }: SnapshotFileReport): Paragraph[] {
  return [
    ['Changes', increment ? describeIncrements(increment) : null],
    ['Left out', leftOut ? describeIncrements(leftOut) : null],
  ];
}

/** Shows the rows with the largest share of the bytes or of the records, so each is below the one that includes it. */
function* usageLines({ usage: rows = [] }: SnapshotFileReport, style: Style): Lines {
  if (rows.length === 0) return;
  const total = (of: 'count' | 'bytes'): number => rows.reduce((sum, row) => sum + (row.depth === 0 ? row[of] : 0), 0);
  const [count, bytes] = [total('count'), total('bytes')];
  const share = (row: UsageRow): number => Math.max(row.count / count, row.bytes / bytes);
  const notable = rows.filter((row) => style.verbose || share(row) >= NOTABLE_SHARE);
  const largest = shortList(
    style,
    notable.toSorted((a, b) => share(b) - share(a)),
    SHOWN_PREFIXES,
  );
  const sign = ({ isLowerBound }: UsageRow): string => (isLowerBound ? '>=' : '');
  yield '';
  yield* table(
    style,
    rows.filter((row) => largest.includes(row)),
    [
      { header: 'FILLED BY', cell: ({ type, depth }) => (depth === 0 ? type : '') },
      { header: 'COUNT', cell: (row) => `${sign(row)}${row.count}`, align: 'right' },
      { header: 'SIZE', cell: (row) => `${sign(row)}${showSize(row.bytes)}`, align: 'right' },
      { header: 'PREFIX', cell: ({ prefix, depth }) => '  '.repeat(depth) + (escapeControl(prefix) || '(all)') },
    ],
  );
  yield* rest(style, rows.length - largest.length);
}

/** `snapshot list`: newest first, member by member. */
export function* listScreen(
  rows: readonly SnapshotRow[],
  members: number,
  warnings: readonly string[],
  style: Style,
  hasUnreadMembers = false,
): Lines {
  const where = members === 0 ? '' : ` on ${counted(members, 'member')}`;
  const fileOf = (row: SnapshotRow): string => path.basename(row.file);
  // A backup belongs to no member: only its file name identifies it.
  const names = [
    { header: members === 0 ? 'BACKUP' : 'MEMBER', cell: (row: SnapshotRow) => row.member ?? fileOf(row) },
    { header: 'SNAPSHOT', cell: fileOf, drop: 1, when: members > 0 },
  ];
  if (rows.length === 0 && hasUnreadMembers) yield* head(style, 'UNKNOWN', 'no snapshot in what could be read');
  else if (rows.length === 0) yield* head(style, 'NONE', `no snapshot${where}`);
  else
    yield* judgedLines(style, rows, where, names, {
      header: 'INTERVAL',
      cell: formatInterval,
      align: 'right',
      drop: 3,
    });
  for (const warning of warnings) yield* hang(style, '  ', warning);
}

function formatInterval({ intervalEntries, intervalMs }: SnapshotRow): string | null {
  const time = intervalMs === null || intervalMs <= 0 ? '' : `, ${showDuration(intervalMs)}`;
  return intervalEntries === null ? null : `${counted(intervalEntries, 'entry', 'entries')}${time}`;
}
