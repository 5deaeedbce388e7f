import { type Command, formatCommand } from '../../engine/model/command.ts';
import { finding } from '../../engine/model/finding.ts';
import { counted, showList } from '../../engine/model/measure-words.ts';
import type { Diagnosis } from '../../engine/model/troubles.ts';
import type { LogReport } from '../../engine/workflows/doctor/log/explain.ts';
import type { Answer } from '../frame/base-command.ts';
import { hang, head, paragraphs, shortTable, unwrapped } from './screen.ts';
import type { Lines, Style } from './style.ts';

const LABEL_WIDTH = 11;

export function* diagnosisLines(diagnosis: Diagnosis | null, next: readonly Command[], style: Style): Lines {
  if (diagnosis === null) return;
  const { cause, summary, servers, evidence, repair, unconfirmed } = diagnosis;
  const where = servers.length === 0 ? '' : `: ${showList(servers)}`;
  yield* paragraphs(
    style,
    [
      ['Diagnosis', `${style.strong(summary + where)} ${style.dim(`(${cause})`)}`, style.bad],
      ['Evidence', evidence],
      ['Unconfirmed', unconfirmed],
      ['Repair', repair],
    ],
    LABEL_WIDTH,
  );
  yield* paragraphs(unwrapped(style), [['', next.map((each) => style.command(formatCommand(each)))]], LABEL_WIDTH);
  yield '';
}

/** The answer of `doctor --log`. */
export function logAnswer(report: LogReport, next: readonly Command[]): Answer<LogReport> {
  const { diagnosis, messages, kind, lines } = report;
  return {
    data: report,
    findings: diagnosis === null ? [] : [finding('doctor-log', 'error', diagnosis.summary, { fix: diagnosis.repair })],
    next,
    *screen(style) {
      const context = [report.fork ?? kind ?? [], counted(lines, 'line')].flat().join('  ');
      if (diagnosis === null) {
        yield* head(
          style,
          'UNKNOWN',
          messages.length === 0 ? 'no known fault in this log' : 'the known messages in this log seem to be over',
          context,
        );
        yield* hang(style, '  ', 'That does not show that the server is healthy. Let doctor examine its cluster.');
      } else yield* head(style, 'UNHEALTHY', counted(messages.length, 'known message'), context);
      yield* diagnosisLines(diagnosis, [], style);
      if (messages.length === 0) return;
      yield* shortTable(style, messages, [
        { header: 'LAST LINE', cell: (row) => row.lineNumber, align: 'right' },
        { header: 'TIMES', cell: (row) => row.count, align: 'right' },
        { header: 'MESSAGE', cell: (row) => row.message },
        { header: 'POSSIBLE CAUSES', cell: (row) => row.causes.join(', '), drop: 1 },
      ]);
    },
  };
}
