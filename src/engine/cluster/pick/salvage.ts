// Looks for the best salvage among the members that a ranking cannot use as they are.
import fs from 'node:fs';
import type { Donor, SalvageInputs } from '../../disk/recovery-target.ts';
import { counted, showList } from '../../model/measure-words.ts';
import type { Salvage } from '../../model/salvage.ts';
import { storeNamed } from '../../products/index.ts';
import { comparePositions, type LogPosition } from '../../model/raft.ts';
import type { OperatorFacts } from './facts.ts';
import { highestHeldIndex } from './loss.ts';
import type { SurveyedDisk } from './open-survey.ts';
import { clusterSurveys, type PickOutcome } from './pick-outcome.ts';
import { lacksHeldEntries, listSkipped } from './salvage-loss.ts';
import { isRunning, type Survey } from './survey.ts';

/** The salvage of one member, and the inputs that give it. */
export interface Salvaged {
  readonly label: string;
  readonly salvage: Salvage;
  readonly inputs: SalvageInputs;
}

export interface SalvageSearch {
  /** Null if no salvage keeps more than the source that the ranking has. */
  readonly best: Salvaged | null;
  /** Why the members that were tried in vain give no salvage that can be used, as sentences. */
  readonly hopeless: readonly string[];
}

/** What a salvage may use besides the members. */
export interface SalvageMeans extends Omit<SalvageInputs, 'donors'> {
  readonly backups: readonly Donor[];
  /** The labels of the members whose files will be gone before the result is built, or are only partly there. */
  readonly transient?: readonly string[];
}

/** Whether a ranking has no source that is sure to keep everything. Members that disagree are left to the operator. */
export function mayNeedSalvage(outcome: PickOutcome): boolean {
  const { report, ranking, pairs } = outcome;
  const disagrees = outcome.isMixed || outcome.histories.length > 0 || ranking.floorConflict;
  if (disagrees || pairs.some(({ conflict }) => conflict !== null) || report.nothingToRecover !== undefined)
    return false;
  const surveys = clusterSurveys(outcome);
  const source = surveys.find(({ member }) => member.label === report.source);
  const isSound = source?.assessment.isWhole === true && report.loss.verdict !== 'certain';
  return (
    !isSound && surveys.some(({ assessment, evidence }) => !assessment.isWhole && hasSalvage(evidence.report.store))
  );
}

function hasSalvage(store: string): boolean {
  return storeNamed(store).recovery.salvage !== null;
}

/** Reads the files of the damaged members, and changes nothing. */
export async function searchSalvage(
  disks: readonly SurveyedDisk[],
  outcome: PickOutcome,
  facts: OperatorFacts,
  { backups, transient = [], ...means }: SalvageMeans,
): Promise<SalvageSearch> {
  const { members, scattered } = await locateMembers(disks, mayNeedSalvage(outcome) ? clusterSurveys(outcome) : []);
  const found: Salvaged[] = [];
  const hopeless = scattered.filter((survey) => mayBeSource(survey, facts)).map(adviseOneDirectory);
  const damaged = new Set<string>();
  for (const { survey, source } of members.filter(({ survey }) => mayBeSource(survey, facts))) {
    const { label } = survey.member;
    const target = await storeNamed(survey.evidence.report.store).recovery.salvage?.load();
    if (target?.serves(source) !== true) continue;
    if (target.isOptional?.(source) !== true) damaged.add(label);
    const others = members
      .map((other): Donor => ({ kind: 'member', label: other.survey.member.label, path: other.source.dataDir }))
      .filter((other) => other.label !== label && !transient.includes(other.label));
    const inputs = { ...means, donors: [...others, ...backups] };
    const salvage = await target.examine(source, inputs);
    if (salvage.result === 'hopeless')
      hopeless.push(`Nothing can be salvaged from ${label}, because ${salvage.reason}.`);
    else found.push({ label, salvage, inputs });
  }
  const worthwhile = found.filter(({ label, salvage }) => keepsMore(salvage, outcome, new Set([...damaged, label])));
  const barred = worthwhile.filter((each) => lacksHeldEntries(outcome.ranking, each));
  hopeless.push(...barred.map(explainBarred));
  const allowed = worthwhile.filter((each) => !barred.includes(each));
  const best = chooseBest(allowed, outcome.ranking.floor.index);
  return { best: best && withOtherHolders(best, clusterSurveys(outcome)), hopeless };
}

async function locateMembers(disks: readonly SurveyedDisk[], surveys: readonly Survey[]) {
  const members = [];
  const scattered: Survey[] = [];
  for (const survey of surveys) {
    const { reading = null, place = null } = disks.find(({ evidence }) => evidence === survey.evidence) ?? {};
    const dataDir = place && (await storeNamed(survey.evidence.report.store).recovery.findDataRoot(place.directory));
    if (reading !== null && dataDir !== null)
      members.push({ survey, source: { dataDir: fs.realpathSync(dataDir), reading } });
    else if (reading !== null && place !== null && reading.report.log.entries > 0) scattered.push(survey);
  }
  return { members, scattered };
}

function adviseOneDirectory({ member: { label } }: Survey): string {
  return (
    `To try a salvage of ${label}, name its whole data directory. If its WAL is elsewhere, name one directory that ` +
    'has both, as data/ and wal/.'
  );
}

function explainBarred({ label, salvage: { lastEntry } }: Salvaged): string {
  return (
    `A salvage of ${label} would reach entry ${lastEntry.index}, but is not used, because it lacks committed entries ` +
    `that another disk holds. Keep the data of ${label}: inspect log shows its later writes.`
  );
}

function mayBeSource(survey: Survey, { allowLearner, allowRemoved }: OperatorFacts): boolean {
  const { role } = survey.member;
  if (isRunning(survey) || survey.assessment.isWhole) return false;
  return (role !== 'learner' || allowLearner === true) && (role !== 'none' || allowRemoved === true);
}

/** The end of a log without holes that has as many entries as a salvage keeps. */
function findEquivalentEnd(salvage: Salvage): LogPosition {
  const skipped = listSkipped(salvage).reduce((sum, { from, to }) => sum + to - from + 1, 0);
  return { ...salvage.lastEntry, index: salvage.lastEntry.index - skipped };
}

/** Names the other members that may hold entries which the salvage skips, because its recovery gives those up. */
function withOtherHolders(best: Salvaged, surveys: readonly Survey[]): Salvaged {
  const { label, salvage } = best;
  const first = Math.min(...listSkipped(salvage).map(({ from }) => from));
  const holders = surveys.filter((other) => other.member.label !== label && highestHeldIndex(other) >= first);
  if (holders.length === 0) return best;
  const loss =
    `Entries that ${label} has lost may be intact on ${showList(holders.map(({ member }) => member.label))}. ` +
    'They are not taken from there, so keep that data. inspect log shows their keys, and kv restore --source can ' +
    'put them back.';
  return { ...best, salvage: { ...salvage, losses: [...salvage.losses, loss] } };
}

/** A member that needs no salvage is passed over only for one that keeps more entries. */
function keepsMore(salvage: Salvage, outcome: PickOutcome, damaged: ReadonlySet<string>): boolean {
  const { resort } = outcome;
  const lastEntry = findEquivalentEnd(salvage);
  if (resort !== null && lastEntry.index < resort.last.index) return false;
  return clusterSurveys(outcome)
    .filter(({ member }) => member.barred === null && !damaged.has(member.label))
    .every((other) => highestHeldIndex(other) < lastEntry.index && other.member.last.term <= lastEntry.term);
}

/** An exact result with every committed entry comes first. Otherwise they are ordered as in an election. */
function chooseBest(found: readonly Salvaged[], floor: number): Salvaged | null {
  const isComplete = ({ result, lastEntry }: Salvage): number => Number(result === 'exact' && lastEntry.index >= floor);
  const ordered = found.toSorted(
    ({ salvage: a }, { salvage: b }) =>
      isComplete(b) - isComplete(a) ||
      comparePositions(findEquivalentEnd(b), findEquivalentEnd(a)) ||
      Number(b.result === 'exact') - Number(a.result === 'exact') ||
      a.ranges.length - b.ranges.length ||
      a.keys.length - b.keys.length,
  );
  return ordered[0] ?? null;
}

/** The advice for a partial result that the operator has not allowed. It has no full stop, like a hint. */
export function offerSalvage({ label, salvage: { keys, ranges } }: Omit<Salvaged, 'inputs'>): string {
  const parts = [
    ...(keys.length === 0 ? [] : [counted(keys.length, 'named key')]),
    ...(ranges.length === 0 ? [] : [counted(ranges.length, 'range of keys', 'ranges of keys')]),
  ];
  const extent = parts.length === 0 ? 'no key in doubt' : `${parts.join(' and ')} in doubt`;
  return `To see and use what can be salvaged from ${label}, with ${extent}, add --salvage`;
}
