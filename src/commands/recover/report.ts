import crypto from 'node:crypto';
import path from 'node:path';
import { pickAgain, verifyCommand } from '../../cli/recover/after-apply.ts';
import type { Answer } from '../../cli/frame/base-command.ts';
import { CaseCommand, caseFlags, planArg } from '../../cli/recover/case-command.ts';
import { meansRunOnHosts, openRun } from '../../cli/recover/undo-run.ts';
import { escapeControl, escapeJson } from '../../cli/frame/escape.ts';
import { reportFormat, type ReportFormat } from '../../cli/flags/report-format.ts';
import { UsageError } from '../../engine/errors.ts';
import type { ReportPage } from '../../engine/model/report-page.ts';
import { lastDirectory } from '../../engine/operations/install/status.ts';
import {
  caseDirectories,
  planFiles,
  readPlanText,
  refuseSeveralCases,
} from '../../engine/operations/install/case/case-files.ts';
import { buildRunPage } from '../../engine/workflows/recover/report/page.ts';
import { readSingleSteps } from '../../engine/workflows/recover/report/single-steps.ts';
import { isDone } from '../../engine/workflows/recover/report/statement.ts';
import { type PlanFiles, readCase, hasMadePlan, RUN_FILE } from '../../engine/workflows/recover/report/read-case.ts';
import { readLatestReport } from '../../engine/workflows/recover/run/report.ts';
import type { RunReport } from '../../engine/model/run-report.ts';
import { isFile } from '../../engine/system/file-source.ts';
import { renderHtml } from '../../engine/report/html.ts';
import { verdictTone } from '../../engine/report/words.ts';
import { renderMarkdown } from '../../engine/report/markdown.ts';
import { planCommand, type PlanName, undoCommand } from '../../engine/operations/install/plan/commands.ts';
import { type Command, formatCommand, withFlags } from '../../engine/model/command.ts';
import { choiceFlag, outputFlag, profileFlag } from '../../cli/flags/common.ts';
import { writeOutput } from '../../cli/flags/output-file.ts';
import { showSize } from '../../engine/model/measure-words.ts';
import { checkRunJournal } from '../../engine/workflows/recover/run/run-case.ts';
import { findRemovedCase, findRemovedData } from '../../cli/recover/removed.ts';
import { finding } from '../../engine/model/finding.ts';
import { describeRemoval, RemovedError } from '../../engine/operations/change/removals.ts';
import { showWarning } from '../../cli/frame/output-options.ts';

export interface RecoverReport {
  page: ReportPage;
  /** The file that was written; null when the report went to stdout. */
  output: { path: string; format: ReportFormat; bytes: number; sha256: string } | null;
}

const FORMATS: readonly ReportFormat[] = ['md', 'html', 'json'];

export default class RecoverReportCommand extends CaseCommand<RecoverReport> {
  static override summary = 'Write a report of the recovery';
  static override description = `The report says what failed, what was done, and what is and is not proven. It lists
every command, check and digest in the case directory. You can also report on an unfinished recovery, which is marked as
unfinished.

The HTML report is a single printable file without scripts.`;
  static override examples = ['', '-o report.html', '5c2e91 --format md'];
  static override commonFlags = ['output', 'format', 'case'];
  static override args = { plan: planArg };
  static override flags = {
    format: choiceFlag(FORMATS, 'Format (default: from the file name, else md)'),
    output: outputFlag('<[host:]file>', 'File to create (default: stdout)'),
    ...caseFlags,
    profile: profileFlag,
  };

  protected async execute(): Promise<Answer<RecoverReport>> {
    const { args, flags } = await this.parse(RecoverReportCommand);
    const format =
      this.globals.json && flags.output === undefined ? 'json' : reportFormat(flags.format, flags.output, FORMATS);
    const findings = (flags.case === undefined ? caseDirectories() : [flags.case]).flatMap(checkRunJournal);
    const run = args.plan === undefined && (await meansRunOnHosts(flags)) ? await openRun(flags) : null;
    await run?.opened?.close();
    // The cases in this directory may be those of another cluster than the profile's.
    const removedCase = run === null ? findRemovedCase(flags.case, args.plan) : null;
    if (removedCase !== null) throw new RemovedError(removedCase);
    const removedData = run === null ? findRemovedData(flags.case) : (run.removal ?? null);
    const removed = removedData === null ? [] : [describeRemoval(removedData)];
    findings.push(...removed.map((message) => finding('data-removed', 'warn', message)));
    // Stdout may hold the report itself.
    for (const { message } of findings) showWarning(message);
    const { page: read, next } = await this.readPage(args.plan, run?.journal.caseDir ?? flags.case);
    const page = { ...read, provenance: [...read.provenance, ...removed.map((value) => ({ name: 'removed', value }))] };
    const text = renderPage(page, format);
    const lines = (): string[] => text.trimEnd().split('\n');
    if (flags.output === undefined || flags.output === '-') {
      if (this.globals.json && flags.output === '-')
        throw new UsageError('--json and -o - both want stdout', 'Leave one of them out');
      return { data: { page, output: null }, findings, next, screen: lines, markdown: lines };
    }
    await writeOutput(flags.output, text);
    const output = {
      path: flags.output,
      format,
      bytes: Buffer.byteLength(text),
      sha256: crypto.createHash('sha256').update(text).digest('hex'),
    };
    return {
      data: { page, output },
      findings,
      next,
      markdown: () => [`${page.verdict}: report written to ${escapeControl(output.path)}`],
      screen: (style) => [
        style.strong(style[verdictTone(page.verdict)](page.verdict)) +
          `  ${escapeControl(page.title)}  report in ${escapeControl(output.path)}  ${showSize(output.bytes)}`,
        ...(page.failure === null ? [] : [`  ${escapeControl(page.failure.text)}`]),
        `  ${style.dim(`sha256 ${output.sha256}`)}`,
      ],
    };
  }

  /** A plan that is named is reported by itself, unless it is the plan of the case's run. */
  private async readPage(
    word: string | undefined,
    given: string | undefined,
  ): Promise<{ page: ReportPage; next: Command[] }> {
    const { version } = this.config;
    const run = word === undefined ? findRun(given) : null;
    if (run !== null) return { page: await buildRunPage(run, version), next: [] };
    const { plan, file, caseDir, name } = await this.openPlan(word, given);
    const own = readLatestReport(caseDir);
    if (own !== null && hasMadePlan(own, file)) return { page: await buildRunPage(own, version), next: [] };
    const files = await readCase(caseDir, file, plan, readPlanText(file));
    const steps = readSingleSteps(files, formatCommand(undoCommand(plan, name)));
    return { page: await buildRunPage(steps, version, files), next: await nextFor(steps, files, name) };
  }
}

function renderPage(page: ReportPage, format: ReportFormat): string {
  if (format === 'json') return `${escapeJson(JSON.stringify(page, null, 2))}\n`;
  return format === 'html' ? renderHtml(page) : renderMarkdown(page);
}

/**
 * The record of `recover run` in the given case, or in the only case here. Such a case may have no plan.
 * @throws {UsageError} If there are several cases.
 */
function findRun(given: string | undefined): RunReport | null {
  if (given !== undefined) return readLatestReport(given);
  const hasRun = (caseDir: string): boolean =>
    isFile(path.join(caseDir, RUN_FILE)) || readLatestReport(caseDir) !== null;
  const all = caseDirectories();
  const first = all.find(hasRun);
  if (first === undefined) return null;
  refuseSeveralCases(all.filter((caseDir) => hasRun(caseDir) || planFiles(caseDir).length > 0));
  return readLatestReport(first);
}

/** What stands between this case and a good report. */
async function nextFor(run: RunReport, { plan, caseDir }: PlanFiles, name: PlanName): Promise<Command[]> {
  if (run.state === 'done') return [];
  // The result does not run any more: what is left to do is to choose again.
  if (run.state === 'undone') return pickAgain(lastDirectory(plan, caseDir) ?? plan.dataDir);
  const verify = await verifyCommand(plan, name);
  if (!isDone(run, 'apply')) return [planCommand('recover status', name)];
  return [verify ?? withFlags(planCommand('recover verify', name), { check: '<command>' })];
}
