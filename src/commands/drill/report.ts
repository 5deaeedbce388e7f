import { Args } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { readPastRuns } from '../../cli/data/drill-history.ts';
import { repoFlag } from '../../cli/data/flags.ts';
import { historyFlag } from '../../cli/practice/drill-session.ts';
import { drillScreen } from '../../cli/render/drill.ts';
import { reportFormat } from '../../cli/flags/report-format.ts';
import { UsageError } from '../../engine/errors.ts';
import { locateRecord, readRecord, runsBefore } from '../../engine/workflows/drill/history.ts';
import type { DrillRecord } from '../../engine/model/drill-record.ts';
import { command, shellCommand } from '../../engine/model/command.ts';
import { choiceFlag, outputFlag, profileFlag } from '../../cli/flags/common.ts';
import { writeOutput } from '../../cli/flags/output-file.ts';

const FORMATS = ['table', 'md', 'html', 'json', 'junit', 'yaml'] as const;

export default class DrillReport extends BaseCommand<DrillRecord> {
  static override summary = 'Print or write the report of a drill';
  static override description = `Reads the directory that drill run --output wrote, or a record from the history. The
HTML report is a single printable file without scripts, and includes the trend over past runs.

With --repo, the argument is the id of a run that drill history --repo --verbose lists. A repository keeps no command
lines and no output of checks, so the report is shorter unless the directory of past runs has that run too.`;
  static override examples = ['results -o report.html', 'drills/history/2026-03-14-7f21.json --format junit'];
  static override commonFlags = ['output', 'format', 'history'];
  static override args = {
    record: Args.string({
      required: true,
      description: 'Result file of a drill run, or the directory that drill run --output wrote',
    }),
  };
  static override flags = {
    format: choiceFlag(FORMATS, 'Output format (default table, or from the file name)'),
    output: outputFlag('<[host:]file>', 'File to create'),
    history: historyFlag('Directory of past runs, for the trend'),
    repo: repoFlag,
    profile: profileFlag,
  };

  protected async execute(): Promise<Answer<DrillRecord>> {
    const { args, flags } = await this.parse(DrillReport);
    const { pageOfDrill } = await import('../../engine/workflows/drill/page.ts');
    const { renderHtml } = await import('../../engine/report/html.ts');
    const { renderJunit } = await import('../../engine/report/junit.ts');
    const { renderMarkdown } = await import('../../engine/report/markdown.ts');
    const { records, findings } = await readPastRuns(flags.history, [flags.repo ?? []].flat());
    const record =
      flags.repo === undefined
        ? readRecord(locateRecord(args.record))
        : records.find(({ drillId }) => drillId === args.record);
    if (record === undefined)
      throw new UsageError(`the history of ${flags.repo} has no run ${args.record}`, 'Give the id of a run', {
        next: [command('drill history', [], { repo: flags.repo, verbose: true })],
      });
    const page = pageOfDrill(record, records);
    if (flags.output !== undefined && (flags.format === 'table' || flags.format === 'yaml'))
      throw new UsageError(
        `--format ${flags.format} is for the terminal, not for a file`,
        'Leave out --format: the file extension sets the format (html, md, json, xml)',
      );
    // Without --format the file extension sets the format.
    const format =
      flags.output === undefined
        ? (flags.format ?? 'table')
        : reportFormat(flags.format, flags.output, ['md', 'html', 'json', 'junit']);
    const text = {
      html: () => renderHtml(page),
      junit: () => renderJunit(page),
      md: () => renderMarkdown(page),
      json: () => `${JSON.stringify(record, null, 1)}\n`,
    }[format];
    if (flags.output !== undefined && text !== undefined) {
      const { isLocal } = await writeOutput(flags.output, text());
      return {
        data: record,
        findings,
        next: isLocal ? [shellCommand('open', flags.output)] : [],
        screen: (style) => [`${style.good('WRITTEN')}  ${flags.output}`],
        markdown: () => [`Written to ${flags.output}.`],
      };
    }
    const lines = (): string[] => text?.().trimEnd().split('\n') ?? [];
    return {
      data: record,
      findings,
      screen: (style) => (text === undefined ? drillScreen(record, runsBefore(record, records), style) : lines()),
      markdown: lines,
    };
  }
}
