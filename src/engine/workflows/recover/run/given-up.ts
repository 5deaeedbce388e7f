// Keeps the writes that a run gives up, and says where they are.
import path from 'node:path';
import { RefusedError } from '../../../errors.ts';
import { keepCopy, lackForCopy } from '../../../sites/data/keep-copy.ts';
import { listData, type Listing } from '../../../sites/data/listing.ts';
import { updateMirror } from '../../../sites/data/mirror.ts';
import { commandText } from '../../../model/command.ts';
import { FREE_SPACE_ON_HOST } from '../../../model/free-space.ts';
import { showSize } from '../../../model/measure-words.ts';
import type { GivenUpWrites } from '../../../model/run-report.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { syncTree } from '../../../operations/install/build.ts';
import { type Course, hostsWith } from './course.ts';
import { dataOf } from './disks.ts';
import { RunJournal } from './journal.ts';
import type { RunOptions } from './options.ts';
import { Steps } from './steps.ts';
import type { SurveyedHost } from './survey.ts';

/** A copy can be kept only on this machine, and the operator has not allowed that. */
export class NoRoomForCopyError extends RefusedError {
  constructor(listing: Listing) {
    super(
      'no-space',
      `the start of ${listing.data.host.name} may cut its log, and its disk lacks ${showSize(lackForCopy(listing))} for a copy of the data`,
      `${FREE_SPACE_ON_HOST}. Or add --no-data-on-hosts, which keeps the copy with its secrets on this machine`,
    );
  }
}

/** The hosts whose start may overwrite entries of their log. */
export function listCopiedHosts(course: Course): SurveyedHost[] {
  return hostsWith(course, 'start').filter(({ name }) => course.atRisk.some(({ host }) => host === name));
}

export async function findLackOfRoomForCopies(course: Course, options: RunOptions): Promise<RefusedError[]> {
  if (options.mayKeepCopy === true) return [];
  const listings = await Promise.all(listCopiedHosts(course).map(({ server }) => listData(server.data)));
  return listings.filter((listing) => lackForCopy(listing) > 0).map((listing) => new NoRoomForCopyError(listing));
}

/** Copies the files of such a host first: on the host if it has room, or else here, if that is allowed. */
export function copyBeforeStart(steps: Steps, host: SurveyedHost): Promise<void> {
  const { journal, runCase, options } = steps;
  return steps.take('backup', host, async () => {
    const listing = await listData(dataOf(host, options));
    const copyId = `${journal.nextChangeId()}-${journal.lines.length}`;
    const onHost = await keepCopy(listing, copyId);
    const place = onHost === null ? path.resolve(runCase.directory, `kept-${copyId}`) : placeOn(host, onHost.directory);
    let isVerified = onHost?.isVerified;
    if (onHost === null) {
      if (options.mayKeepCopy !== true) throw new NoRoomForCopyError(listing);
      isVerified = (await updateMirror(listing, place, options.progress)).user === null;
      syncTree(place, REAL_FILES);
    }
    journal.note({ event: 'kept', host: host.name, place });
    const doubt = isVerified === true ? '' : '; its server was running, so the copy may mix two moments';
    return `copied to ${place}${doubt}`;
  });
}

export function placeOn({ target }: Pick<SurveyedHost, 'target'>, directory: string): string {
  return `${target}:${directory}`;
}

/** The writes at risk, while they are still in their data directories. */
export function previewGivenUp({ atRisk, hosts }: Course): GivenUpWrites[] {
  return hosts.flatMap(({ host }) => {
    const writes = atRisk.find((each) => each.host === host.name)?.writes;
    if (writes === undefined) return [];
    const entries = writes.isKnown ? writes.value : null;
    return [atPlace({ host: host.name, entries, isKept: false }, placeOn(host, host.dataDir))];
  });
}

/** The writes that the commands of an incident have given up, at the places where they are now. */
export function listGivenUp({ lines }: RunJournal): GivenUpWrites[] {
  const pending = new Map<string, GivenUpWrites>();
  const kept: GivenUpWrites[] = [];
  for (const line of lines) {
    if (line.event === 'confirmed') for (const each of line.preview.givenUp ?? []) pending.set(each.host, each);
    if (line.event !== 'kept') continue;
    const writes = pending.get(line.host);
    if (writes !== undefined) kept.push(atPlace({ ...writes, isKept: true }, line.place));
    pending.delete(line.host);
  }
  return [...kept, ...pending.values()];
}

function atPlace(writes: Omit<GivenUpWrites, 'place' | 'listCommand'>, place: string): GivenUpWrites {
  const { entries } = writes;
  const listCommand =
    entries && commandText('inspect log', [place], { 'from-index': entries.from, 'to-index': entries.to });
  return { ...writes, place, listCommand };
}

/** The lines that end a statement of loss. Each command has a line of its own. */
export function describePlaces(givenUp: readonly GivenUpWrites[]): string[] {
  return givenUp.flatMap(({ host, isKept, place, listCommand }) => [
    ...(isKept ? [`The earlier data of ${host} is in ${place}.`] : []),
    ...(listCommand === null
      ? []
      : [`This command lists the entries of ${host} that the cluster may lack:`, listCommand]),
  ]);
}
