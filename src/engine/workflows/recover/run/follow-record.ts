// Decides which run a command continues: the one in its own case, the one that is recorded beside the servers, or none.
import type { StatedLoss } from '../../../cluster/verdicts.ts';
import { printable } from '../../../model/control-characters.ts';
import { showList, showMoment } from '../../../model/measure-words.ts';
import { type Records, refuseLaterFormat } from '../../../operations/change/records.ts';
import { listChangesInEffect } from '../../../sites/data.ts';
import { listData } from '../../../sites/data/listing.ts';
import { type Course, hostsWith } from './course.ts';
import type { RunJournal } from './journal.ts';
import { isOldRun } from './old-case.ts';
import type { RunOptions } from './options.ts';
import { chooseCase, unusedCase } from './run-case.ts';
import {
  adoptRecordedRun,
  findOwnCase,
  isUpToDate,
  readRecordedRun,
  type RecordedRun,
  runIdOf,
} from './shared-case.ts';

export interface Followed {
  /** Set if the case is another one, or its journal has been rewritten. */
  readonly directory?: string;
  /** Set if the run in the operator's own case must not be continued. */
  readonly isOvertaken?: true;
  readonly notices: readonly string[];
  /** What a run that is not continued here may have lost. */
  readonly earlierLoss: StatedLoss | null;
}

const NOTHING: Followed = { notices: [], earlierLoss: null };

/** @param local The journal of the case that the command has chosen by itself. */
export function followRecord(records: Records, local: RunJournal, options: RunOptions): Followed {
  refuseLaterFormat(records, 'recovery');
  const { run, doubt } = readRecordedRun(records);
  if (run === undefined) return doubt === undefined || local.isOpen ? NOTHING : unknownRun(doubt);
  const localId = runIdOf(local.recorded);
  const isOther = local.isUnfinished && localId !== run.id;
  const isOvertaken = isOther && run.replaces.includes(localId ?? '');
  // This command's run could not be recorded.
  const isUnknown = isOther && !isOvertaken;
  const isTied = isUnknown && run.isOpen && local.generation === run.generation;
  // To continue one of two runs that know nothing of each other would make the other one's cluster the old one.
  const rival = records.doubts.recovery ?? (isTied ? `${operatorsOf(run)} has begun another one` : null);
  if (rival !== null) {
    const notice =
      'Two recoveries know nothing of each other. This continues yours. To choose between them, add --case <new directory>.';
    return { ...unknownRun(rival), notices: local.isOpen ? [notice] : [] };
  }
  if (isUnknown && (local.generation > run.generation || !run.isOpen)) return NOTHING;

  const followed = followRun(run, records, local, options);
  if (!isOvertaken) return followed;
  const closed = `The unfinished run in ${local.caseDir} is closed, because ${operatorsOf(run)} has made another one since.`;
  const elsewhere =
    options.caseDir === undefined ? { directory: unusedCase(options.hosts) } : { isOvertaken: true as const };
  return { ...elsewhere, ...followed, notices: [closed, ...followed.notices] };
}

function followRun(run: RecordedRun, records: Records, local: RunJournal, options: RunOptions): Followed {
  const { caseDir, hosts } = options;
  const own = findOwnCase(run, caseDir);
  if (own !== undefined && isUpToDate(own, run))
    return own.caseDir === local.caseDir || !own.isUnfinished ? NOTHING : { ...NOTHING, directory: own.caseDir };
  if (own === undefined && !run.isOpen) return NOTHING;
  // On hosts, a new case has always begun a new run. Anywhere, it is the way past what cannot be finished.
  const isStuck = run.lines.some(({ event }) => event === 'undoing') || isOldRun(run.lines);
  if (own === undefined && caseDir !== undefined && (records.places[0]?.isShared !== true || isStuck))
    return leftUnfinished(run, records);
  const directory = adoptRecordedRun(run, options, caseDir);
  if (!run.isOpen) return { ...NOTHING, directory: caseDir ?? chooseCase(hosts) };
  const notices = own === undefined ? [`This continues the run that ${describeBeginning(run)}.`] : [];
  return { directory, notices, earlierLoss: null };
}

const operatorsOf = ({ operators }: RecordedRun): string => printable(showList(operators));
const describeBeginning = (run: RecordedRun): string =>
  `${operatorsOf(run)} began on ${printable(showMoment(run.startedAt))}`;

function leftUnfinished(run: RecordedRun, { doubts }: Records): Followed {
  const notices = [
    `The run that ${describeBeginning(run)} is unfinished. This is a new one. To continue that run, leave out --case.`,
  ];
  if (!run.lines.some(({ event }) => event === 'rebuilt')) return { notices, earlierLoss: null };
  const stated = doubts.recovery === undefined ? run.loss : null;
  if (stated == null) return { ...unknownRun('its record does not say'), notices };
  const lines = stated.lines.map((line) => `The unfinished recovery has stated: ${printable(line)}`);
  return { notices, earlierLoss: stated.verdict === 'none' ? null : { verdict: stated.verdict, lines } };
}

function unknownRun(reason: string): Followed {
  const line = `It is not known what an earlier recovery has lost, because ${reason}.`;
  return { notices: [], earlierLoss: { verdict: 'possible', lines: [line] } };
}

/**
 * A cluster of one that is to get more members may be half of a recovery. If its host shows that its data was put there,
 * and nothing records by whom, this returns the loss as unknown.
 */
export async function findUnrecordedRebuild(
  course: Course,
  journal: RunJournal,
  records: Records,
): Promise<StatedLoss | null> {
  const [only, other] = hostsWith(course, 'keep');
  const isGrowing = other === undefined && course.voters === 1 && hostsWith(course, 'rejoin', 'join').length > 0;
  if (only === undefined || !isGrowing || !only.server.host.abilities.listsRunningData) return null;
  if (journal.isOpen || records.found.recovery !== undefined) return null;
  const changes = listChangesInEffect(await listData(only.server.data));
  const installed = changes.find(({ leavesNoFiles, plan }) => leavesNoFiles === false || plan !== null);
  if (installed === undefined) return null;
  return unknownRun(`${only.name} got new data on ${printable(showMoment(installed.at))}, and has no record of that`)
    .earlierLoss;
}
