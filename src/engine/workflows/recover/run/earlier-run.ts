import { journalsOf } from '../../../hosts/data.ts';
import { listData } from '../../../hosts/data/listing.ts';
import type { Course } from './course.ts';
import type { RunJournal } from './journal.ts';
import type { Survey } from './survey.ts';

// An operator may give up a run, and use the same hosts and working directory for another cluster months later.
// The decisions of the old run must not be applied to that cluster. Each `why` function returns null if the run still fits.

const OLD_AFTER_MS = 24 * 3_600_000;

/** Checks whether the hosts still hold what the unfinished run has built. A host that does not answer may do so. */
export async function whyRebuildIsGone(journal: RunJournal, { hosts }: Survey): Promise<string | null> {
  const { rebuild } = journal;
  if (rebuild === null || rebuild.stage === 'decided') return null;
  for (const { host: name, changeId } of journal.changes) {
    const host = hosts.find((each) => each.name === name);
    if (host === undefined) return null;
    if (journalsOf(await listData(host.server.data), changeId).change !== undefined) return null;
  }
  return `the data that it built is no longer on ${rebuild.host}`;
}

/** Checks whether the hosts still belong to the cluster of the unfinished run. Only a rebuild may change its id. */
export function whyClusterIsAnother(journal: RunJournal, { clusterId }: Course): string | null {
  const before = journal.isOpen && journal.rebuild === null ? journal.all('confirmed')[0]?.preview.clusterId : null;
  if (before == null || clusterId === null || before === clusterId) return null;
  return `it was about cluster ${before}, and the hosts now hold cluster ${clusterId}`;
}

/** Nothing on the hosts tells a long incident from a new one, so the operator is told which of them is assumed. */
export function describeOldRun(journal: RunJournal, now: Date): string[] {
  const last = journal.isOpen ? journal.lines.at(-1) : undefined;
  if (last === undefined || now.getTime() - Date.parse(last.at) < OLD_AFTER_MS) return [];
  return [
    `This continues the run in ${journal.caseDir}, which stopped on ${last.at.slice(0, 10)}. ` +
      'For a new incident, add --case <new directory>.',
  ];
}
