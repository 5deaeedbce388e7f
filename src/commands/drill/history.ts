import path from 'node:path';
import { Flags } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { reposFlag } from '../../cli/data/flags.ts';
import { readPastRuns } from '../../cli/data/drill-history.ts';
import { writeOutput } from '../../cli/flags/output-file.ts';
import { historyFlag } from '../../cli/practice/drill-session.ts';
import { durationFlag, givenFlags, outputFlag, profileFlag, textFlag } from '../../cli/flags/common.ts';
import { drillHistoryScreen } from '../../cli/render/drill.ts';
import { findingLines } from '../../cli/render/screen.ts';
import {
  countsForDueDate,
  DUE_AFTER_DAYS,
  isAhead,
  runsBefore,
  type DrillSummary,
} from '../../engine/workflows/drill/history.ts';
import { type DueRun, judgeHistory, type JudgedHistory } from '../../engine/workflows/drill/judge-history.ts';
import { PRACTICE_ENGINE } from '../../engine/workflows/drill/engines.ts';
import { EXIT, UsageError } from '../../engine/errors.ts';
import { finding } from '../../engine/model/finding.ts';
import type { HistoryBackup } from '../../engine/model/history-page.ts';
import type { DrillRecord } from '../../engine/model/drill-record.ts';
import { REAL_RESTORE, SNAPSHOT_REHEARSAL, SNAPSHOT_VERIFICATION } from '../../engine/model/drill-names.ts';
import {
  command,
  type Command,
  type CommandFlags,
  commandText,
  formatCommand,
  placeholder,
  shellCommand,
} from '../../engine/model/command.ts';
import type { HistoryRequest } from '../../engine/workflows/drill/history-page.ts';
import { warnOfUnfinishedDrills } from '../../engine/workflows/drill/staging/drill-journal.ts';
import { parsePeriod } from '../../engine/workflows/drill/period.ts';

/** The fields of a record that the list of runs includes. */
const RUN_FIELDS = [
  'drillId',
  'scenario',
  'engine',
  'nodes',
  'cluster',
  'verdict',
  'startedAt',
  'rtoMs',
  'rpo',
  'electionMs',
  'durationMs',
  'tool',
] as const;

type ListedRun = Pick<DrillRecord, (typeof RUN_FIELDS)[number]>;

export interface DrillHistoryReport {
  backups: readonly HistoryBackup[];
  standings: DrillSummary[];
  runs: ListedRun[];
  /** Scenarios that last passed too long ago, and requested ones that have never run. */
  due: string[];
}

export default class DrillHistory extends BaseCommand<DrillHistoryReport> {
  static override summary = 'Show past drills, their trends, and which ones are due';
  static override description = `Lists the results of earlier runs. A drill is due if it has never passed, or if it last
passed more than ${DUE_AFTER_DAYS} days ago. You get a warning if a measured time is more than 50% above the median of earlier runs,
even if it is within its limit. The results of snapshot rehearse are listed as the drill snapshot-rehearsal.

Each backup is judged by its own evidence. It is due for a rehearsal until its newest state has been restored, and for
its first restore drill ${DUE_AFTER_DAYS} days after it began. --max-age sets the period of the drill that --scenario names, or else
that of the rehearsals. Only in a history without rehearsals, and without --repo, it is that of every drill.

With --repo, it shows the history that a backup repository keeps of its restore drills and rehearsals. If --history is
given too, it adds the runs there that are of this repository, and the drills that restore no backup. A rehearsal is then
also due if the timeline, the age recipients or the seal have changed since. The runs of snapshot verify are listed as
snapshot-verification, which is due only if --scenario names it.

With -o, it also writes one printable HTML page for a period: every drill, rehearsal and failure, the trend, and the
quarters without a drill. The period is a year, a quarter, a month, or a range such as 2026-05-01..2027-04-30, in UTC.`;
  static override examples = [
    '',
    '--due --scenario quorum-loss-3 --max-age 30d',
    '--repo s3://backups/etcd --due --max-age 8d',
    '--repo s3://backups/etcd --period 2026 -o history.html',
  ];
  static override commonFlags = ['scenario', 'due', 'max-age', 'history', 'repo', 'output', 'period'];
  static override flags = {
    history: historyFlag(),
    repo: reposFlag,
    profile: profileFlag,
    scenario: textFlag('<name>', 'Show only this drill'),
    due: Flags.boolean({ summary: 'Exit 10 if a drill is due (for cron or a systemd timer)' }),
    'max-age': durationFlag({
      summary: `Age at which a rehearsal, or --scenario, is due (default ${DUE_AFTER_DAYS}d)`,
    }),
    output: { ...outputFlag('<[host:]file>', 'HTML page to create'), exclusive: ['scenario'] },
    period: textFlag('<period>', 'Period of the page, such as 2027-Q1 (default: 4 quarters)', {
      dependsOn: ['output'],
    }),
  };

  protected async execute(): Promise<Answer<DrillHistoryReport>> {
    const { flags, metadata } = await this.parse(DrillHistory);
    const { repo: repos = [], output, scenario } = flags;
    const now = new Date();
    const period = parsePeriod(flags.period, now);
    if (output !== undefined) requireHtml(output);
    const directory = repos.length === 0 || !metadata.flags['history']?.setFromDefault ? flags.history : undefined;
    const sources = [directory ?? [], repos].flat();
    const { findings, ...past } = await readPastRuns(directory, repos);
    if (directory !== undefined) findings.push(...warnOfUnfinishedDrills(directory));
    const runs = past.records.filter(
      (run) => run.scenario !== REAL_RESTORE && run.scenario === (scenario ?? run.scenario),
    );
    for (const run of runs.filter((run) => isAhead(run, now)))
      findings.push(
        finding(
          'drill-from-the-future',
          'warn',
          `${run.drillId} is dated ${run.startedAt}, which is in the future: it does not count as a past run`,
          { fix: 'Correct the clock, and run the drill again' },
        ),
      );
    const warnings = findings.filter(({ severity }) => severity !== 'info').map(({ message }) => message);
    const judged = judgeHistory(past, { period, now, scenario, maxAgeMs: flags['max-age'], warnings });
    const { backups, standings, due } = judged;
    const request = { period, now, sources, warnings, tool: this.config.version };
    const opening = output === undefined ? [] : await writePage(output, runs, judged, request);
    // Suggested commands repeat --history. A run that is stored elsewhere would leave the drill due.
    const kept = givenFlags({ history: DrillHistory.flags.history }, flags);
    const { catalogue } = await import('../../engine/workflows/drill/scenarios/index.ts');
    const repeat = (run: DueRun): Command => {
      const { standing } = run;
      if (standing?.cluster != null && !isChosenPoint(standing, runs)) return { line: standing.cluster.command };
      if (standing === null || run.backup !== null) return suggestFirstRun(run, repos[0], kept);
      // A drill that used other servers or another size than the built-in one is repeated from its record.
      const isNamed =
        standing.engine === PRACTICE_ENGINE &&
        catalogue().some(({ name, nodes }) => name === standing.scenario && nodes === standing.nodes);
      return command(
        'drill run',
        [isNamed ? standing.scenario : path.join(flags.history, `${standing.lastId}.json`)],
        kept,
      );
    };
    for (const run of judged.lapses)
      findings.push(finding('drill-outdated', 'warn', run.lapse, { fix: `Run ${formatCommand(repeat(run))}` }));
    for (const standing of standings)
      for (const { measure, percent } of standing.regressions)
        findings.push(
          finding(
            'drill-regression',
            'warn',
            `${standing.scenario}: ${measure} of ${standing.lastId} is ${percent} % above the median of earlier runs`,
            { fix: repos.length === 0 ? compareCommand(standing, runs, kept) : '' },
          ),
        );
    // The stamp is about the whole history, and a history of practice drills has one only on its page.
    const isStamped = scenario === undefined && (backups.length > 0 || output !== undefined);
    return {
      data: { backups, standings, runs: runs.map(toListedRun), due: [...new Set(due.map((run) => run.scenario))] },
      findings,
      exits: flags.due && due.length > 0 ? [EXIT['objective-missed']] : [],
      next: [...opening, ...due.slice(0, 3).map(repeat)],
      *screen(style) {
        yield* drillHistoryScreen(judged, { runs, directory: sources.join(' and '), period, isStamped }, style);
        // Regressions have a line of their own there.
        yield* findingLines(
          findings.filter((finding) => finding.rule !== 'drill-regression'),
          style,
        );
        if (output !== undefined)
          yield `${style.good('WRITTEN')}  ${output}  ${period.name}: ${style.state(judged.stamp)}`;
      },
    };
  }
}

/** Repeating such a run would leave the rehearsal due. */
function isChosenPoint({ lastId }: DrillSummary, runs: readonly DrillRecord[]): boolean {
  return runs.some((run) => run.drillId === lastId && !countsForDueDate(run));
}

function suggestFirstRun({ scenario, backup }: DueRun, named: string | undefined, kept: { history?: string }): Command {
  if (scenario === SNAPSHOT_VERIFICATION && named !== undefined) return command('snapshot verify', [], { repo: named });
  const repo = backup?.source;
  const flags = { ...kept, repo, identity: backup?.basis?.recipients.length ? placeholder('file') : undefined };
  const file = repo === undefined ? placeholder('snapshot') : undefined;
  if (scenario === SNAPSHOT_REHEARSAL) return command('snapshot rehearse', [file], flags);
  if (backup === null) return command('drill run', [scenario], kept);
  return command('drill run', [scenario], { ...flags, snapshot: file });
}

function requireHtml(file: string): void {
  if (!/\.html?$/i.test(file))
    throw new UsageError(`-o ${file}: the page is written as HTML`, 'End its name with .html. For data, use --json');
}

/** Returns the command that opens the page, if it is on this machine. */
async function writePage(
  file: string,
  records: readonly DrillRecord[],
  judged: JudgedHistory,
  request: HistoryRequest,
): Promise<Command[]> {
  const { pageOfHistory } = await import('../../engine/workflows/drill/history-page.ts');
  const { renderHistoryHtml } = await import('../../engine/report/history-html.ts');
  const { isLocal } = await writeOutput(file, renderHistoryHtml(pageOfHistory(records, judged, request)));
  return isLocal ? [shellCommand('open', file)] : [];
}

function toListedRun(record: DrillRecord): ListedRun {
  return Object.fromEntries(RUN_FIELDS.map((field) => [field, record[field]])) as ListedRun;
}

/** The command that compares the last run with the one before it. */
function compareCommand(
  { lastId }: DrillSummary,
  records: readonly DrillRecord[],
  kept: CommandFlags<'drill compare'>,
): string {
  const last = records.find((record) => record.drillId === lastId);
  // A regression is measured against earlier runs, so one exists.
  const earlier = last === undefined ? undefined : runsBefore(last, records).at(-1);
  return commandText('drill compare', [earlier?.drillId, lastId], kept);
}
