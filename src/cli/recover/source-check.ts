import { EXIT } from '../../engine/errors.ts';
import { formatCommand, type ToolCommand, withFlags } from '../../engine/model/command.ts';
import { finding } from '../../engine/model/finding.ts';
import type { RunReport } from '../../engine/model/run-report.ts';
import type { SourceCheck } from '../../engine/model/source-check.ts';
import { undoRunCommand } from '../../engine/workflows/recover/run/run-case.ts';
import type { Answer } from '../frame/base-command.ts';
import { runLines } from '../render/run.ts';

type RunCommand = ToolCommand<'recover run'>;

/** The answer of a run whose cluster serves values that are false, or were not checked. */
export function answerUnproven(
  report: RunReport,
  { verdict, reason }: SourceCheck,
  { shown, again }: { readonly shown: RunCommand; readonly again: RunCommand },
  overrides: readonly string[],
): Answer<RunReport> {
  const accept = formatCommand(withFlags(again, { override: [...new Set([...overrides, 'source-unproven'])] }));
  const { fix, next } = {
    repairable: {
      fix: 'Put the true values back with --repair-values. A key that has been written since stays as it is.',
      next: [withFlags(again, { 'repair-values': true })],
    },
    damaged: {
      fix: `Undo the run, which takes back the writes since, and recover again from all of the data. To keep the cluster as it is:\n${accept}`,
      next: [undoRunCommand(report.caseDir), withFlags(shown, { salvage: true, 'repair-values': false })],
    },
    unknown: {
      fix: `Correct the cause, and run the command again. To end the run without the check:\n${accept}`,
      next: [again],
    },
  }[verdict];
  return {
    data: report,
    findings: [finding('source-unproven', 'error', reason, { fix })],
    findingsDecide: false,
    exits: [verdict === 'unknown' ? EXIT.unverifiable : EXIT.findings],
    next,
    screen: (style) => runLines(report, style, fix),
  };
}
