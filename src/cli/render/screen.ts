import { type Finding, NAMES_PLACE } from '../../engine/model/finding.ts';
import { secondsWords } from '../../engine/report/words.ts';
import { escapePart } from '../frame/escape.ts';
import { type Lines, type Paint, type Style, displayWidth, padTo, wrapAfter } from './style.ts';
import { type Column, columns } from './table.ts';
import type { ManualStep } from '../../engine/model/old-members.ts';

/** Where the context begins in a head line. */
const CONTEXT_COLUMN = 46;
const LABEL_WIDTH = 10;
const CELL_WIDTH = 39;
/** Seven members and their notes fit a screen. */
const SHOWN_ROWS = 7;
const SHOWN_FINDINGS = 12;
/** Longer lines of text are hard to read. */
const TEXT_WIDTH = 100;

/** A state as the first word of a screen: `ALREADY FENCED` for `already-fenced`. */
export function capitals(state: string): string {
  return state.replaceAll('-', ' ').toUpperCase();
}

/** The first line of a screen: verdict, subject and context. On a narrow terminal the context moves to the next line. */
export function head(style: Style, verdict: string, object: string, context = ''): string[] {
  const left = escapePart(`${style.strong(style.state(verdict))}  ${object}`).trimEnd();
  const lines = [padTo(left, CONTEXT_COLUMN - 2), left].map((part) => `${part}  ${escapePart(context)}`.trimEnd());
  const whole = lines.find((line) => !style.terminal || displayWidth(line) <= style.width);
  if (whole !== undefined) return [whole];
  const [first = '', ...more] = wrapAfter('', left, style.width - 2);
  return [first, ...more.map((line) => `  ${line}`), ...(context === '' ? [] : hang(style, '  ', context))];
}

/** Rows in columns; a table of columns without a name has no header. */
export function table<Row>(style: Style, rows: readonly Row[], spec: readonly Column<NoInfer<Row>>[]): string[] {
  return [...columns(rows, spec, { width: style.width, headers: spec.some((column) => column.header !== '') })];
}

/** Rows that need no names for their columns. */
export function listing(style: Style, rows: readonly (readonly string[])[]): string[] {
  const cells = Array.from(rows[0] ?? [], (_, at) => ({ header: '', cell: (row: readonly string[]) => row[at] }));
  return table(style, rows, cells);
}

/** The first rows, and the number of the others; all of them with `--verbose`. */
export function shortTable<Row>(style: Style, rows: readonly Row[], spec: readonly Column<NoInfer<Row>>[]): string[] {
  return [...table(style, shortList(style, rows), spec), ...rest(style, rows.length - SHOWN_ROWS)];
}

export function shortList<Row>(style: Style, rows: readonly Row[], most = SHOWN_ROWS): readonly Row[] {
  return style.verbose ? rows : rows.slice(0, most);
}

/** The line that says how many items were left out. */
export function rest(style: Style, count: number, what = 'more'): string[] {
  return count <= 0 || style.verbose
    ? []
    : [style.dim(`  ${count} ${count === 1 ? what.replace(/s$/, '') : what}: --verbose`)];
}

/** Short texts side by side, as many as the width holds. */
export function grid(style: Style, cells: readonly string[]): string[] {
  const lines: string[] = [];
  for (const cell of cells) {
    const line = lines.at(-1) ?? '';
    const at = 2 + CELL_WIDTH * Math.ceil(displayWidth(line) / CELL_WIDTH);
    if (line === '' || at + displayWidth(cell) > style.width) lines.push(`  ${cell}`);
    else lines[lines.length - 1] = padTo(line, at) + cell;
  }
  return lines;
}

/** The mark for the result of a check. Null means that the check could not be made. */
export function mark(style: Style, ok: boolean | null): string {
  return ok === null ? style.dim('-') : style.state(ok ? 'ok' : 'FAIL');
}

/** Checks, side by side. A failed check or one with a long text gets its own lines. */
export function* checks(style: Style, list: readonly { ok: boolean | null; detail: string }[]): Lines {
  let row: string[] = [];
  for (const { ok, detail } of list) {
    const before = `${padTo(mark(style, ok), 2)}  `;
    const lines = hang(style, `  ${before}`, detail);
    if (ok !== false && lines.length === 1) row.push(before + escapePart(detail));
    else {
      yield* [...grid(style, row), ...lines];
      row = [];
    }
  }
  yield* grid(style, row);
}

/** Findings as every screen shows them: the worst first, where it is, and what to do. */
export function* findingLines(findings: readonly Finding[], style: Style): Lines {
  const words = { error: style.bad('ERROR'), warn: style.caution('warn '), info: 'info ' };
  const sorted = Object.keys(words).flatMap((severity) => findings.filter((finding) => finding.severity === severity));
  const telling = sorted.filter(({ severity }) => style.verbose || severity !== 'info');
  const shown = shortList(style, telling, SHOWN_FINDINGS);
  for (const { severity, member, file, byteOffset, message, fix, [NAMES_PLACE]: namesPlace = false } of shown) {
    const where = [file ?? [], byteOffset === null ? [] : `byte ${byteOffset}`].flat().join(', ');
    const place = where === '' || namesPlace ? '' : `${where}: `;
    // A place that could not be read is both the member and the file.
    const whose = member === null || (namesPlace && member === where) ? '' : `${member}  `;
    const text = `${whose}${place}${message}${fix === '' ? '' : `. ${fix}`}`;
    yield* hang(style, `  ${words[severity]}  `, text);
  }
  yield* rest(style, sorted.length - shown.length);
}

/** A label and its text. Nothing is printed for null or an empty list. */
export type Paragraph = readonly [label: string, text: string | readonly string[] | null, paint?: Paint | undefined];

/** Labels with their text wrapped beside them. */
export function paragraphs(style: Style, list: readonly Paragraph[], width = LABEL_WIDTH): string[] {
  return list.flatMap(([label, text, paint = String]) =>
    [text ?? []].flat().flatMap((line, at) => hang(style, `  ${padTo(at === 0 ? paint(label) : '', width)}  `, line)),
  );
}

/** A style that never wraps, for text that is copied or read by a program. */
export function unwrapped(style: Style): Style {
  return { ...style, terminal: false, width: Infinity };
}

/** Wraps the text after `before` with a hanging indent, at a width that is easy to read. */
export function hang(style: Style, before: string, text: string): string[] {
  return wrapAfter(before, text, style.terminal ? Math.min(style.width, TEXT_WIDTH) : style.width);
}

export interface ShownStep {
  readonly id: string;
  /** Absent in a preview. */
  readonly status?: 'done' | 'already' | 'failed' | 'not-started';
  readonly durationMs?: number;
  readonly detail?: string;
}

/** The steps of a change, numbered: the status, duration and detail of each. */
export function steps(style: Style, list: readonly ShownStep[]): string[] {
  const cells = list.map(({ id, status = '', durationMs }, at) => {
    const time = durationMs !== undefined && /done|failed/.test(status) ? secondsWords(durationMs) : '';
    return [`${at + 1} ${id}`, style.state(status === 'failed' ? 'FAIL' : status.replace('-', ' ')), time];
  });
  const rows = listing(unwrapped(style), cells);
  const width = Math.max(...rows.map(displayWidth));
  return rows.flatMap((row, at) => hang(style, `${padTo(row, width)}  `, list[at]?.detail ?? ''));
}

/** Steps to do by hand under a heading that says where. A command is never wrapped, because it is copied. */
export function* manualLines(heading: string, steps: readonly (ManualStep | string)[], style: Style): Lines {
  if (steps.length === 0) return;
  yield* hang(style, '  ', heading);
  for (const step of steps) {
    const { text, command }: ManualStep = typeof step === 'string' ? { text: step } : step;
    yield* hang(style, '    - ', text);
    for (const line of command?.split('\n') ?? []) yield `      ${line}`;
  }
}

/** The findings that are more than information. */
export function warningLines(findings: readonly Finding[], style: Style): Lines {
  return findingLines(
    findings.filter(({ severity }) => severity !== 'info'),
    style,
  );
}
