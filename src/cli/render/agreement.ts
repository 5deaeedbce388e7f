import { CHECKS } from '../../engine/workflows/inspect/fsck-member.ts';
import type { FsckReport } from '../../engine/workflows/inspect/fsck.ts';
import type { MembershipView } from '../../engine/cluster/disks/membership.ts';
import type { Finding } from '../../engine/model/finding.ts';
import type { CompareReport } from '../../engine/cluster/pick/invariants.ts';
import { checks, findingLines, head, mark, paragraphs, table } from './screen.ts';
import { type Lines, type Style, padTo } from './style.ts';
import { listOf, formatRange } from './words.ts';
import { nameOf } from '../../engine/model/member-report.ts';
import { counted } from '../../engine/model/measure-words.ts';

const CELL_WIDTH = 40;
/** The width of the longest rule name, including its mark. */
const RULE_WIDTH = 29;

/** The screen of `inspect fsck`: one row per check and one column per member. `isIncomplete`: a named member was not read. */
export function* fsckLines(
  report: FsckReport,
  findings: readonly Finding[],
  context: string,
  style: Style,
  isIncomplete = false,
): Lines {
  const { members, conflicts, compared, notChecked } = report;
  const count = (severity: Finding['severity']): number =>
    findings.filter((finding) => finding.severity === severity).length;
  const entries = members.reduce((sum, member) => sum + member.entries, 0);
  const wrong = `${counted(count('error'), 'error')}, ${counted(count('warn'), 'warning')}`;
  // The data may be intact, but the server will not start until other files in the directory are fixed.
  const isReady = members.every((member) => member.fault === null);
  // A host that could not be used says nothing about its data.
  const unreached = findings.filter(({ rule }) => rule === 'place-unreachable').length;
  const isWhole = !isIncomplete && unreached === 0;
  const verdict = count('error') > unreached ? 'FAIL' : !isReady ? 'NOT READY' : isWhole ? 'OK' : 'INCOMPLETE';
  yield* head(style, verdict, `${wrong}, ${counted(entries, 'entry', 'entries')}`, context);
  const results = members.map((member) => ({
    header: member.label,
    cell: (name: string) => {
      const check = member.checks.find((found) => found.name === name);
      return check && `${mark(style, check.ok)} ${check.detail.slice(0, CELL_WIDTH)}`;
    },
  }));
  if (members.length > 0) yield* table(style, [...CHECKS], [{ header: 'CHECK', cell: String }, ...results]);
  const detail = `${compared} indexes compared, ${conflicts.length} with the same term but different content`;
  if (members.length > 1) yield* checks(style, [{ ok: conflicts.length === 0, detail }]);
  yield* findingLines(findings, style);
  yield* notCheckedLines(notChecked, style);
}

export function notCheckedLines(notChecked: readonly string[], style: Style): string[] {
  return paragraphs(style, [['Not checked', notChecked, style.caution]], 'Not checked'.length + 1);
}

/** The screen of `inspect membership`. */
export function* membershipLines(view: MembershipView, context: string, withHistory: boolean, style: Style): Lines {
  const { label, confState, places, history } = view;
  const members = confState?.members ?? [];
  const counts = confState
    ? `${counted(confState.voters.length, 'voter')}, ${counted(confState.learners.length, 'learner')}`
    : 'none stored';
  yield* head(style, 'MEMBERSHIP', `${label}: ${counts}${confState?.pending ? ', pending' : ''}`, context);
  const names = (ids: readonly string[]): string | null => ids.map((id) => nameOf(id, members)).join(' ') || null;
  if (confState)
    yield* table(style, members, [
      { header: 'NAME', cell: (row) => row.name },
      { header: 'ID', cell: (row) => row.id },
      { header: 'ROLE', cell: (row) => row.role },
      { header: 'ADDRESSES', cell: (row) => row.addresses.join(' ') || null },
    ]);
  yield '';
  yield* table(style, places, [
    { header: 'STORED IN', cell: (row) => row.where },
    { header: 'INDEX', cell: (row) => row.index },
    { header: 'VOTERS', cell: (row) => names(row.voters) },
    { header: 'LEARNERS', cell: (row) => names(row.learners) },
    { header: 'AGREES', cell: (row) => (row.agrees ? 'yes' : style.caution('older or different')) },
  ]);
  if (!withHistory) return;
  yield '';
  yield* table(style, history, [
    { header: 'INDEX', cell: (row) => row.index },
    { header: 'TERM', cell: (row) => row.term },
    { header: 'FROM', cell: (row) => row.source },
    { header: 'CHANGE', cell: (row) => `${row.change}${row.effective ? '' : ' (rejected when applied)'}` },
    { header: 'VOTERS AFTER', cell: (row) => names(row.voters) },
  ]);
}

/** The reasons why a comparison is incomplete. */
export interface CompareDoubts {
  /** Members that could not be read in full. */
  incomplete: readonly string[];
  findings: readonly Finding[];
  notChecked: readonly string[];
}

/** `recover compare`: how the logs relate pair by pair, then the properties that must hold across them. */
export function* compareScreen(
  { pairs, invariants }: CompareReport,
  labels: readonly string[],
  style: Style,
  { incomplete, findings, notChecked }: CompareDoubts,
): Lines {
  const broken = invariants.filter((rule) => rule.holds === false).map((rule) => rule.name);
  const parted = pairs.filter((pair) => pair.divergesAt !== null).length;
  const words = parted === 0 ? 'no logs diverge' : `${parted} of ${pairs.length} pairs diverge`;
  if (broken.length > 0) yield* head(style, 'BROKEN', `${broken.join(', ')}  ${words}`);
  else if (incomplete.length > 0)
    yield* head(style, 'INCOMPLETE', `${listOf(incomplete)} could not be read in full; ${words}`);
  else yield* head(style, 'CONSISTENT', `${labels.length} members, ${words}`);
  if (pairs.length > 0)
    yield* table(style, pairs, [
      { header: 'PAIR', cell: (pair) => `${pair.a}, ${pair.b}` },
      { header: 'SAME UP TO', cell: (pair) => pair.commonPrefixEnd },
      { header: 'DIVERGE AT', cell: (pair) => pair.divergesAt && style.caution(`${pair.divergesAt}`), align: 'right' },
      { header: 'TERMS', cell: (pair) => pair.divergesAt && `${pair.aTerm} and ${pair.bTerm}` },
      { header: 'ONLY IN FIRST', cell: (pair) => pair.onlyInA && formatRange(pair.onlyInA), align: 'right', drop: 1 },
      { header: 'ONLY IN SECOND', cell: (pair) => pair.onlyInB && formatRange(pair.onlyInB), align: 'right', drop: 2 },
    ]);
  const rules = invariants.map(
    ({ name, holds, where }) => [`${padTo(mark(style, holds), 4)}  ${name}`, where] as const,
  );
  yield* paragraphs(style, rules, RULE_WIDTH);
  yield* findingLines(findings, style);
  yield* notCheckedLines(notChecked, style);
}
