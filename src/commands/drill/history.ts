import path from 'node:path';
import { Flags } from '@oclif/core';
import { type Answer, BaseCommand } from '../../cli/frame/base-command.ts';
import { repoFlag } from '../../cli/data/flags.ts';
import { historyFlag } from '../../cli/practice/drill-session.ts';
import { durationFlag, givenFlags, textFlag } from '../../cli/flags/common.ts';
import { drillHistoryScreen } from '../../cli/render/drill.ts';
import { findingLines } from '../../cli/render/screen.ts';
import {
  DUE_AFTER_DAYS,
  isAhead,
  readHistory,
  runsBefore,
  type DrillSummary,
  summarizeHistory,
} from '../../engine/workflows/drill/history.ts';
import { PRACTICE_ENGINE } from '../../engine/workflows/drill/engines.ts';
import { EXIT } from '../../engine/errors.ts';
import { finding } from '../../engine/model/finding.ts';
import { drillName } from '../../engine/workflows/drill/page.ts';
import type { DrillRecord, DrillRestore } from '../../engine/model/drill-record.ts';
import { RESTORE_DRILL, SNAPSHOT_REHEARSAL, SNAPSHOT_VERIFICATION } from '../../engine/model/drill-names.ts';
import {
  command,
  type Command,
  type CommandFlags,
  commandText,
  flagWords,
  formatCommand,
  placeholder,
  PROGRAM,
  shellCommand,
  type Word,
} from '../../engine/model/command.ts';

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

With --repo, it shows the history that a backup repository keeps of its manual and scheduled rehearsals. A rehearsal is
then also due if the timeline, the age recipients or the seal have changed since. The runs of snapshot verify are listed
as snapshot-verification, which is due only if --scenario names it.`;
  static override examples = [
    '',
    '--due --scenario quorum-loss-3 --max-age 30d',
    '--repo s3://backups/etcd --due --max-age 8d',
  ];
  static override commonFlags = ['scenario', 'due', 'max-age', 'history', 'repo'];
  static override flags = {
    history: historyFlag(),
    repo: { ...repoFlag, exclusive: ['history'] },
    scenario: textFlag('<name>', 'Show only this drill'),
    due: Flags.boolean({ summary: 'Exit 10 if a drill is due (for cron or a systemd timer)' }),
    'max-age': durationFlag({ summary: `Age at which a drill is due again (default ${DUE_AFTER_DAYS}d)` }),
  };

  protected async execute(): Promise<Answer<DrillHistoryReport>> {
    const { flags } = await this.parse(DrillHistory);
    const { repo } = flags;
    const { records, findings, outdated } =
      repo === undefined ? { ...readHistory(flags.history), outdated: undefined } : await readRepository(repo);
    const wanted = records.filter((record) => flags.scenario === undefined || record.scenario === flags.scenario);
    const now = new Date();
    for (const run of wanted.filter((run) => isAhead(run, now)))
      findings.push(
        finding(
          'drill-from-the-future',
          'warn',
          `${run.drillId} is dated ${run.startedAt}, which is in the future: it does not count as a past run`,
          { fix: 'Correct the clock, and run the drill again' },
        ),
      );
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
      next: again.slice(0, 3),
      *screen(style) {
        yield* drillHistoryScreen(
          { standings, runs: wanted, due: [...missing, ...shownDue], directory: repo ?? flags.history },
          style,
        );
        // Regressions have a line of their own there.
        yield* findingLines(
          findings.filter((finding) => finding.rule !== 'drill-regression'),
          style,
        );
      },
    };
  }
}

async function readRepository(repo: string) {
  const { openRepository } = await import('../../engine/workflows/repository/open.ts');
  const { readRepositoryHistory } = await import('../../engine/workflows/drill/repository-history.ts');
  return readRepositoryHistory(await openRepository(repo), ({ kind, content }, isEncrypted) => {
    const flags = { repo, identity: isEncrypted ? placeholder('file') : undefined };
    if (kind === 'drill') return formatCommand(repeatRestore(flags, content?.place));
    return kind === 'rehearsal'
      ? commandText('snapshot rehearse', [], flags)
      : commandText('snapshot verify', [], flags);
  });
}

/** The repository does not keep the operator's checks. */
function repeatRestore(flags: Record<string, Word | undefined>, place: DrillRestore['place'] | undefined): Command {
  const flag = { hosts: 'host', statefulset: 'statefulset', containers: 'container', local: null }[
    place?.kind ?? 'hosts'
  ];
  const targets = flag === null ? {} : { [flag]: place?.names.join(',') || placeholder('spares') };
  return shellCommand(PROGRAM, 'drill', 'run', RESTORE_DRILL, ...flagWords({ ...flags, ...targets }));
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
