import path from 'node:path';
import { InspectorError, RefusedError } from '../../../errors.ts';
import { contentOf } from '../../../sites/data.ts';
import { type Change, checkRoom } from '../../../sites/data/change.ts';
import { listData, type Listing } from '../../../sites/data/listing.ts';
import { isSpareFile } from '../../../sites/data/shape.ts';
import type { Rehearsable } from '../../../live/servers/rehearsal.ts';
import { type Forecast, mergeForecasts } from '../../../model/forecast.ts';
import { showList, showSize } from '../../../model/measure-words.ts';
import type { RecoveryPlan } from '../../../model/plan.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { listFiles } from '../../../system/tree.ts';
import { prepareServer, SPARE_BYTES } from '../../../operations/rehearse/rehearse.ts';
import { type Course, hostsWith } from './course.ts';
import { dataOf, partialCopyFor } from './disks.ts';
import { type HostsPick, planRecovery } from './ranking.ts';
import { describeAlarms, describeRestoreEffects, NO_PROGRAM_HERE, restoreFor } from './rebuild.ts';
import { chooseRehearsalPlace } from './rehearsal.ts';
import type { Steps } from './steps.ts';
import type { SurveyedHost } from './survey.ts';

const NOTEWORTHY_BYTES = 16 * 1024 ** 2;

type Context = Pick<Steps, 'runCase' | 'options'>;

/**
 * Makes the plan and throws it away, so that the operator learns of a refusal or a warning before confirming. It also
 * checks the space, and says what has not been read and whether the rehearsal will be skipped.
 */
export async function forecastRebuild(course: Course, pick: HostsPick | null, context: Context): Promise<Forecast> {
  const forecasts: Partial<Forecast>[] = [
    { warnings: hostsWith(course, 'recover', 'start').flatMap((host) => describeUnread(host, course, context)) },
    { warnings: course.hosts.flatMap(({ host }) => describeFetched(host, context)) },
  ];
  if (pick !== null) {
    for (const host of hostsWith(course, 'recover')) forecasts.push(await forecastRecovery(host, pick, context));
    for (const host of hostsWith(course, 'restore')) forecasts.push(await forecastRestore(host, course, context));
  }
  return mergeForecasts(forecasts);
}

function describeUnread(host: SurveyedHost, course: Course, { runCase, options }: Context): string[] {
  const unread = partialCopyFor(host, runCase, options)?.unread ?? [];
  if (unread.length === 0) return [];
  const bytes = unread.reduce((sum, file) => sum + file.bytes, 0);
  const isCompared =
    hostsWith(course, 'recover').includes(host) && host.server.product.recovery.valueCheck?.isDoneByStart === false;
  return [
    `On ${host.name}, ${showSize(bytes)} of ${listPlaces(unread)} were not read. The start of the server checks their ` +
      (isCompared
        ? 'structure, and the run compares the values with the log while the cluster comes back.'
        : 'structure.'),
  ];
}

/** Each command fetches such files again, which the operator may not expect. */
function describeFetched(host: SurveyedHost, { runCase, options }: Context): string[] {
  const files = partialCopyFor(host, runCase, options)?.mirrored ?? [];
  const bytes = files.reduce((sum, file) => sum + Math.min(file.bytes, file.allocatedBytes), 0);
  if (bytes < NOTEWORTHY_BYTES) return [];
  return [
    `All of ${listPlaces(files)} (up to ${showSize(bytes)}) had to be fetched from ${host.name}, and a run fetches it ` +
      'again. The copy on this machine is removed when the command ends.',
  ];
}

/** Names the directory of a log instead of each of its segments. */
function listPlaces(files: readonly { readonly path: string }[]): string {
  return showList([
    ...new Set(files.map((file) => (file.path.endsWith('.wal') ? path.posix.dirname(file.path) : file.path))),
  ]);
}

async function forecastRecovery(source: SurveyedHost, pick: HostsPick, context: Context): Promise<Forecast> {
  const { runCase, options } = context;
  const warnings: string[] = [];
  const advice = 'Let the run rehearse it with your own server program, from PATH or --binary.';
  const onUntested = (server: string) => warnings.push(`This recovery has not been tested with ${server}. ${advice}`);
  const plan = (): Promise<RecoveryPlan> => planRecovery(pick, options, { onUntested });
  const listed = listData(dataOf(source, options));
  // A refusal of the plan is reported first.
  listed.catch(() => undefined);
  const planned = await (partialCopyFor(source, runCase, options)?.read(plan, options.progress) ?? plan());
  const listing = await listed;
  const copy = pick.disks.find(({ host }) => host.name === source.name)?.place?.directory ?? '';
  // The result is the data without the files that the plan removes.
  const { files } = contentOf(listing, copy, copy);
  const isRemoved = (file: string): boolean =>
    planned.changes.some((change) => change.path === file && change.kind === 'remove');
  const obstacles = findLackOfRoom(
    listing,
    files.filter((file) => !isRemoved(file.path)),
  );
  return mergeForecasts([{ warnings, obstacles }, await forecastRehearsal(source, pick, planned, copy, context)]);
}

function findLackOfRoom(listing: Listing, files: Change['files']): InspectorError[] {
  try {
    checkRoom(listing, { journal: '', plan: null, files, directories: [] });
    return [];
  } catch (error) {
    if (error instanceof RefusedError) return [error];
    throw error;
  }
}

function skipped(why: string): Partial<Forecast> {
  return {
    warnings: [`The rehearsal will be skipped: ${why}. The new data is still checked offline before it is used.`],
  };
}

function cutShort({ whyNotServing: why }: Pick<Rehearsable, 'whyNotServing'>): Partial<Forecast> {
  if (why === undefined) return {};
  return { warnings: [`The rehearsal will only show that the server starts, and be recorded as skipped: ${why}.`] };
}

async function forecastRehearsal(
  source: SurveyedHost,
  { salvaged }: HostsPick,
  plan: RecoveryPlan,
  copy: string,
  { runCase, options }: Context,
): Promise<Partial<Forecast>> {
  const { rehearsal } = options;
  if (rehearsal === undefined) return {};
  const place = await chooseRehearsalPlace(source, salvaged !== undefined, runCase, options);
  if (place.kind !== 'here') return {};
  const obstacles = findLackOfRoomHere(runCase.directory, sizeOf(copy));
  const prepared = await prepareServer({ ...rehearsal, plan, directory: copy, scratch: runCase.directory });
  if (!('why' in prepared)) return { obstacles, ...cutShort(prepared) };
  return {
    obstacles,
    ...skipped(place.whyNotOnHost === null ? prepared.why : `${place.whyNotOnHost}, and ${prepared.why}`),
  };
}

function sizeOf(directory: string): number {
  return listFiles(directory).reduce((sum, file) => sum + (isSpareFile(file.path) ? 0 : file.facts.allocatedBytes), 0);
}

/** A rehearsal on this machine takes room for the data twice. */
function findLackOfRoomHere(caseDir: string, dataBytes: number): InspectorError[] {
  const [needed, free] = [2 * dataBytes + SPARE_BYTES, REAL_FILES.freeBytes(caseDir)];
  if (free === null || free >= needed) return [];
  return [
    new RefusedError(
      'no-space',
      `this machine has ${showSize(free)} free in ${caseDir}, and the rehearsal needs ${showSize(needed)}`,
      'Free some space, name a directory on another disk with --case, or add --skip-rehearsal',
    ),
  ];
}

async function forecastRestore(host: SurveyedHost, course: Course, { runCase, options }: Context): Promise<Forecast> {
  const directory = path.join(runCase.directory, 'preview');
  const report = await restoreFor(host, course, options, directory, false);
  const listing = await listData(host.server.data);
  // Restored data takes at least the room of its snapshot.
  const file = { path: 'restored', owner: '', mode: '', allocatedBytes: report.snapshot.bytes, local: '', basis: null };
  const forecast = {
    warnings: [...describeAlarms(report), ...describeRestoreEffects(host)],
    obstacles: findLackOfRoom(listing, [file]),
  };
  const [{ rehearsal }, driver] = [options, host.server.product.server];
  if (rehearsal === undefined || driver === null) return mergeForecasts([forecast]);
  if (course.replay?.isAppliedOnHost === true) return mergeForecasts([forecast, skipped(NO_PROGRAM_HERE)]);
  const member = { id: report.member.id, name: null, clusterId: null, generation: null };
  // A driver looks for its program first, and fails only afterwards on the data, which does not exist yet.
  const prepared = await driver
    .prepareRehearsal({
      ...rehearsal,
      directory,
      scratch: runCase.directory,
      member,
      needs: report.snapshot.needs ?? [],
    })
    .catch((error: unknown) => (error instanceof InspectorError ? {} : Promise.reject(error as Error)));
  return mergeForecasts([forecast, 'why' in prepared ? skipped(prepared.why) : cutShort(prepared)]);
}
