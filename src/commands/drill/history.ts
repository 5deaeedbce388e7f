import path from 'node:path';
import { Flags } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { repoFlag } from '../../cli/data/flags.ts';
import { readPastRuns } from '../../cli/data/drill-history.ts';
import { writeOutput } from '../../cli/flags/output-file.ts';
import { historyFlag } from '../../cli/practice/drill-session.ts';
import { durationFlag, givenFlags, outputFlag, textFlag } from '../../cli/flags/common.ts';
import { drillHistoryScreen } from '../../cli/render/drill.ts';
import { findingLines } from '../../cli/render/screen.ts';
import {
  DUE_AFTER_DAYS,
  isAhead,
  runsBefore,
  type DrillSummary,
  summarizeHistory,
} from '../../engine/workflows/drill/history.ts';
import { PRACTICE_ENGINE } from '../../engine/workflows/drill/engines.ts';
import { EXIT, UsageError } from '../../engine/errors.ts';
import { finding } from '../../engine/model/finding.ts';
import { drillName } from '../../engine/workflows/drill/page.ts';
import type { DrillRecord } from '../../engine/model/drill-record.ts';
import { SNAPSHOT_REHEARSAL, SNAPSHOT_VERIFICATION } from '../../engine/model/drill-names.ts';
import {
  command,
  type Command,
  type CommandFlags,
  commandText,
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
  standings: DrillSummary[];
  runs: ListedRun[];
  /** Scenarios that last passed too long ago, and requested ones that have never run. */
  due: string[];
}

const DAY_MS = 86_400_000;

export default class DrillHistory extends BaseCommand<DrillHistoryReport> {
  static override summary = 'Show past drills, their trends, and which ones are due';
  static override description = `Lists the results of earlier runs. A drill is due if it has never passed, or if it last
passed more than --max-age ago. You get a warning if a measured time is more than 50% above the median of earlier runs,
even if it is within its limit. The results of snapshot rehearse are listed as the drill snapshot-rehearsal.

With --repo, it shows the history that a backup repository keeps of its restore drills and rehearsals, together with
that of the directory if --history is given too. A rehearsal is then also due if the timeline, the age recipients or the
seal have changed since. The runs of snapshot verify are listed as snapshot-verification, which is due only if
--scenario names it.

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
    repo: repoFlag,
    scenario: textFlag('<name>', 'Show only this drill'),
    due: Flags.boolean({ summary: 'Exit 10 if a drill is due (for cron or a systemd timer)' }),
    'max-age': durationFlag({ summary: `Age at which a drill is due again (default ${DUE_AFTER_DAYS}d)` }),
    output: { ...outputFlag('<[host:]file>', 'HTML page to create'), exclusive: ['scenario'] },
    period: textFlag('<period>', 'Period of the page, such as 2027-Q1 (default: 4 quarters)', {
      dependsOn: ['output'],
    }),
  };

  protected async execute(): Promise<Answer<DrillHistoryReport>> {
    const { flags, metadata } = await this.parse(DrillHistory);
    const { repo, output } = flags;
    const now = new Date();
    const period = parsePeriod(flags.period, now);
    if (output !== undefined) requireHtml(output);
    const directory = repo === undefined || !metadata.flags['history']?.setFromDefault ? flags.history : undefined;
    const sources = [directory ?? [], repo ?? []].flat();
    const { records, findings, outdated } = await readPastRuns(directory, repo);
    if (directory !== undefined) findings.push(...warnOfUnfinishedDrills(directory));
    const wanted = records.filter((record) => flags.scenario === undefined || record.scenario === flags.scenario);
    for (const run of wanted.filter((run) => isAhead(run, now)))
      findings.push(
        finding(
          'drill-from-the-future',
          'warn',
          `${run.drillId} is dated ${run.startedAt}, which is in the future: it does not count as a past run`,
          { fix: 'Correct the clock, and run the drill again' },
        ),
      );
    const warnings = findings.map(({ message }) => message);
    const request = { period, now, sources, warnings, tool: this.config.version };
    const opening = output === undefined ? [] : await writePage(output, wanted, request);
    const judged = wanted.filter(({ scenario }) => scenario !== SNAPSHOT_VERIFICATION || scenario === flags.scenario);
    const standings = summarizeHistory(judged, now, flags['max-age'] ?? DUE_AFTER_DAYS * DAY_MS, outdated);
    const missing =
      standings.length > 0 ? [] : [flags.scenario ?? (repo === undefined ? 'quorum-loss-3' : SNAPSHOT_REHEARSAL)];
    const due = [
      ...new Set([...missing, ...standings.filter((standing) => standing.isDue).map((standing) => standing.scenario)]),
    ];
    // Suggested commands repeat --history. A run that is stored elsewhere would leave the drill due.
    const kept = givenFlags({ history: DrillHistory.flags.history }, flags);
    for (const standing of standings)
      for (const { measure, percent } of standing.regressions)
        findings.push(
          finding(
            'drill-regression',
            'warn',
            `${standing.scenario}: ${measure} of ${standing.lastId} is ${percent} % above the median of earlier runs`,
            { fix: repo === undefined ? compareCommand(standing, wanted, kept) : '' },
          ),
        );
    const late = standings.filter(({ isDue }) => isDue);
    const { catalogue } = await import('../../engine/workflows/drill/scenarios/index.ts');
    const run = (drill: string): Command => {
      if (drill === SNAPSHOT_VERIFICATION && repo !== undefined) return command('snapshot verify', [], { repo });
      if (drill !== SNAPSHOT_REHEARSAL) return command('drill run', [drill], kept);
      return command('snapshot rehearse', repo === undefined ? [placeholder('snapshot')] : [], { ...kept, repo });
    };
    // A drill that used other servers or another size than the built-in one is repeated from its record.
    const isNamed = ({ scenario, engine, nodes }: DrillSummary): boolean =>
      engine === PRACTICE_ENGINE && catalogue().some((drill) => drill.name === scenario && drill.nodes === nodes);
    const again = [
      ...missing.map(run),
      ...late.map((drill) =>
        drill.cluster?.command !== undefined
          ? { line: drill.cluster.command }
          : run(isNamed(drill) ? drill.scenario : path.join(flags.history, `${drill.lastId}.json`)),
      ),
    ];
    const shownDue = late.map(drillName);
    return {
      data: { standings, runs: wanted.map(toListedRun), due },
      findings,
      exits: flags.due && due.length > 0 ? [EXIT['objective-missed']] : [],
      next: [...opening, ...again.slice(0, 3)],
      *screen(style) {
        yield* drillHistoryScreen(
          { standings, runs: wanted, due: [...missing, ...shownDue], directory: sources.join(' and ') },
          style,
        );
        // Regressions have a line of their own there.
        yield* findingLines(
          findings.filter((finding) => finding.rule !== 'drill-regression'),
          style,
        );
        if (output !== undefined) yield `${style.good('WRITTEN')}  ${output}  ${period.name}`;
      },
    };
  }
}

function requireHtml(file: string): void {
  if (!/\.html?$/i.test(file))
    throw new UsageError(`-o ${file}: the page is written as HTML`, 'End its name with .html. For data, use --json');
}

/** Returns the command that opens the page, if it is on this machine. */
async function writePage(file: string, records: readonly DrillRecord[], request: HistoryRequest): Promise<Command[]> {
  const { pageOfHistory } = await import('../../engine/workflows/drill/history-page.ts');
  const { renderHistoryHtml } = await import('../../engine/report/history-html.ts');
  const { isLocal } = await writeOutput(file, renderHistoryHtml(pageOfHistory(records, request)));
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
