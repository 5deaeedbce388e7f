import { findClashes } from '../../cluster/identify.ts';
import { InspectorError, RefusedError, UsageError } from '../../errors.ts';
import { unknownServiceError } from '../../sites/services/command-service.ts';
import { HostError } from '../../sites/host.ts';
import { findUnwritable, FullDiskError, type PlannedWrite } from '../../sites/unwritable.ts';
import { unlessFailed } from '../../live/failures.ts';
import {
  type DraftedSettings,
  type InstalledServer,
  type Issuing,
  type KnownCluster,
  MissingCertificateError,
} from '../../live/join-rules.ts';
import { CLEAR_FORECAST, type Forecast, mergeForecasts } from '../../model/forecast.ts';
import { asSentence } from '../../model/measure-words.ts';
import { HostFiles } from '../../sites/settings/host-files.ts';
import { fixedSettingsError, sourceOf } from '../../sites/settings/change/change-settings.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { needsNote } from '../../sites/servers/find/source.ts';
import { installedServer } from '../../sites/servers/installed-server.ts';
import { checkNewIdentity, runsElsewhereError } from './join.ts';
import { describeTrial, type Trial, tryChanges } from '../../sites/settings/change/trial.ts';

/**
 * What is going to happen to a server. With `restart` it is stopped or started on the data that it has. With `first` it
 * becomes a cluster of one, and with `join` it enters a cluster as a new member.
 */
export type ServerChange = 'restart' | 'first' | 'join';

/** The cluster that a server is going to join, without the members that are removed before that. */
export type ExpectedCluster = Pick<KnownCluster, 'list' | 'wanted'>;

export interface ForecastOptions extends Issuing {
  readonly isOnlyMember?: boolean;
  readonly purpose?: 'upgrade';
  /** Set if no change follows. A missing certificate is then a warning, because a script may give the key only later. */
  readonly isPreview?: boolean;
}

/** Enough for a note, a journal, or the copy of a file with settings. */
const SMALL_BYTES = 64 * 1024;

/**
 * Finds what would keep a server from being changed in this way, and drafts the edits of its settings. It only reads.
 * @param cluster Without it, the settings that depend on the cluster are drafted with stand-in values.
 * @throws {HostError} If the host cannot be used.
 */
export async function forecastServer(
  server: HostServer,
  change: ServerChange,
  issuing: ForecastOptions,
  cluster?: ExpectedCluster,
): Promise<Forecast> {
  const { host, service, nextStart } = server;
  if (server.owner !== undefined) return { ...CLEAR_FORECAST, obstacles: [server.owner.refuse()] };
  if (service.kind === 'unknown') return { ...CLEAR_FORECAST, obstacles: [unknownServiceError(host, service.title)] };
  const draft = host.abilities.changesSettings ? forecastWrites : forecastContainer;
  const withStandIns = async (error: unknown): Promise<Forecast> => {
    const mayGetKey = issuing.isPreview === true && issuing.authorityKey === undefined;
    if (!(error instanceof MissingCertificateError && mayGetKey)) throw error;
    const warnings = [`${asSentence(error.message)} ${asSentence(error.hint)}`];
    return mergeForecasts([{ warnings }, await draft(server, change, issuing, undefined)]);
  };
  const parts = await Promise.all([
    orObstacle(service.forecast?.(issuing.purpose)),
    orObstacle(draft(server, change, issuing, cluster).catch(withStandIns)),
    orObstacle(
      change === 'restart'
        ? forecastStart(server, issuing.isOnlyMember)
        : forecastIdentity(server, change, issuing, cluster),
    ),
    orObstacle(change === 'join' ? forecastLostFiles(server) : undefined),
    change === 'restart' && cluster !== undefined ? forecastFullDisk(server) : {},
  ]);
  const drift = (change === 'join' ? nextStart?.driftAtJoin : undefined) ?? nextStart?.drift;
  const all = mergeForecasts([drift ?? {}, ...parts]);
  return { ...all, obstacles: [...new Map(all.obstacles.map((error) => [error.message, error])).values()] };
}

/** Turns a failure to look ahead into an obstacle, unless the host itself has failed. */
export async function orObstacle(forecast: Promise<Partial<Forecast>> | undefined): Promise<Forecast> {
  try {
    return mergeForecasts([(await forecast) ?? {}]);
  } catch (error) {
    if (!(error instanceof InspectorError) || error instanceof HostError) throw error;
    return { ...CLEAR_FORECAST, obstacles: [error] };
  }
}

async function forecastStart(server: HostServer, isOnlyMember = false): Promise<Partial<Forecast>> {
  const setting = (await server.product.loadJoinRules()).findForcingSetting?.(installedServer(server)) ?? null;
  if (setting === null || isOnlyMember) return {};
  throw new RefusedError(
    'forced-start',
    `${setting} is set on ${server.host.name}, so a start would split it from the other members`,
    'Remove that setting, then run the same command again',
  );
}

/**
 * On a full disk a server ends again, or keeps running and never catches up, as Consul does. This is checked only
 * while a cluster serves, so that one full disk never holds back the start of a majority.
 */
async function forecastFullDisk({ data }: HostServer): Promise<Partial<Forecast>> {
  const problems = await unlessFailed(findUnwritable(data.host, [{ path: data.dataDir, bytes: SMALL_BYTES }]));
  return { obstacles: (problems ?? []).flatMap((problem) => (problem instanceof FullDiskError ? problem : [])) };
}

async function forecastLostFiles(server: HostServer): Promise<Partial<Forecast>> {
  const rules = await server.product.loadJoinRules();
  const warning = await unlessFailed(Promise.resolve(rules.describeLostFiles?.(installedServer(server))));
  return warning == null ? {} : { warnings: [warning], followUps: [warning] };
}

async function forecastIdentity(
  server: HostServer,
  change: ServerChange,
  issuing: Issuing,
  cluster: ExpectedCluster | undefined,
): Promise<Partial<Forecast>> {
  const { host, product, program, foundIn } = server;
  if (change === 'join' && program === null && (await product.loadJoinRules()).initialise !== null)
    throw new UsageError(
      `${foundIn} on ${host.name} does not say which program runs the server, so its new data cannot be created`,
      'Name the systemd unit with --from',
    );
  if (change === 'join' && cluster !== undefined && cluster.wanted === undefined) {
    const rules = await product.loadJoinRules();
    const installed = installedServer(server);
    // An id in the data directory is set aside with the data, so it does not count.
    const readFile: InstalledServer['readFile'] = async (file) =>
      file.startsWith(`${installed.settings.get('data-dir')}/`) && file !== foundIn ? null : installed.readFile(file);
    const { id, name } = await rules.identity({ ...installed, readFile });
    const twin = findClashes(cluster.list.members, { id, name, address: null }).find(({ healthy }) => healthy);
    if (twin !== undefined) throw runsElsewhereError(server, twin, 'name-in-use');
  }
  // With a known cluster the new id is known too, and the draft shows whether it has a certificate.
  const risk = cluster === undefined ? await checkNewIdentity(server, issuing) : null;
  return { warnings: risk === null ? [] : [risk] };
}

/** Drafts the settings, and then checks all that is going to be written in one call. */
async function forecastWrites(
  server: HostServer,
  change: ServerChange,
  issuing: Issuing,
  cluster: ExpectedCluster | undefined,
): Promise<Forecast> {
  const { host } = server;
  const created: PlannedWrite[] = [];
  const installed: InstalledServer = {
    ...installedServer(server),
    createFile: async (file) => void created.push({ path: server.locate(file), bytes: SMALL_BYTES }),
    runProgram: () => Promise.reject(new Error('a draft must not run the program')),
  };
  let trials: Trial[] = [];
  if (change !== 'restart') {
    const drafted = await draftSettings(server, installed, change, issuing, cluster);
    const files = new HostFiles(host);
    trials = await files.resolve(() => tryChanges(server, files, drafted));
  }
  const edited = [...new Set(trials.flatMap(({ files }) => files))];
  const needsState = trials.some(({ files, isNeeded }) => isNeeded && files.length > 0);
  const others = [...created, ...(await otherWrites(server, change, needsState))];
  const problems = await findUnwritable(host, [...edited.map((path) => ({ path, bytes: SMALL_BYTES })), ...others]);
  const described = mergeForecasts(
    trials.map((trial) => describeTrial(host.name, trial, (file) => problems[edited.indexOf(file)] ?? null)),
  );
  const edits = edited.map((file) => ({
    host: host.name,
    file,
    settings: described.edits.flatMap((edit) => (edit.file === file ? edit.settings : [])),
  }));
  return {
    obstacles: [...described.obstacles, ...problems.slice(edited.length).flatMap((problem) => problem ?? [])],
    warnings: described.warnings,
    edits: edits.filter(({ settings }) => settings.length > 0),
  };
}

/** The settings of a container stay as they are, so only its data is written. */
async function forecastContainer(
  server: HostServer,
  change: ServerChange,
  issuing: Issuing,
  cluster: ExpectedCluster | undefined,
): Promise<Partial<Forecast>> {
  if (change === 'restart') return {};
  const barrier = await server.host.orchestrator?.findHelperObstacle();
  if (barrier != null) return { obstacles: [barrier] };
  const { changes } = await draftSettings(server, installedServer(server), change, issuing, cluster);
  const problems = await findUnwritable(server.data.host, await otherWrites(server, change, false));
  const unchangeable = changes.size === 0 ? [] : [fixedSettingsError(server, changes)];
  return { obstacles: [...unchangeable, ...problems.flatMap((problem) => problem ?? [])] };
}

async function draftSettings(
  { product }: HostServer,
  installed: InstalledServer,
  change: 'first' | 'join',
  { authorityKey }: Issuing,
  cluster: ExpectedCluster | undefined,
): Promise<DraftedSettings> {
  const rules = await product.loadJoinRules();
  if (change === 'first' || cluster === undefined) return rules.draftSettings(installed, change, { authorityKey });
  return { ...(await rules.joinSettings(installed, { ...cluster, authorityKey })), standIns: [] };
}

/** What is written apart from the settings: the member's data, a parked manifest, and what the host remembers. */
async function otherWrites(server: HostServer, change: ServerChange, hasEdits: boolean): Promise<PlannedWrite[]> {
  const { service, data, launch, nextStart } = server;
  const fixed = (nextStart?.fixed ?? []).map((name) => ({ name }));
  const needsState = hasEdits || service.kind === 'commands' || needsNote(sourceOf(server), fixed);
  const directories = change === 'restart' ? [] : [data.dataDir, data.walDir ?? []].flat();
  const { firstLogBytes = SMALL_BYTES } = await server.product.loadJoinRules();
  const roomToJoin = (path: string): number => (path === directories.at(-1) ? firstLogBytes : SMALL_BYTES);
  return [
    ...(needsState ? [{ path: null, bytes: SMALL_BYTES }] : []),
    ...(service.kind === 'static-pod' && launch !== undefined ? [{ path: launch.file, bytes: 0 }] : []),
    // The room for a rebuilt member depends on its plan, and is checked with that.
    ...directories.map((path) => ({ path, bytes: change === 'join' ? roomToJoin(path) : 0 })),
  ];
}
