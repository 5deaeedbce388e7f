import { EXIT } from '../../engine/errors.ts';
import type { Command } from '../../engine/model/command.ts';
import { finding } from '../../engine/model/finding.ts';
import { counted } from '../../engine/model/measure-words.ts';
import type { LogCondition, LogReport } from '../../engine/workflows/doctor/log/explain.ts';
import { MAX_LINE_BYTES, type SkippedText } from '../../engine/workflows/doctor/log/read-lines.ts';
import type { LoggedError } from '../../engine/workflows/doctor/log/scan.ts';
import type { Answer } from '../frame/base-command.ts';
import { diagnosisLines } from './diagnosis.ts';
import { hang, head, shortTable } from './screen.ts';
import type { Lines, Style } from './style.ts';

const MAX_FURTHER_CAUSES = 3;
const WHOLE_LINES = 'Save the log with journalctl --no-pager, or with systemctl status --full';
const SHORTER_LINES =
  'Save the log with one record on each line. If it has that form already, read the long lines yourself';
const AS_TEXT = 'Save the log as UTF-8. If it is that already, a crash may have destroyed the records there';

/** The answer of `doctor --log`. */
export function logAnswer(report: LogReport, next: readonly Command[]): Answer<LogReport> {
  const { diagnosis, cutLines } = report;
  const gaps = listGaps(report);
  const cut = `a pager has cut ${counted(cutLines, 'line')}, so their errors may be missing`;
  return {
    data: report,
    findings: [
      ...(diagnosis === null ? [] : [finding('doctor-log', 'error', diagnosis.summary, { fix: diagnosis.repair })]),
      ...(cutLines === 0 ? [] : [finding('doctor-log-cut', 'info', cut, { fix: WHOLE_LINES })]),
      ...gaps.map(({ rule, message, fix }) => finding(rule, 'warn', message, { fix })),
    ],
    exits: gaps.length === 0 ? [] : [EXIT.unverifiable],
    next,
    *screen(style) {
      yield* verdictLines(report, style);
      yield* diagnosisLines(diagnosis, [], style);
      if (diagnosis === null && report.conditions.length > 0) yield '';
      yield* conditionLines(report.conditions, style);
      yield* furtherCauseLines(report, style);
      const [latest] = report.conditions;
      if (diagnosis === null && latest !== undefined)
        yield* ['', ...hang(style, '  ', `The last of these: line ${latest.lineNumber}: ${latest.line}`)];
      yield* errorLines(report, style);
      for (const note of report.notes ?? []) yield* ['', ...hang(style, '  ', note)];
      if (cutLines > 0) yield* ['', ...hang(style, '  ', `Note: ${cut}. ${WHOLE_LINES}.`)];
      for (const { message, fix } of gaps) yield* ['', ...hang(style, '  ', `Warning: ${message}. ${fix}.`)];
    },
  };
}

/** The parts of the log that could not be read. */
function listGaps({ skipped, binaryLines }: LogReport): { rule: string; message: string; fix: string }[] {
  const gaps = [];
  if (skipped !== undefined)
    gaps.push({ rule: 'doctor-log-skipped', message: describeSkipped(skipped), fix: SHORTER_LINES });
  if (binaryLines !== undefined) {
    const message = `${counted(binaryLines, 'line is', 'lines are')} not UTF-8 text`;
    gaps.push({ rule: 'doctor-log-binary', message, fix: AS_TEXT });
  }
  return gaps;
}

function describeSkipped({ lines, bytes, firstLine }: SkippedText): string {
  const where = lines === 1 ? `line ${firstLine}` : `${counted(lines, 'line')}, first in line ${firstLine}`;
  return `only ${MAX_LINE_BYTES / 1024} KiB of a line are read, which left out ${counted(bytes, 'byte')} of ${where}`;
}

function* verdictLines(report: LogReport, style: Style): Lines {
  const { diagnosis, conditions, fork, kind, lines } = report;
  const context = [fork ?? kind ?? [], counted(lines, 'line')].flat().join('  ');
  if (diagnosis !== null) {
    const open = conditions.filter(({ isOpen }) => isOpen);
    yield* head(style, 'UNHEALTHY', counted(open.length, 'open condition'), context);
    return;
  }
  if (listGaps(report).length > 0) {
    yield* head(style, 'UNVERIFIED', 'a part of this log was not read', context);
    return;
  }
  const verdict = conditions.length === 0 ? 'no known fault in this log' : 'no fault is open at the end of this log';
  yield* head(style, 'UNKNOWN', verdict, context);
  yield* hang(style, '  ', 'That does not show that the server is healthy. Let doctor examine its cluster.');
}

/** `12-31 19:45:00`. */
function showTime(time: string | null): string {
  return time?.replace(/^(?:\d+|-)-(.{5})T(.{8}).*/, '$1 $2') ?? '';
}

function conditionLines(conditions: readonly LogCondition[], style: Style): string[] {
  if (conditions.length === 0) return [];
  const ifAny = (header: string, cell: (row: LogCondition) => string, drop: number) =>
    conditions.some((row) => cell(row) !== '') ? [{ header, cell, drop }] : [];
  const isUtc = conditions.some(({ time }) => time?.endsWith('Z'));
  return shortTable(style, conditions, [
    { header: 'STATE', cell: (row) => (row.isOpen ? style.bad('open') : 'over') },
    { header: 'CAUSE', cell: (row) => row.cause },
    ...ifAny('MEMBER', (row) => row.member ?? '', 4),
    ...ifAny('PEER', (row) => row.peer ?? '', 3),
    ...ifAny(isUtc ? 'FIRST (UTC)' : 'FIRST', (row) => showTime(row.since), 2),
    ...ifAny(isUtc ? 'LAST (UTC)' : 'LAST', (row) => showTime(row.time), 5),
    { header: 'TIMES', cell: (row) => row.count, align: 'right', drop: 1 },
    { header: 'LINE', cell: (row) => row.lineNumber, align: 'right' },
  ]);
}

/** Quotes one record for each further cause that is open, because the diagnosis may have chosen the wrong one. */
function* furtherCauseLines({ conditions, diagnosis }: LogReport, style: Style): Lines {
  const shown = new Set([diagnosis?.cause]);
  for (const { cause, isOpen, lineNumber, line, repair } of conditions) {
    if (!isOpen || shown.has(cause) || shown.size > MAX_FURTHER_CAUSES) continue;
    if (repair === undefined && diagnosis?.evidence.some((each) => each.endsWith(line)) === true) continue;
    shown.add(cause);
    yield* ['', ...hang(style, '  ', `Also open: ${cause}, line ${lineNumber}: ${line}`)];
    if (repair !== undefined) yield* hang(style, '  ', `If it remains after the first repair: ${repair}.`);
  }
}

function* errorLines({ errors, diagnosis }: LogReport, style: Style): Lines {
  const isEvidence = ({ line }: LoggedError): boolean =>
    diagnosis?.evidence.some((each) => each.endsWith(line)) === true;
  const others = errors.filter((error) => !isEvidence(error));
  if (others.length === 0) return;
  yield '';
  yield* hang(style, '  ', 'The last errors that no known message explains:');
  for (const { member, lineNumber, count, line } of others) {
    const where = [member ?? [], `line ${lineNumber}`, count > 1 ? `${count} times` : []].flat().join(', ');
    yield* hang(style, '    - ', `${where}: ${line}`);
  }
}
