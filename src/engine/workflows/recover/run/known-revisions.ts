// The revisions that clients may have seen. A rebuilt cluster has to continue above all of them.
import type { SurveyedDisk } from '../../../cluster/pick/open-survey.ts';
import { type HostFacts, mayHaveFiles, provenCluster } from '../../../cluster/view.ts';
import { InspectorError } from '../../../errors.ts';
import type { Records } from '../../../operations/change/records.ts';
import { countsRevisions } from '../../../products/index.ts';
import { orElse } from '../../../system/or-else.ts';
import { listStoredRevisions } from '../../repository/history/revisions.ts';
import { type Course, names } from './course.ts';
import { disksOf } from './disks.ts';
import type { RunJournal } from './journal.ts';
import type { HostsPick } from './ranking.ts';
import { findRunCases, isRunOn } from './run-case.ts';
import { readRecordedRun } from './shared-case.ts';
import type { Steps } from './steps.ts';

/** The revisions at which earlier runs on these hosts have continued, also those that were undone. */
export function listRecordedRevisions(hosts: readonly HostFacts[], journal: RunJournal, records: Records): number[] {
  const linesOf = ({ earlier, recorded }: RunJournal) => [...earlier, ...recorded];
  const others = orElse(() => findRunCases({ skipsDamaged: true }), []).map(linesOf);
  return [
    linesOf(journal),
    readRecordedRun(records).run?.lines ?? [],
    ...others.filter((lines) => isRunOn(lines, names(hosts))),
  ].flatMap((lines) => lines.flatMap((line) => (line.event === 'rebuild' && line.rebuild.from.revision) || []));
}

/** Adds what the servers, the disks and the backup show. It reads the disks that the decision did not need. */
export async function gatherRevisions(
  { runCase, options }: Pick<Steps, 'runCase' | 'options'>,
  { hosts: rows, backup, recordedRevisions = [] }: Course,
  pick: HostsPick | null,
): Promise<number[]> {
  const hosts = rows.map(({ host }) => host);
  const ranked = pick?.disks ?? [];
  const unread = hosts.filter(
    (host) =>
      countsRevisions(host.server.product.name) &&
      mayHaveFiles(host) &&
      revisionsOfServer(host).length === 0 &&
      !ranked.some((disk) => disk.host.name === host.name),
  );
  const further = await Promise.all(
    unread.map((host) =>
      disksOf(runCase, options)
        .readLog(host, Infinity)
        // Data that is given up may well be unreadable.
        .then(revisionsOfDisk, (error: Error) => (error instanceof InspectorError ? [] : Promise.reject(error))),
    ),
  );
  return [
    ...recordedRevisions,
    ...hosts.flatMap(revisionsOfServer),
    ...ranked.flatMap(revisionsOfDisk),
    ...further.flat(),
    ...[backup?.snapshot?.state?.revision].filter((revision) => revision != null),
    ...[backup?.fetched?.origin.catalog ?? backup?.catalog ?? []].flat().flatMap(listStoredRevisions),
  ];
}

function revisionsOfServer(host: HostFacts): number[] {
  return [host.state?.revision, provenCluster(host)?.contents?.revision].filter((revision) => revision != null);
}

function revisionsOfDisk({ evidence: { report } }: Pick<SurveyedDisk, 'evidence'>): number[] {
  return [report.state?.revision, report.revisionAtEnd].filter((revision) => revision != null);
}
