// The first screen of the history of a period: its verdict, its figures and its sentences.
import type { HistoryBackup, HistoryFailure, HistoryPage, Stamp, Tally } from '../model/history-page.ts';
import { counted, showList } from '../model/measure-words.ts';
import type { KeyFact, ReportTile, Tone } from '../model/report-page.ts';
import { plainTile } from './parts.ts';
import { objectiveValue } from './words.ts';

export const TONES: Readonly<Record<Stamp, Tone>> = {
  COMPLETE: 'good',
  'ON TRACK': 'good',
  INCOMPLETE: 'caution',
  GAPS: 'bad',
  FAILING: 'bad',
};

interface Figures extends Record<'restoreDrills' | 'rehearsals' | 'otherDrills', Tally> {
  readonly scheduled: number;
  /** The names of the other drills that are due. */
  readonly otherDue: readonly string[];
}

export function total(tally: Tally): number {
  return tally.pass + tally.fail + tally['could-not-run'];
}

export function summarizePeriod(
  { backups, failures, warnings }: Pick<HistoryPage, 'backups' | 'failures' | 'warnings'>,
  figures: Figures,
): Pick<HistoryPage, 'tiles' | 'keyFacts'> {
  const open = failures.filter(({ passedAt, weight }) => passedAt === null && weight !== 'none');
  const quarters = backups.flatMap((backup) => backup.quarters);
  const drilled = quarters.filter(({ drills }) => drills.pass > 0).length;
  const gaps = quarters.filter(({ isGap }) => isGap).length;
  const passed = (name: string, tally: Tally, note: string): ReportTile =>
    plainTile(
      name,
      total(tally) === 0 ? 'none' : `${tally.pass} of ${total(tally)}`,
      null,
      total(tally) === 0 ? '' : note,
    );
  const records: KeyFact = {
    name: 'Records',
    verdict: { text: counted(warnings.length, 'warning'), tone: 'caution' },
    value: 'See below.',
  };
  return {
    tiles: [
      plainTile(
        'Quarters drilled',
        drilled + gaps === 0 ? 'none' : `${drilled} of ${drilled + gaps}`,
        gaps > 0 ? false : null,
        backups.length > 1 ? `with a restore, over ${backups.length} backups` : 'with a restore',
      ),
      passed('Restore drills passed', figures.restoreDrills, 'of your own backup'),
      passed('Rehearsals passed', figures.rehearsals, `${figures.scheduled} ran on a schedule`),
      plainTile(
        'Runs not passed',
        String(countRuns(failures)),
        open.some(({ weight }) => weight === 'failure') ? false : null,
        failures.length === 0 ? '' : `${countRuns(open) || 'none'} still open`,
      ),
    ],
    keyFacts: [
      ...(backups.length === 0 ? [{ name: 'Backup', value: 'No restore of a backup is on record.' }] : []),
      ...backups.map((backup) => ({
        name: 'Backup',
        verdict: { text: backup.stamp, tone: TONES[backup.stamp] },
        value: [`${backup.name}.`, ...listShortfalls(backup), ...describeGap(backup)].join(' '),
      })),
      ...describeOthers(figures),
      describeFailures(failures, open),
      ...(warnings.length === 0 ? [] : [records]),
    ],
  };
}

/** What the evidence of a backup lacks, as sentences. */
export function listShortfalls({ quarters, drill, rehearsal }: HistoryBackup): string[] {
  const gaps = quarters.filter(({ isGap }) => isGap).map(({ name }) => name);
  const when = drill.isDue ? 'now' : `on ${drill.dueOn}`;
  return [
    gaps.length === 0 ? [] : `${showList(gaps)} ended without a restore drill that passed.`,
    drill.passedAt === null ? `No restore drill has proven it yet. One is due ${when}.` : [],
    drill.passedAt !== null && drill.isDue ? 'A restore drill is due now.' : [],
    rehearsal.isDue ? 'A rehearsal is due now.' : [],
  ].flat();
}

function describeGap({ longestGapMs }: HistoryBackup): string[] {
  if (longestGapMs === null) return ['No restore of its newest state has passed in this period.'];
  return [
    `The longest time without a proven restore of its newest state was ${objectiveValue('rpoMs', longestGapMs)}.`,
  ];
}

function describeOthers({ otherDrills, otherDue }: Figures): KeyFact[] {
  if (total(otherDrills) + otherDue.length === 0) return [];
  const value = `${otherDrills.pass} of ${total(otherDrills)} passed. They restore no backup, and count for none.`;
  if (otherDue.length === 0) return [{ name: 'Other drills', value }];
  const late = `${showList(otherDue)} ${otherDue.length === 1 ? 'is' : 'are'} due now.`;
  return [{ name: 'Other drills', verdict: { text: 'Due', tone: 'caution' }, value: `${value} ${late}` }];
}

function countRuns(failures: readonly HistoryFailure[]): number {
  return failures.reduce((sum, { count }) => sum + count, 0);
}

function describeFailures(failures: readonly HistoryFailure[], open: readonly HistoryFailure[]): KeyFact {
  const name = 'Failures';
  if (failures.length === 0) return { name, value: 'None is on record.' };
  const failed = countRuns(failures.filter(({ verdict }) => verdict === 'fail'));
  const others = countRuns(failures) - failed;
  const parts = [
    failed === 0 ? [] : `${counted(failed, 'run')} failed`,
    others === 0 ? [] : `${counted(others, 'run')} ended without a result`,
  ];
  const counts = `${parts.flat().join(', and ')}.`;
  if (open.length === 0) return { name, value: `${counts} Each was followed by a pass, or needs none.` };
  const names = [...new Set(open.map((failure) => failure.name))];
  const tone = open.some(({ weight }) => weight === 'failure') ? 'bad' : 'caution';
  const unrepaired = `${showList(names)} ${names.length === 1 ? 'has' : 'have'} not passed since.`;
  return { name, verdict: { text: 'Open', tone }, value: `${counts} ${unrepaired}` };
}
