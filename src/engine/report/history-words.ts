// The first screen of the history of a period: its verdict, its figures and its sentences.
import type { HistoryFailure, HistoryPage, HistoryQuarter, Tally } from '../model/history-page.ts';
import { counted, showList } from '../model/measure-words.ts';
import type { KeyFact, ReportTile } from '../model/report-page.ts';
import { plainTile } from './parts.ts';
import { objectiveValue } from './words.ts';

type Content = Pick<HistoryPage, 'period' | 'quarters' | 'failures' | 'warnings'>;

export interface ProofFigures {
  readonly tally: Tally;
  readonly scheduled: number;
  readonly longestGapMs: number;
}

export function total(tally: Tally): number {
  return tally.pass + tally.fail + tally['could-not-run'];
}

/** Only a drill that has passed counts for its quarter. */
export function hasDrill({ restoreDrills, ownDrills, practiceDrills }: HistoryQuarter): boolean {
  return restoreDrills.pass + ownDrills.pass + practiceDrills.pass > 0;
}

export function hasRestoreDrill({ restoreDrills }: HistoryQuarter): boolean {
  return restoreDrills.pass > 0;
}

export function summarizePeriod(
  content: Content,
  restoreDrills: Tally,
  proofs: ProofFigures,
  now: Date,
): Pick<HistoryPage, 'verdict' | 'tiles' | 'keyFacts'> {
  const { quarters, failures, warnings, period } = content;
  const open = failures.filter(({ passedAt }) => passedAt === null);
  const drilled = quarters.filter(hasDrill).length;
  const hasGap = quarters.some(isGap);
  const isFailing = open.some(({ verdict }) => verdict === 'fail');
  const restored = `${quarters.filter(hasRestoreDrill).length} with a restore drill`;
  const unrepaired = open.length === 0 ? 'each followed by a pass' : `${countRuns(open)} without a later pass`;
  const passed = (name: string, tally: Tally, note: string): ReportTile =>
    plainTile(
      name,
      total(tally) === 0 ? 'none' : `${tally.pass} of ${total(tally)}`,
      null,
      total(tally) === 0 ? '' : note,
    );
  return {
    verdict: judge(content, period.toMs > now.getTime()),
    tiles: [
      plainTile('Quarters with a drill', `${drilled} of ${quarters.length}`, hasGap ? false : null, restored),
      passed('Restore drills passed', restoreDrills, 'of your own backup'),
      passed('Rehearsals passed', proofs.tally, `${proofs.scheduled} ran on a schedule`),
      plainTile(
        'Runs not passed',
        String(countRuns(failures)),
        isFailing ? false : null,
        failures.length === 0 ? '' : unrepaired,
      ),
    ],
    keyFacts: [
      describeQuarters('Drills', 'a drill', quarters, hasDrill, 'bad'),
      describeQuarters('Restore drills', 'a restore drill', quarters, hasRestoreDrill, 'caution'),
      describeProofs(proofs, restoreDrills),
      describeFailures(failures, open),
      ...(warnings.length === 0
        ? []
        : [
            {
              name: 'Records',
              verdict: { text: counted(warnings.length, 'warning'), tone: 'caution' as const },
              value: 'See below.',
            },
          ]),
    ],
  };
}

/** @param isRunning Whether the period has not ended, and so cannot be complete. */
function judge({ quarters, failures, warnings }: Content, isRunning: boolean): HistoryPage['verdict'] {
  const open = failures.filter(({ passedAt }) => passedAt === null);
  if (open.some(({ verdict }) => verdict === 'fail')) return { text: 'FAILING', tone: 'bad' };
  if (quarters.some(isGap)) return { text: 'GAPS', tone: 'bad' };
  if (open.length + warnings.length > 0 || !quarters.every(hasRestoreDrill))
    return { text: 'INCOMPLETE', tone: 'caution' };
  return { text: isRunning ? 'ON TRACK' : 'COMPLETE', tone: 'good' };
}

function isGap(quarter: HistoryQuarter): boolean {
  return quarter.hasEnded && !hasDrill(quarter);
}

function countRuns(failures: readonly HistoryFailure[]): number {
  return failures.reduce((sum, { count }) => sum + count, 0);
}

function describeQuarters(
  name: string,
  drill: string,
  quarters: readonly HistoryQuarter[],
  isDrilled: (quarter: HistoryQuarter) => boolean,
  tone: 'bad' | 'caution',
): KeyFact {
  const without = quarters.filter((quarter) => !isDrilled(quarter));
  if (without.length === 0)
    return {
      name,
      verdict: { text: 'No gap', tone: 'good' },
      value: `Every quarter that has begun has ${drill} that passed.`,
    };
  const ended = without.filter(({ hasEnded }) => hasEnded).map((quarter) => quarter.name);
  const present = without.find(({ hasEnded }) => !hasEnded);
  const sentences = [
    ended.length === 0 ? [] : `${showList(ended)} ended without ${drill} that passed.`,
    present === undefined ? [] : `${present.name} has not ended, and still needs ${drill}.`,
  ];
  const verdict: KeyFact['verdict'] =
    ended.length === 0 ? { text: 'Open', tone: 'caution' } : { text: counted(ended.length, 'gap'), tone };
  return { name, verdict, value: sentences.flat().join(' ') };
}

function describeProofs({ tally, longestGapMs }: ProofFigures, restoreDrills: Tally): KeyFact {
  const rehearsed =
    total(tally) === 0
      ? 'No rehearsal is on record.'
      : `A real server has served the backup in ${tally.pass} of ${counted(total(tally), 'rehearsal')}.`;
  const gap = `The longest time without a proven restore of the newest state was ${objectiveValue('rpoMs', longestGapMs)}.`;
  return { name: 'Proofs', value: tally.pass + restoreDrills.pass === 0 ? rehearsed : `${rehearsed} ${gap}` };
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
  if (open.length === 0) return { name, value: `${counts} Each was followed by a run of its kind that passed.` };
  const names = [...new Set(open.map((failure) => failure.name))];
  const tone = open.some(({ verdict }) => verdict === 'fail') ? 'bad' : 'caution';
  const unrepaired = `${showList(names)} ${names.length === 1 ? 'has' : 'have'} not passed since.`;
  return { name, verdict: { text: 'Open', tone }, value: `${counts} ${unrepaired}` };
}
