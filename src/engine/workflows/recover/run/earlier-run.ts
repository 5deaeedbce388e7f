import crypto from 'node:crypto';
import type { Rebuild } from '../../../cluster/situation/facts.ts';
import { mayHaveFiles, provenCluster } from '../../../cluster/view.ts';
import { UsageError } from '../../../errors.ts';
import { findInterruptedSetAside, journalsOf } from '../../../sites/data.ts';
import { findBlocker } from '../../../sites/data/change.ts';
import { listData } from '../../../sites/data/listing.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import type { Course } from './course.ts';
import { disksOf } from './disks.ts';
import type { RunJournal } from './journal.ts';
import type { RunOptions } from './options.ts';
import { type RunCase, undoRunCommand } from './run-case.ts';
import type { Survey, SurveyedHost } from './survey.ts';

// An operator may give up a run, and use the same hosts and working directory for another cluster months later.
// The decisions of the old run must not be applied to that cluster. Each `why` function returns null if the run still fits.

const OLD_AFTER_MS = 24 * 3_600_000;

/** A decision that has not changed its host binds nobody, so the course is chosen again from what the hosts hold now. */
export async function dropUnappliedRebuilds(runCase: RunCase, { hosts }: Survey): Promise<void> {
  const { journal, dropped } = runCase;
  dropped.clear();
  runCase.isSwapped = false;
  // A run that is killed before it takes the files back leaves them to the next start, which may serve.
  const isTakenBack = (): boolean =>
    journal.sinceRebuild('taking-back').length > 0 && journal.sinceRebuild('serving').length === 0;
  while (journal.rebuild !== null && (journal.rebuild.stage === 'decided' || isTakenBack())) {
    const { host: name, changeId } = journal.rebuild;
    const host = hosts.find((each) => each.name === name);
    if (host === undefined) return;
    const { change, undo } = journalsOf(await listData(host.server.data), changeId);
    runCase.isSwapped = change?.state === 'done' && undo === undefined;
    if (change !== undefined && !(isTakenBack() && undo?.state === 'done')) return;
    dropped.add(changeId);
  }
}

/**
 * The journal only says that a host's data was about to be set aside. If the host holds whole data now, its server may have
 * served since, and it may have the newest copy. It is then judged like any other host.
 */
export async function dropOutdatedRejoins({ journal, dropped }: RunCase, { hosts }: Survey): Promise<void> {
  for (const { name, server } of hosts) {
    const attempt = journal.rejoin(name);
    if (attempt?.stage !== 'setting-aside') continue;
    const listing = await listData(server.data);
    if (listing.files.length > 0 && findBlocker(listing) === undefined) dropped.add(attempt.changeId);
  }
}

/** The interrupted change of another command may hide the best data, unless all that it does is to set the data aside. */
export async function describeHalfSwapped({ name, server }: SurveyedHost): Promise<string[]> {
  if (findInterruptedSetAside(await listData(server.data)) !== undefined) return [];
  return [
    `A command was interrupted while it replaced the files on ${name}, so they cannot be read, and may be the newest. ` +
      'If that was another recovery or an undo, finish it first, with its case. Otherwise this run sets them aside.',
  ];
}

/** Checks whether the hosts still hold what the unfinished run has built. A host that does not answer may do so. */
export async function whyRebuildIsGone(runCase: RunCase, survey: Survey, options: RunOptions): Promise<string | null> {
  const { rebuild, changes } = runCase.journal;
  if (rebuild === null) return null;
  const since = changes.slice(changes.findIndex(({ changeId }) => changeId === rebuild.changeId));
  for (const { host: name, changeId } of since) {
    const host = survey.hosts.find((each) => each.name === name);
    if (host === undefined) return null;
    const { change } = journalsOf(await listData(host.server.data), changeId);
    if (change === undefined) continue;
    // The files of an interrupted swap cannot be read.
    if (change.state !== 'done') return null;
    // The journal on the host is hidden, so it can remain after somebody has emptied the data directory.
    if (mayHaveFiles(host) && (await mayHoldRebuild(host, rebuild, runCase, options))) return null;
  }
  return `the data that it built is no longer on ${rebuild.host}`;
}

/** False if the server or the data of a host shows another cluster than the rebuilt one. */
async function mayHoldRebuild(host: SurveyedHost, rebuild: Rebuild, runCase: RunCase, options: RunOptions) {
  const found = await readCluster(host, runCase, options);
  if (found === null) return true;
  const { journal } = runCase;
  const { memberId, former } = rebuild;
  if (memberId !== null && journal.rejoin(rebuild.host) === null && !found.ids.includes(memberId)) return false;
  // A cluster that is founded again from the same settings has the old ids, which an added member never gets.
  const { assignsIds, joinsByItself } = host.server.product.membership;
  const hasServed = provenCluster(host) !== null || journal.sinceRebuild('serving').length > 0;
  const hasOldMembers = found.ids.some((id) => id !== memberId && former.ids.includes(id));
  if (assignsIds && !joinsByItself && hasServed && hasOldMembers) return false;
  const planned = (await runCase.readPlan(rebuild))?.outcome;
  if (planned === undefined) return true;
  if (planned.clusterId !== null && found.clusterId !== null && planned.clusterId !== found.clusterId) return false;
  return found.index === 0 || found.index >= Math.min(former.lastIndex, planned.lastEntry.index);
}

/** Asks the server, or else reads its disk. Null if the data is damaged, and so proves nothing. */
async function readCluster(host: SurveyedHost, runCase: RunCase, options: RunOptions) {
  const served = provenCluster(host);
  if (served !== null) {
    const { clusterId, members, commitIndex } = served.list;
    return { clusterId, ids: members.map(({ id }) => id), index: commitIndex };
  }
  const disk = await disksOf(runCase, options).read(host);
  if (disk.fault !== null) return null;
  const { clusterId, memberId, confState, lastEntry } = disk.evidence.report;
  const ids = [...(confState?.members ?? []).map(({ id }) => id), ...(memberId === null ? [] : [memberId])];
  return { clusterId, ids, index: lastEntry.index };
}

/** Checks whether the hosts still belong to the cluster of the unfinished run. Only a rebuild may change its id. */
export function whyClusterIsAnother(journal: RunJournal, { clusterId }: Course): string | null {
  const before = journal.isOpen && journal.rebuild === null ? journal.all('confirmed')[0]?.preview.clusterId : null;
  if (before == null || clusterId === null || before === clusterId) return null;
  return `it was about cluster ${before}, and the hosts now hold cluster ${clusterId}`;
}

/**
 * Whether others have brought the rebuilt cluster to full strength, so that any trouble now is a new incident. It must not
 * inherit the source, the loss and the undo of the old one.
 */
export function wasFinishedByOthers(journal: RunJournal, { voters, hosts }: Course): boolean {
  const wanted = journal.all('confirmed').at(-1)?.preview.voters.wanted ?? Infinity;
  const added = new Set(journal.sinceRebuild('change').map(({ host }) => host));
  const hasTrouble = hosts.some(({ action }) => action !== 'keep');
  return hasTrouble && journal.sinceRebuild('rebuilt').length > 0 && voters >= wanted && voters > added.size + 1;
}

/** The digest stays the same if the file is renamed or packed. */
export function identifySnapshot({ path, term, index, confState, state }: SnapshotFileReport) {
  const content = JSON.stringify([term, index, confState, state?.revision, state?.hash]);
  return { path, digest: crypto.hash('sha256', content) };
}

/** @throws {UsageError} If the unfinished run was decided without this snapshot, and so would ignore it. */
export function refuseOtherSnapshot(journal: RunJournal, snapshot: SnapshotFileReport | null, repo?: string): void {
  const { rebuild, binding: confirmed, caseDir } = journal;
  if (rebuild === null || snapshot === null) return;
  // A repository may have received a snapshot of the rebuilt cluster since.
  if (repo !== undefined && confirmed?.repo === repo) return;
  const isRestore = 'restored' in rebuild.from;
  if (confirmed?.snapshot?.digest === identifySnapshot(snapshot).digest) return;
  const done = isRestore ? `restored another snapshot (${confirmed?.preview.source})` : `recovered ${rebuild.host}`;
  throw new UsageError(
    `the unfinished run in ${caseDir} has ${done}, so ${snapshot.path} cannot be used`,
    `To continue that run, leave out ${repo === undefined ? '--snapshot' : '--repo'}. ` +
      'To use this snapshot, first take the run back with recover undo, ' +
      'or begin a new one with --case <new directory>',
    { next: [undoRunCommand(caseDir)] },
  );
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
