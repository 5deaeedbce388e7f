// Finds the member on this machine by its data or its process. It needs neither root nor a known service.
import fs from 'node:fs';
import path from 'node:path';
import { observed } from '../../../cluster/fact.ts';
import { UnreadableError, UsageError } from '../../../errors.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { commandText } from '../../../model/command.ts';
import { firstSetting, type ServerProfile } from '../../../model/host-rules.ts';
import { listHeldFiles, lookForLostFiles } from '../../../operations/observe/lost-files.ts';
import type { Viewpoint } from '../../../sites/servers/viewpoints.ts';
import { loadReaders } from '../../../products/index.ts';
import { findDirectoryUsers } from '../../../sites/paths/directory-use.ts';
import { isProgramOf, SERVER_KINDS } from '../../../sites/servers/find/kinds.ts';
import { LOCAL_HOST } from '../../../sites/servers/local-server.ts';
import { parkedManifestPath } from '../../../sites/services/pod-manifest.ts';
import { LOCAL_FILES } from '../../../sites/settings/files.ts';
import { findSetting, processProgram, readProcessLaunch, SERVER_PROFILES } from '../../../sites/settings/launch.ts';
import { readLocalSettings, UNIT_DIRECTORIES } from '../../../sites/settings/local-start.ts';
import {
  fromLaunch,
  readSettings,
  type ServerSettings,
  type TracedSettings,
} from '../../../sites/settings/read-settings.ts';
import { orElse } from '../../../system/or-else.ts';
import { mayAccess } from '../../../system/permission.ts';
import { listProcesses } from '../../../system/proc.ts';
import { bootstrapWarning } from './checks.ts';
import { findLastCopy } from './lost-files.ts';
import { identifyData, tryLocate } from './member-checks.ts';
import type { ServerFacts } from './server-checks.ts';

/** A member on this host, as far as its data, its process and its configuration describe it. */
export interface LocalMember {
  /** Null if no member was found. */
  readonly dataDir: string | null;
  readonly walDir: string | null;
  /** The kind of server, or the name of the store if it has no host rules. Null if neither data nor process shows it. */
  readonly kind: string | null;
  readonly profile: ServerProfile | null;
  /** Null if the server is not running or not visible. */
  readonly pid: number | null;
  /** The number of processes of other users that could be the server. */
  readonly hidden: number;
  /** Empty if the configuration is unknown. */
  readonly config: ServerSettings & Partial<TracedSettings>;
  /** A running server whose data this user cannot find, such as `etcd (pid 2214)`. */
  readonly unseen?: string;
}

/** The ways in which the operator can name a member. */
export interface ServerSelector {
  readonly dataDir?: string | undefined;
  /** A manifest, unit or configuration of the server. */
  readonly from?: string | undefined;
}

/** Where a member is looked for, if not in the usual places. */
export interface SearchPlaces {
  readonly proc?: string;
  /** The locations of a server's data. */
  readonly places?: readonly string[];
  /** The files that may hold its settings. */
  readonly settingsFiles?: readonly string[];
}

const NO_SETTINGS: ServerSettings = { settings: new Map(), locate: (name) => name };

/**
 * Finds the member that the operator named. Without a name, it takes the member that runs on this host, or else the one
 * whose data is in a usual location.
 * @throws {UsageError} When there are several.
 * @throws {UnreadableError} When the named directory does not exist.
 */
export async function findMember(search: ServerSelector & SearchPlaces): Promise<LocalMember> {
  const { dataDir, from, proc = '/proc' } = search;
  const { places = SERVER_PROFILES.flatMap(({ usualDataDirs }) => usualDataDirs) } = search;
  const { detectReader } = await loadReaders();
  const configured = from === undefined ? null : await readLocalSettings(from, proc);
  if (dataDir === '') throw new UsageError('the data directory is an empty string', 'Name it, or leave it out');
  const named = dataDir === undefined ? configuredDataDir(configured) : path.resolve(dataDir);
  if (named !== null) {
    const isHeld = async () =>
      (await listServerProcesses(proc)).some((each) => each.directory === named && each.hasLostFiles);
    if (fs.existsSync(named) || !(await isHeld())) requireDirectory(named, configured);
    return describeServer(named, configured, search);
  }
  if (configured !== null) throw new UsageError(`${from} names no data directory`, 'Name it: doctor host <directory>');
  const { directories: running, unseen } = await runningServers(proc);
  const isAnyRunning = running.length > 0 || unseen !== undefined;
  const found = isAnyRunning ? running : places.filter((place) => detectReader(place) !== null);
  if (found.length > 1)
    throw new UsageError(
      `there is more than one member on this host: ${found.join(', ')}`,
      `Name the data directory of the one you mean: ${commandText('doctor host', [found[0]])}`,
    );
  const [only] = found;
  if (only !== undefined) return describeServer(only, null, search);
  const nothing = { dataDir: null, walDir: null, kind: null, profile: null, pid: null, hidden: 0, config: NO_SETTINGS };
  return unseen === undefined ? nothing : { ...nothing, unseen };
}

async function describeServer(
  dataDir: string,
  configured: TracedSettings | null,
  { proc = '/proc', settingsFiles }: SearchPlaces,
): Promise<LocalMember> {
  const { users, hidden } = findDirectoryUsers(dataDir, proc);
  const pids = users.flatMap(({ pid }) => pid ?? []);
  const { store, profile: byData } = await identifyData(dataDir);
  const pid =
    pids.find((pid) => processProgram(pid, proc) !== null) ??
    (byData?.isLibrary ? pids[0] : null) ??
    (await listServerProcesses(proc)).find((each) => each.directory === dataDir && each.hasLostFiles)?.pid ??
    null;
  const program = pid === null ? null : processProgram(pid, proc);
  const profile = SERVER_PROFILES.find(({ programs }) => program !== null && programs.includes(program)) ?? byData;
  const running = pid === null ? null : await tryProcessSettings(pid, proc, profile);
  const usual = settingsFiles ?? (profile === null ? SERVER_PROFILES : [profile]).flatMap(usualSettingsFiles);
  const config =
    [configured, running].find((read) => read !== null && read.settings.size > 0) ??
    (await findSettingsOf(dataDir, usual)) ??
    NO_SETTINGS;
  const walDir = tryLocate(config, findSetting(config.settings, 'walDir'));
  return { dataDir, walDir, kind: profile?.kind ?? store, profile, pid, hidden, config };
}

/** Returns the data directories of the running servers, and the first server whose directory this user cannot find. */
async function runningServers(proc: string): Promise<{ directories: string[]; unseen: string | undefined }> {
  const { detectReader } = await loadReaders();
  const directories = new Set<string>();
  let unseen: string | undefined;
  for (const { pid, name, directory, hasLostFiles } of await listServerProcesses(proc)) {
    const isKnown = directory !== null && (hasLostFiles || mayAccess(directory, fs.constants.R_OK | fs.constants.X_OK));
    if (!isKnown) unseen ??= `${name} (pid ${pid})`;
    // An agent that takes no part in Raft has a data directory too.
    else if (hasLostFiles || detectReader(directory) !== null) directories.add(directory);
  }
  return { directories: [...directories], unseen };
}

/** A server that has lost its files is not found through its data directory, which may be gone altogether. */
async function listServerProcesses(proc: string) {
  const servers = listProcesses(proc).flatMap((entry) => {
    const program = processProgram(Number(entry), proc);
    return program === null ? [] : [{ pid: Number(entry), program }];
  });
  return Promise.all(
    servers.map(async ({ pid, program }) => {
      const directory = configuredDataDir(await tryProcessSettings(pid, proc));
      const profile = SERVER_PROFILES.find(({ programs }) => programs.includes(program)) ?? null;
      const lastCopy = await readLastCopy({ pid, profile, dataDir: directory }, proc, lookForLostFiles);
      return { pid, name: program.name, directory, hasLostFiles: findLastCopy({ state: null, lastCopy }) !== null };
    }),
  );
}

/** @param look Looking once is enough to find a server, but not to accuse it. */
export async function readLastCopy(
  { pid, profile, dataDir: examined }: Pick<LocalMember, 'pid' | 'profile' | 'dataDir'>,
  proc: string,
  look: typeof lookForLostFiles,
): Promise<ServerFacts['lastCopy']> {
  const installation = profile?.installation ?? null;
  if (pid === null || examined === null || installation === null || proc !== '/proc') return undefined;
  // The operator may have named a directory above or below that of the server. An installer reads further settings.
  const config = await tryProcessSettings(pid, proc, profile);
  const isOwnProgram = SERVER_KINDS.some((kind) => isProgramOf(kind, processProgram(pid, proc)));
  const own = isOwnProgram ? configuredDataDir(config) : null;
  const walDir = config && tryLocate(config, findSetting(config.settings, 'walDir'));
  const viewpoint: Viewpoint = { run: (...call) => LOCAL_HOST.run(...call), pids: [pid], isOutside: own === null };
  const dataDir = own ?? examined;
  const files = await look(viewpoint, listHeldFiles(installation, dataDir, walDir));
  return files.isKnown ? observed({ files: files.value, target: '', dataDir, installation }) : files;
}

/** @param profile The kind of server, if the data shows it. A library reads its settings under any program's name. */
async function tryProcessSettings(
  pid: number,
  proc: string,
  profile: ServerProfile | null = null,
): Promise<TracedSettings | null> {
  const launch = readProcessLaunch(pid, proc);
  if (launch === null) return null;
  const program = launch.program ?? (profile?.isLibrary === true ? (profile.programs[0] ?? null) : null);
  // One of its files may be gone or not readable.
  return unlessFailed(fromLaunch({ ...launch, program }, 'process', LOCAL_FILES));
}

function configuredDataDir(config: ServerSettings | null): string | null {
  return config === null ? null : tryLocate(config, firstSetting(config.settings, 'data-dir'));
}

/** @throws {UnreadableError} When there is no such directory. */
function requireDirectory(directory: string, configured: TracedSettings | null): string {
  try {
    if (fs.statSync(directory).isDirectory()) return directory;
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'EACCES') return directory; // The checks report what they can.
    const bootstrap = configured === null ? null : bootstrapWarning(configured);
    const assumed = configured?.assumption === undefined ? '' : `${configured.assumption}. `;
    const hint = `${assumed}Name the data directory of the member`;
    const caution = bootstrap === null ? '' : `. If this is the one, the server ${bootstrap.what}. ${bootstrap.fix}`;
    throw new UnreadableError(directory, 'no such directory', hint + caution, { cause });
  }
  throw new UnreadableError(directory, 'is not a directory', 'Name the data directory of the member');
}

/** The files in which packages and guides put the settings of such a server, the most complete first. */
function usualSettingsFiles({ installation, programs }: ServerProfile): string[] {
  return [
    ...(installation?.manifests ?? []).flatMap((file) => [file, parkedManifestPath(file)]),
    ...programs.flatMap(({ name }) => UNIT_DIRECTORIES.map((directory) => `${directory}/${name}.service`)),
    ...(installation?.usualSettings ?? []),
  ];
}

/** Returns the first of these files whose settings name this data directory. */
async function findSettingsOf(dataDir: string, files: readonly string[]): Promise<TracedSettings | null> {
  const real = (directory: string): string => orElse(() => fs.realpathSync(directory), directory);
  for (const file of files.filter((each) => fs.existsSync(each))) {
    const read = await unlessFailed(readSettings(file));
    const named = read === null ? null : tryLocate(read, firstSetting(read.settings, 'data-dir'));
    if (named !== null && real(named) === real(dataDir)) return read;
  }
  return null;
}
